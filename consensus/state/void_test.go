package state

import (
	"fmt"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Rule L10 of docs/spec.md: a stolen key signs the batch at position 1, and a new trust list makes
// the key invalid from there on. The batch loses its effect (becomes void). The credentials that it
// revoked or suspended are in doubt, and overriding its revocation or its expiry date needs a
// second officer.
func TestEventsOfAClosedKey(t *testing.T) {
	r := newReplicaWithOneBatch(t)
	local := r.world.Provinces[consensustest.LocalProvince]
	appendCommand := func(number uint64, key string, events ...statuslog.Event) any {
		part := BatchPart{IdempotencyKey: key, EventCount: uint32(len(events))}
		return &AppendEvents{Now: later, SignedBatch: local.SignBatch(number, events...), Parts: []BatchPart{part}}
	}
	event := func(kind statuslog.Kind, n uint64, status statuslog.Status, expires trust.Time) statuslog.Event {
		return statuslog.Event{
			Kind:      kind,
			Subject:   numberedSubject(n),
			Status:    status,
			Effective: consensustest.StartTime,
			Expires:   expires,
		}
	}
	valid := func(n uint64) statuslog.Event {
		return event(statuslog.KindCredential, n, statuslog.StatusValid, noExpiryDate)
	}

	affirmed := event(statuslog.KindAffirmation, 4, statuslog.StatusValid, later)

	r.apply(appendCommand(2, "stolen",
		event(statuslog.KindCredential, 1, statuslog.StatusRevoked, noExpiryDate),
		event(statuslog.KindCredential, 2, statuslog.StatusSuspended, noExpiryDate),
		valid(3),
		affirmed))

	next := consensustest.Key("next status key")
	r.publishList(func(l *list.List) {
		l.ApprovalAbove = 100
		a := &l.Anchors[slices.IndexFunc(l.Anchors, func(a list.Anchor) bool { return a.Authority == police })]
		closed := list.StatusKey{Key: a.StatusKeys[0].Key, Until: new(uint64(1))}
		a.StatusKeys = []list.StatusKey{closed, {Key: next.Public(), From: 1}}
	}, later)
	local.Authorities[0].StatusKey = next

	// The plain valid is not void, and a file without an affirmation has no state to doubt.
	v, p := r.openView()
	if got, err := CountSubjectsInDoubt(v, p, func() error { return nil }); err != nil || got != 2 {
		t.Errorf("CountSubjectsInDoubt() = %d, %v, want 2", got, err)
	}

	// Otherwise a repeated request would get a receipt for events that do not count.
	if got, err := LoadPriorResult(v, p, police, "stolen"); err != nil || got != nil {
		t.Errorf("LoadPriorResult(the key of a void batch) = %+v, %v, want none", got, err)
	}

	r.assertOutcomes([]commandStep{
		{"valid after a void revocation", appendCommand(2, "", valid(1)), ApprovalRequired},
		{"an affirmation after a void end", appendCommand(2, "", affirmed), ApprovalRequired},
		{"valid after a void suspension", appendCommand(2, "", valid(2)), notRefused},
	})
}

// Rule L10 of docs/spec.md: when a leaf with one revocation is cut from the log, the revocation is
// saved, to put its credential in doubt, only if the leaf's signature was verified.
func TestOnlySignedLeavesStayVoidAfterATruncation(t *testing.T) {
	for verified, want := range map[bool]int{true: 1, false: 0} {
		t.Run(fmt.Sprintf("verified=%t", verified), func(t *testing.T) {
			l := newCountedLog(t)
			from := l.log.tree.Size()
			consensustest.Must(l.log.append(l.dbBatch, &l.leafContent, l.log.nextPosition(), later, verified))
			l.assertNoError(saveTruncatedEvents(l.dbBatch, &l.log, from))

			e := l.leafContent.Events[0]
			got, err := loadTruncatedEntries(l.dbBatch, l.code, l.leafContent.Authority, e.Kind, e.Subject)
			if err != nil || len(got) != want {
				t.Errorf("the void events of a leaf (verified: %t) = %+v, %v, want %d", verified, got, err, want)
			}
		})
	}
}

// Rule L10 of docs/spec.md: a truncated revocation stays visible although the log has no event
// about its subject. Subjects 2 and 4 are in the log, and subjects 1, 3, 4 and 5 have truncated
// events.
func TestSubjectsWithOnlyTruncatedEvents(t *testing.T) {
	r := newReplicaWithOneBatch(t)
	revoked := func(n byte) statuslog.Event {
		return statuslog.Event{
			Kind:      statuslog.KindFile,
			Subject:   trust.Subject{n},
			Status:    statuslog.StatusRevoked,
			Effective: consensustest.StartTime,
		}
	}
	batch := r.world.Provinces[consensustest.LocalProvince].SignBatch(2, revoked(2), revoked(4))
	r.apply(&AppendBatches{Now: later, Batches: [][]byte{batch}})
	r.issueHead(later + 1)

	_, stored := r.openView()
	p := *stored
	b := r.all[0].store.NewBatch()
	defer b.Discard()

	for _, n := range []byte{1, 3, 4, 5} {
		e := statuslog.Entry{Ref: statuslog.EventRef{Position: 9}, Authority: police, Event: revoked(n)}
		b.Set(encodeTruncatedRow(p.Code, &e, notSettled))
		p.TruncatedEventCount++
	}

	for from, want := range map[byte][]byte{0: {1, 2, 3, 4, 5}, 3: {3, 4, 5}, 5: {5}, 6: nil} {
		t.Run(fmt.Sprintf("from subject %d", from), func(t *testing.T) {
			var got []byte
			collect := func(s trust.Subject, _ []statuslog.Entry) error {
				got = append(got, s[0])
				return nil
			}

			err := EachSubject(b, &p, statuslog.KindFile, trust.Subject{from}, collect)
			if err != nil || !slices.Equal(got, want) {
				t.Errorf("EachSubject(from %d) = %v, %v, want %v", from, got, err, want)
			}
		})
	}
}

// A leaf with MaxHistory+3 revocations of one credential is cut from the log. MaxHistory of them
// are saved, and one more in place of all the others.
func TestOneEventStandsForTheRestOfATruncatedHistory(t *testing.T) {
	l := newCountedLog(t)
	events := slices.Repeat([]statuslog.Event{consensustest.Revocation("long")}, statuslog.MaxHistory+3)
	for i := range events {
		events[i].Effective -= trust.Time(i)
	}

	from := l.log.tree.Size()
	l.leafContent = *consensustest.Must(statuslog.ReadBatch(l.world.Provinces[l.code].SignBatch(2, events...)))
	l.appendLeaves(1)
	l.assertNoError(saveTruncatedEvents(l.dbBatch, &l.log, from))
	if got, want := l.log.truncatedEventCount, uint64(statuslog.MaxHistory+1); got != want {
		t.Errorf("saveTruncatedEvents(%d revocations of one subject) kept %d, want %d", len(events), got, want)
	}
}
