//go:build integration

package packs

import (
	"errors"
	"maps"
	"reflect"
	"testing"
	"time"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func TestLongScanSpansRequests(t *testing.T) {
	p := trusttest.Must(sample.Open(t.Context(), sample.Config{Dir: t.TempDir() + "/data", Issuers: 2}))
	defer p.Close()

	for i := range 10 {
		trusttest.Must(p.SetStatus(t.Context(), p.Issuers[0], statuslog.StatusRevoked, trusttest.Handle{byte(i + 1)}))
	}

	r := p.Registry.ReadTx()
	defer r.Close()

	scanWith := func(work budget.Work) (*scan, int) {
		m := New(Config{Clock: time.Now})
		for requests := 1; ; requests++ {
			m.budget = budget.New(work, nil)
			s, err := m.scanned(r, r.View.Provinces[sample.Code], trust.TimeOf(time.Now()))
			if err == nil {
				return s, requests
			}

			if !errors.Is(err, state.ErrBusy) || requests > 10 {
				t.Fatalf("request %d: %v", requests, err)
			}
		}
	}

	want, _ := scanWith(budget.Second)
	got, requests := scanWith(5 * budget.Element)
	if requests != 4 || got.events != 10 || got.whole.subjects != 10 || !reflect.DeepEqual(got.sets, want.sets) {
		t.Errorf("%d requests read %d events into %v, want 4, 10 and %v", requests, got.events, got.sets, want.sets)
	}
}

func TestAnEndInTheLogJoinsTheSetBeforeItPasses(t *testing.T) {
	p := trusttest.Must(sample.Open(t.Context(), sample.Config{Dir: t.TempDir() + "/data", Issuers: 1}))
	defer p.Close()

	now := time.Now()
	end := trust.TimeOf(now.AddDate(1, 0, 0))
	event := statuslog.Event{
		Kind:    statuslog.KindCredential,
		Subject: trust.Subject{1},
		Status:  statuslog.StatusValid,
		Expires: end,
	}
	trusttest.Must(p.Registry.AppendOnce(t.Context(), p.Issuers[0].Code, "", []statuslog.Event{event}))
	r := p.Registry.ReadTx()
	defer r.Close()

	m := New(Config{Clock: func() time.Time { return now }})
	for want, at := range []time.Time{now.Add(time.Minute), end.Std().Add(-time.Hour)} {
		now = at
		m.budget = budget.New(budget.Second, nil)
		s := trusttest.Must(m.scanned(r, r.View.Provinces[sample.Code], trust.TimeOf(now)))
		if s.whole.subjects != want {
			t.Errorf("%v before the end, the sets have %d subjects, want %d",
				end.Sub(trust.TimeOf(now)), s.whole.subjects, want)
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
	s := scan{kinds: []statuslog.Kind{statuslog.KindCredential}, lifetime: 100}
	s.record("A", trust.Subject{1}, entries, 500)
	if s.due != 900 {
		t.Errorf("the subject joins the set at %d, want 900", s.due)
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

		s := scan{kinds: []statuslog.Kind{statuslog.KindCredential}}
		s.record("A", trust.Subject{1}, entries, 1000)
		if got := trusttest.Must(layersOf(s.history.Layers(), nil, nil)).subjects; got != want {
			t.Errorf("after %d valid events, the sets have %d subjects, want %d", events, got, want)
		}
	}
}

// A device sees only the last trust list. If that names no subject key, it would not know that
// revocations are kept under one.
func TestAProvinceThatDroppedASubjectKeyIsOmitted(t *testing.T) {
	p := trusttest.Must(sample.Open(t.Context(), sample.Config{Dir: t.TempDir() + "/data", Issuers: 1}))
	defer p.Close()

	r := p.Registry.ReadTx()
	defer r.Close()

	for _, dropped := range []bool{false, true} {
		view := *r.View
		own := *r.View.Provinces[sample.Code]
		view.Provinces = maps.Clone(view.Provinces)
		own.KeyDropped = dropped
		view.Provinces[sample.Code] = &own
		m := New(Config{Source: p.Registry, Clock: time.Now, Dir: t.TempDir()})
		m.partCollector = newPartCollector(nil)
		packed := trusttest.Must(m.province(
			state.ReadTxOf(registry.New(view), r.Store().(*store.View)),
			sample.Code,
			nil,
		))
		if (packed == nil) != dropped {
			t.Errorf("with KeyDropped %v, the pack has %+v", dropped, packed)
		}
	}
}
