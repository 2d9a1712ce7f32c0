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
// request is not resent.
func TestPushEvents(t *testing.T) {
	a, dir := create(t)
	lost := errors.New("the connection broke")
	refused := trust.Refuse(trust.FromFuture, "no")
	type sent struct {
		key    string
		status string
	}
	var all []sent
	var outcomes []error
	ask := func(a *authority.Authority, status string) (bool, error) {
		return a.PushEvents([]api.Event{{Handle: "ab", Status: status}}, func(key string, in api.Events) error {
			if in.Authority != a.Authority || len(in.Events) != 1 {
				t.Errorf("sent %+v, want one event of %s", in, a.Authority)
			}

			all = append(all, sent{key, in.Events[0].Status})
			err := outcomes[0]
			outcomes = outcomes[1:]
			return err
		})
	}

	outcomes = []error{nil, lost}
	if resent, err := ask(a, "suspended"); resent || err != nil {
		t.Fatalf("Ask() = %v, %v, want it done", resent, err)
	}

	if _, err := ask(a, "revoked"); !errors.Is(err, lost) {
		t.Fatalf("Ask() = %v, want the unknown outcome", err)
	}

	loaded, err := authority.Load(dir, protector)
	if err != nil {
		t.Fatal(err)
	}

	outcomes = []error{lost, nil, nil, refused, nil}
	if resent, err := ask(loaded, "valid"); !resent || !errors.Is(err, lost) {
		t.Errorf("Ask() while the first is still unknown = %v, %v, want it sent again and nothing else", resent, err)
	}

	if resent, err := ask(loaded, "valid"); !resent || err != nil {
		t.Errorf("Ask() = %v, %v, want both sent", resent, err)
	}

	if _, err := ask(loaded, "valid"); !reflect.DeepEqual(err, refused) {
		t.Errorf("Ask() = %v, want the refusal", err)
	}

	if resent, err := ask(loaded, "valid"); resent || err != nil {
		t.Errorf("Ask() after a refusal = %v, %v, want it sent alone", resent, err)
	}

	if len(all) != 7 ||
		all[1].key != all[2].key ||
		all[1] != all[3] ||
		all[4].key == all[1].key ||
		all[5].key == all[4].key ||
		all[0].key == all[1].key {
		t.Errorf("sent %+v, want the second three times under one key and every other under its own", all)
	}

	outcomes = []error{lost, trust.Refuse("unauthorized", "another token"), nil}
	if _, err := ask(loaded, "lapsed"); !errors.Is(err, lost) {
		t.Fatalf("Ask() = %v, want the unknown outcome", err)
	}

	for _, want := range []error{outcomes[0], nil} {
		if resent, err := ask(loaded, "lapsed"); !resent || !errors.Is(err, want) || all[len(all)-1] != all[7] {
			t.Errorf("Ask() with an unknown outcome before = %v, %v, want %v and the first request again",
				resent, err, want)
		}
	}

	outcomes = []error{lost, nil}
	if _, err := ask(loaded, "valid"); !errors.Is(err, lost) {
		t.Fatalf("Ask() = %v, want the unknown outcome", err)
	}

	resent, err := ask(loaded, "valid")
	if !resent || err != nil || len(outcomes) != 0 || all[len(all)-1] != all[len(all)-2] {
		t.Errorf("Ask(the very same) = %v, %v after %+v, want the same sent again and nothing else", resent, err, all)
	}
}
