package statuslog

import (
	"fmt"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// Only the operator may log a dispute, under the reserved authority and without optional fields.
func TestDisputeRules(t *testing.T) {
	const isOpen = true

	if national.CheckText("authority", DisputeAuthority) == nil {
		t.Error("a trust list can name DisputeAuthority")
	}

	key := newKey(t)
	payload := func(change func(*Batch, *Event)) []byte {
		b := &Batch{
			Province:  "310000",
			Authority: DisputeAuthority,
			Number:    1,
			Time:      monday,
			Operator:  true,
			Events:    []Event{DisputeEvent(testSubject(1), isOpen)},
		}
		b.Events[0].Effective = monday
		change(b, &b.Events[0])
		return encodeBatch(b)
	}

	for _, test := range []struct {
		name       string
		change     func(*Batch, *Event)
		wantDetail string
	}{
		{"by an authority", func(b *Batch, _ *Event) { b.Authority = "A" }, "disputes, and no other events"},
		{"not by the operator", func(b *Batch, _ *Event) { b.Operator = false }, "disputes, and no other events"},
		{"a revocation in the reserved name", func(_ *Batch, e *Event) {
			e.Kind = KindCredential
			e.Status = StatusRevoked
		}, "disputes, and no other events"},
		{"settled as a credential's status", func(b *Batch, e *Event) {
			b.Authority = "A"
			e.Kind = KindCredential
			e.Status = StatusSettled
		}, "does not apply"},
		{"a valid dispute", func(_ *Batch, e *Event) { e.Status = StatusValid }, "does not apply"},
		{"with text", func(_ *Batch, e *Event) { e.Reason = "姓名有误" }, "optional field"},
		{"with a correction", func(_ *Batch, e *Event) { e.Corrects = &EventRef{} }, "optional field"},
	} {
		t.Run(test.name, func(t *testing.T) {
			_, err := ReadBatch(signUnvalidated(t, payload(test.change), key))
			assertRefusalMentions(t, test.name, err, trust.Malformed, test.wantDetail)
		})
	}

	good := payload(func(*Batch, *Event) {})
	if _, err := ReadBatch(signUnvalidated(t, good, key)); err != nil {
		t.Fatal(err)
	}
}

// The five events take effect at times 1 to 5. At each time from 0 to 6, DisputedSince returns the
// start of the open dispute, or 0 if there is none.
func TestDisputedSince(t *testing.T) {
	var entries []Entry
	for i, s := range []Status{StatusSettled, StatusDisputed, StatusDisputed, StatusSettled, StatusDisputed} {
		entries = append(entries, Entry{Event: Event{Kind: KindDispute, Status: s, Effective: trust.Time(i + 1)}})
	}

	for at, want := range []trust.Time{0, 0, 2, 2, 0, 5, 5} {
		t.Run(fmt.Sprintf("at time %d", at), func(t *testing.T) {
			if got := DisputedSince(entries, trust.Time(at)); got != want {
				t.Errorf("DisputedSince(at %d) = %d, want %d", at, got, want)
			}
		})
	}
}
