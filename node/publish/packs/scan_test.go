//go:build integration

package packs

import (
	"maps"
	"testing"
	"time"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/offline/pack"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func TestAnEndInTheLogJoinsTheSetBeforeItPasses(t *testing.T) {
	p := trusttest.Must(sample.Open(t.Context(), sample.Config{Dir: t.TempDir() + "/data", IssuerCount: 1}))
	defer p.Close()

	now := time.Now()
	end := trust.TimeOf(now.AddDate(1, 0, 0))
	event := statuslog.Event{
		Kind:    statuslog.KindCredential,
		Subject: trust.Subject{1},
		Status:  statuslog.StatusValid,
		Expires: end,
	}
	trusttest.Must(p.Registry.AppendEventsOnce(t.Context(), p.Issuers[0].Code, "", []statuslog.Event{event}))
	r := p.Registry.ReadTx()
	defer r.Close()

	m := New(Config{Clock: func() time.Time { return now }})
	for want, at := range []time.Time{now.Add(time.Minute), end.Std().Add(-time.Hour)} {
		now = at
		m.requestBudget = budget.New(budget.Second, nil)
		s := trusttest.Must(m.prepareSets(r, r.View.Provinces[sample.Code], trust.TimeOf(now)))
		if s.unfilteredParts.subjectCount != want {
			t.Errorf("%v before the end, the sets have %d subjects, want %d",
				end.Sub(trust.TimeOf(now)), s.unfilteredParts.subjectCount, want)
		}
	}
}

func TestAVoidEndJoinsTheSetBeforeItPasses(t *testing.T) {
	entries := []statuslog.Entry{{
		Void: true,
		Event: statuslog.Event{
			Kind:      statuslog.KindCredential,
			Status:    statuslog.StatusValid,
			Effective: 1,
			Expires:   1000,
		},
	}}
	s := encodedSets{packLifetime: 100, validUntil: statuslog.NoExpiry}
	s.recordChanges(new(pack.History), setKey{}, membershipChangesOf(subjectID{}, entries, 500), 500)
	if s.validUntil != 900 {
		t.Errorf("the subject joins the set at %d, want 900", s.validUntil)
	}
}

// A node does not read such a history, and so never calls its subject valid.
func TestAHistoryThatIsTooLongJoinsTheSet(t *testing.T) {
	for events, want := range map[int]int{statuslog.MaxHistory: 0, statuslog.MaxHistory + 1: 1} {
		entries := make([]statuslog.Entry, events)
		for i := range entries {
			entries[i].Event = statuslog.Event{
				Kind:      statuslog.KindCredential,
				Status:    statuslog.StatusValid,
				Effective: trust.Time(i + 1),
			}
		}

		if got := len(membershipChangesOf(subjectID{}, entries, 1000)); got != want {
			t.Errorf("after %d valid events, the sets have %d subjects, want %d", events, got, want)
		}
	}
}

// A device sees only the last trust list. If that names no subject key, it would not know that
// revocations are kept under one.
func TestAProvinceThatDroppedASubjectKeyIsOmitted(t *testing.T) {
	p := trusttest.Must(sample.Open(t.Context(), sample.Config{Dir: t.TempDir() + "/data", IssuerCount: 1}))
	defer p.Close()

	r := p.Registry.ReadTx()
	defer r.Close()

	for _, dropped := range []bool{false, true} {
		view := *r.View
		own := *r.View.Provinces[sample.Code]
		view.Provinces = maps.Clone(view.Provinces)
		own.SubjectKeyDropped = dropped
		view.Provinces[sample.Code] = &own
		m := New(Config{Source: p.Registry, Clock: time.Now, ListCacheDir: t.TempDir()})
		m.partCollector = newPartCollector(nil)
		packed := trusttest.Must(m.buildProvinceEntry(
			state.NewReadTx(registry.NewView(view), r.StoreReader().(*store.View)),
			sample.Code,
			nil,
		))
		if (packed == nil) != dropped {
			t.Errorf("with SubjectKeyDropped %v, the pack has %+v", dropped, packed)
		}
	}
}
