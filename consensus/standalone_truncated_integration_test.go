//go:build integration

package consensus_test

import (
	"testing"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/mirrorfile"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Truncated events are those that a new epoch has cut from a log. A mirror has two of its own and
// imports more, so that it has one more than a report may contain. It refuses to report them rather
// than omit any. Once the log repeats one of them, the rest fit, and keep their expiry date and
// licence when encoded.
func TestLongReportsAreWholeOrRefused(t *testing.T) {
	f := newMirrorFixture(t)
	ctx := t.Context()
	r := f.openMirror()
	f.assertNoError(r.AcceptUpdate(ctx, f.updateRevokingHandles("lost", "lost too")))
	f.startEmptyEpoch()
	f.assertNoError(r.AcceptNationalLists(ctx, f.RawNationalLists()))
	f.assertNoError(r.AcceptUpdate(ctx, f.updateWithEmptyLog()))

	// Together with the two truncated revocations, these are one event too many.
	expiries := make([]statuslog.Entry, state.MaxReportedEvents-1)
	for i := range expiries {
		expiries[i] = statuslog.Entry{
			Authority: consensustest.Police,
			Recorded:  startTime,
			Ref:       statuslog.EventRef{Position: uint64(i)},
			Event: statuslog.Event{
				Kind:      statuslog.KindAffirmation,
				Subject:   trust.Subject{31: 1},
				Status:    statuslog.StatusValid,
				Effective: startTime,
				Expires:   startTime + 1,
				Licence:   &trust.Subject{2},
			},
		}
	}

	f.assertNoError(r.ImportTruncatedEvents(ctx, provinceCode, expiries))
	before := r.View().Provinces[provinceCode].Log.Size
	f.assertNoError(r.AcceptUpdate(ctx, f.updateRevokingHandles("lost")))
	tx := r.ReadTx()
	_, err := tx.TruncatedEvents(provinceCode, before)
	tx.Close()
	f.assertRefused("one event too many for a head that is missing the repetition", err, trust.TooLarge)

	got, _ := truncatedEventsOf(r)
	documents := mirrorfile.MarshalTruncatedEvents(got)
	if len(got) != state.MaxReportedEvents {
		t.Fatalf("number of truncated events = %d, want %d", len(got), state.MaxReportedEvents)
	}

	if len(documents) != mirrorfile.MaxTruncatedDocuments {
		t.Fatalf("number of documents = %d, want %d", len(documents), mirrorfile.MaxTruncatedDocuments)
	}

	got, err = mirrorfile.ReadTruncatedEvents(documents[0])
	f.assertNoError(err)

	last := got[len(got)-1]
	if last.Expires != startTime+1 {
		t.Errorf("last event of the first document: Expires = %v, want %v", last.Expires, startTime+1)
	}

	if last.Licence == nil {
		t.Fatal("last event of the first document: Licence is nil")
	}

	if *last.Licence != (trust.Subject{2}) {
		t.Errorf("last event of the first document: Licence = %v, want %v", *last.Licence, trust.Subject{2})
	}
}
