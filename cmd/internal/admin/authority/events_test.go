package authority_test

import (
	"errors"
	"reflect"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
)

// A request with an unknown outcome survives a restart with its key and is resent first. A rejected
// request is not resent. outcomes scripts the results of the next sends, and connectionErr leaves
// the outcome unknown.
func TestPushEvents(t *testing.T) {
	a, dir := newAuthority(t)
	connectionErr := errors.New("the connection broke")
	refusalErr := trust.Refuse(trust.FromFuture, "no")
	type request struct {
		key    string
		status string
	}
	var requests []request
	var outcomes []error
	pushStatus := func(a *authority.Authority, status string) (bool, error) {
		return a.PushEvents([]api.Event{{Handle: "ab", Status: status}}, func(key string, in api.Events) error {
			if in.Authority != a.Authority || len(in.Events) != 1 {
				t.Errorf("sent %+v, want one event of %s", in, a.Authority)
			}

			requests = append(requests, request{key, in.Events[0].Status})
			err := outcomes[0]
			outcomes = outcomes[1:]
			return err
		})
	}

	outcomes = []error{nil, connectionErr}
	if resent, err := pushStatus(a, "suspended"); resent || err != nil {
		t.Fatalf("PushEvents() = %v, %v, want it done", resent, err)
	}

	if _, err := pushStatus(a, "revoked"); !errors.Is(err, connectionErr) {
		t.Fatalf("PushEvents() = %v, want the unknown outcome", err)
	}

	loaded, err := authority.Load(dir, protector)
	if err != nil {
		t.Fatal(err)
	}

	outcomes = []error{connectionErr, nil, nil, refusalErr, nil}
	if resent, err := pushStatus(loaded, "valid"); !resent || !errors.Is(err, connectionErr) {
		t.Errorf("PushEvents() while the first is still unknown = %v, %v, want it sent again and nothing else", resent, err)
	}

	if resent, err := pushStatus(loaded, "valid"); !resent || err != nil {
		t.Errorf("PushEvents() = %v, %v, want both sent", resent, err)
	}

	if _, err := pushStatus(loaded, "valid"); !reflect.DeepEqual(err, refusalErr) {
		t.Errorf("PushEvents() = %v, want the refusal", err)
	}

	if resent, err := pushStatus(loaded, "valid"); resent || err != nil {
		t.Errorf("PushEvents() after a refusal = %v, %v, want it sent alone", resent, err)
	}

	if len(requests) != 7 {
		t.Fatalf("sent %+v, want 7 requests", requests)
	}

	if requests[1].key != requests[2].key || requests[1] != requests[3] {
		t.Errorf("sent %+v, want the second request three times with one key", requests)
	}

	if requests[4].key == requests[1].key || requests[5].key == requests[4].key || requests[0].key == requests[1].key {
		t.Errorf("sent %+v, want a new key for each new request", requests)
	}

	outcomes = []error{connectionErr, trust.Refuse("unauthorized", "another token"), nil}
	if _, err := pushStatus(loaded, "lapsed"); !errors.Is(err, connectionErr) {
		t.Fatalf("PushEvents() = %v, want the unknown outcome", err)
	}

	for _, want := range []error{outcomes[0], nil} {
		resent, err := pushStatus(loaded, "lapsed")
		if !resent {
			t.Error("PushEvents() after an unknown outcome: resent = false, want true")
		}

		if !errors.Is(err, want) {
			t.Errorf("PushEvents() after an unknown outcome: err = %v, want %v", err, want)
		}

		if requests[len(requests)-1] != requests[7] {
			t.Errorf("PushEvents() after an unknown outcome: sent %+v, want %+v again", requests[len(requests)-1], requests[7])
		}
	}

	outcomes = []error{connectionErr, nil}
	if _, err := pushStatus(loaded, "valid"); !errors.Is(err, connectionErr) {
		t.Fatalf("PushEvents() = %v, want the unknown outcome", err)
	}

	resent, err := pushStatus(loaded, "valid")
	if err != nil {
		t.Fatalf("PushEvents(the same event): %v", err)
	}

	if !resent {
		t.Error("PushEvents(the same event): resent = false, want true")
	}

	if len(outcomes) != 0 {
		t.Errorf("PushEvents(the same event): %d requests fewer than expected", len(outcomes))
	}

	if requests[len(requests)-1] != requests[len(requests)-2] {
		t.Errorf("PushEvents(the same event): sent %+v, want the last request repeated", requests)
	}
}
