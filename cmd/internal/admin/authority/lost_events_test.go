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

var errConnection = errors.New("the connection broke")

// An eventLog counts each key once, and rejects the reason "rejected".
type eventLog struct {
	authority.LoggedBatches
	receipts       map[string]api.Receipt
	got            []api.Event
	losesResponses bool // responses are lost
}

func (l *eventLog) ReadBatchDigests() (authority.LoggedBatches, error) { return l.LoggedBatches, nil }

func (l *eventLog) Send(key string, in api.Events) (api.Receipt, error) {
	if in.Events[0].Reason == "rejected" {
		return api.Receipt{}, trust.Refuse("approval-required", "no")
	}

	if _, repeated := l.receipts[key]; !repeated {
		r := api.Receipt{Digest: sm3.Sum([]byte(key)), Recorded: firstArchivedAt + 100}
		l.receipts[key] = r
		l.LoggedBatches[r.Digest] = true
		l.got = append(l.got, in.Events...)
	}

	if l.losesResponses {
		return api.Receipt{}, errConnection
	}

	return l.receipts[key], nil
}

const firstArchivedAt trust.Time = 1_800_000_000

// Archived events that are missing from the log are resent once each, with their original times,
// followed by the outbox. A rejected event and a correction are reported instead. The fake log
// rejects the event whose reason is "rejected".
func TestResendEvents(t *testing.T) {
	a, _ := newAuthority(t)
	log := &eventLog{receipts: map[string]api.Receipt{}, losesResponses: true}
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
			Recorded: firstArchivedAt + trust.Time(i),
		})
		if err != nil {
			t.Fatal(err)
		}
	}

	waiting := []api.Event{{Reason: "outbox", Effective: new(firstArchivedAt + 9)}}
	failToSend := func(string, api.Events) error { return errConnection }
	if _, err := a.PushEvents(waiting, failToSend); !errors.Is(err, errConnection) {
		t.Fatal(err)
	}

	sent, err := a.ResendEvents(log)
	if sent != 0 {
		t.Errorf("ResendEvents() over a broken connection: sent = %v, want 0", sent)
	}

	if !errors.Is(err, errConnection) {
		t.Errorf("ResendEvents() over a broken connection: err = %v, want %v", err, errConnection)
	}

	if len(log.got) != 1 {
		t.Errorf("ResendEvents() over a broken connection: len(log.got) = %v, want 1", len(log.got))
	}

	log.losesResponses = false
	for _, want := range []int{3, 0} {
		sent, err := a.ResendEvents(log)
		if sent != want || strings.Count(fmt.Sprint(err), ".json was not resent") != 2 {
			t.Errorf("ResendEvents() = %d, %v, want %d and two files named", sent, err, want)
		}
	}

	var got []string
	for _, e := range log.got {
		got = append(got, fmt.Sprint(e.Reason, " ", int64(*e.Effective-firstArchivedAt)))
	}

	if want := []string{"first 1", "second 4", "outbox 9"}; !slices.Equal(got, want) {
		t.Errorf("the log got %q, want %q", got, want)
	}
}
