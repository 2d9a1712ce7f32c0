//go:build integration

package packs

import (
	"errors"
	"reflect"
	"testing"
	"time"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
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
	event := statuslog.Event{Kind: statuslog.KindCredential, Subject: trust.Subject{1}, Status: statuslog.StatusValid, Expires: end}
	trusttest.Must(p.Registry.AppendOnce(t.Context(), p.Issuers[0].Code, "", []statuslog.Event{event}))
	r := p.Registry.ReadTx()
	defer r.Close()
	m := New(Config{Clock: func() time.Time { return now }})
	for want, at := range []time.Time{now.Add(time.Minute), end.Std().Add(-time.Hour)} {
		now, m.budget = at, budget.New(budget.Second, nil)
		if s := trusttest.Must(m.scanned(r, r.View.Provinces[sample.Code], trust.TimeOf(now))); s.whole.subjects != want {
			t.Errorf("%v before the end, the sets have %d subjects, want %d", end.Sub(trust.TimeOf(now)), s.whole.subjects, want)
		}
	}
}
