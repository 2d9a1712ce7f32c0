package authority_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

var errLine = errors.New("the connection broke")

// An eventLog counts each key once, and rejects the reason "rejected".
type eventLog struct {
	authority.LoggedBatches
	receipts map[string]api.Receipt
	got      []api.Event
	broken   bool // responses are lost
}

func (l *eventLog) ReadBatchDigests() (authority.LoggedBatches, error) { return l.LoggedBatches, nil }

func (l *eventLog) Send(key string, in api.Events) (api.Receipt, error) {
	if in.Events[0].Reason == "rejected" {
		return api.Receipt{}, trust.Refuse("approval-required", "no")
	}

	if _, repeated := l.receipts[key]; !repeated {
		r := api.Receipt{Digest: sm3.Sum([]byte(key)), Recorded: keptFrom + 100}
		l.receipts[key] = r
		l.LoggedBatches[r.Digest] = true
		l.got = append(l.got, in.Events...)
	}

	if l.broken {
		return api.Receipt{}, errLine
	}

	return l.receipts[key], nil
}

const keptFrom trust.Time = 1_800_000_000

func TestResendEvents(t *testing.T) {
	a, _ := create(t)
	log := &eventLog{receipts: map[string]api.Receipt{}, broken: true}
	log.LoggedBatches = authority.LoggedBatches{sm3.Sum([]byte("logged")): true}
	for i, e := range []api.Event{
		{Reason: "logged"},
		{Reason: "first"},
		{Reason: "rejected"},
		{Corrects: &api.Position{Position: 2}},
		{Reason: "second"},
	} {
		err := a.ArchiveEvents([]api.Event{e}, api.Receipt{
			Digest:   sm3.Sum([]byte(e.Reason)),
			Recorded: keptFrom + trust.Time(i),
		})
		if err != nil {
			t.Fatal(err)
		}
	}

	waiting := []api.Event{{Reason: "outbox", Effective: new(keptFrom + 9)}}
	if _, err := a.PushEvents(waiting, func(string, api.Events) error { return errLine }); !errors.Is(err, errLine) {
		t.Fatal(err)
	}

	if sent, err := a.ResendEvents(log); sent != 0 || !errors.Is(err, errLine) || len(log.got) != 1 {
		t.Errorf("ResendEvents(broken line) = %d, %v after %d events, want it to stop at the first",
			sent, err, len(log.got))
	}

	log.broken = false
	for _, want := range []int{3, 0} {
		sent, err := a.ResendEvents(log)
		if sent != want || strings.Count(fmt.Sprint(err), ".json was not resent") != 2 {
			t.Errorf("ResendEvents() = %d, %v, want %d and two files named", sent, err, want)
		}
	}

	var got []string
	for _, e := range log.got {
		got = append(got, fmt.Sprint(e.Reason, " ", int64(*e.Effective-keptFrom)))
	}

	if want := []string{"first 1", "second 4", "outbox 9"}; !slices.Equal(got, want) {
		t.Errorf("the log got %q, want %q", got, want)
	}
}
