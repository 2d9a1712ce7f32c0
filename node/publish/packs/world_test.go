//go:build integration

package packs

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/consensus/standalone"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/offline/pack"
	"github.com/hutong-project/hutong/trust/offline/pack/packtest"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A world is a province, a registry that follows it, and a Maker. It needs fake time.
type world struct {
	*standalone.Registry
	t        *testing.T
	national *trusttest.World
	p        *trusttest.Province
	maker    *Maker
	writes   []func() error // all that the registry has accepted
	crlBatch uint64
}

func present() trust.Time { return trust.TimeOf(time.Now()) }

func openWorld(t *testing.T) *world {
	w := &world{t: t, national: trusttest.NewWorld(trusttest.Config{})}
	w.p = w.national.Admit("310000")
	for _, id := range []string{"police", "trade"} {
		w.p.AddAuthority(trusttest.AuthorityConfig{ID: id, Types: []string{"licence"}})
	}

	w.p.NextList(nil)
	w.national.NextNational(nil)
	w.open()
	w.nextNational(nil)
	w.publish()
	w.maker = New(Config{
		LocalProvince: w.p.Code,
		Source:        w,
		HeadKeys:      []*sm2sig.PrivateKey{w.p.HeadKey()},
		Clock:         time.Now,
		ListCacheDir:  t.TempDir(),
		Logger:        slog.Default(),
	})
	return w
}

// open replaces the registry with an empty one.
func (w *world) open() {
	r := trusttest.Must(standalone.Open(standalone.Config{Dir: w.t.TempDir(), Pin: w.national.NationalLists[0].Digest}))
	w.t.Cleanup(func() { r.Close() })
	w.Registry = r
}

func (w *world) check(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) write(f func() error) {
	w.t.Helper()
	w.writes = append(w.writes, f)
	w.check(f())
}

func (w *world) nextNational(change func(*national.List)) {
	w.national.NextNational(change)
	chain := w.national.RawNationalLists()
	w.write(func() error { return w.AcceptNationalLists(w.t.Context(), chain) })
}

// publish gives the registry the newest trust list and leaves.
func (w *world) publish() {
	time.Sleep(time.Second)
	from := w.View().Provinces[w.p.Code].Log.Size
	update := registry.Update{
		Province:       w.p.Code,
		Head:           w.p.NextHead(present(), nil).Raw,
		List:           w.p.Lists[len(w.p.Lists)-1].Raw,
		FirstLeafIndex: from,
		Leaves:         slices.Clone(w.p.Leaves[from:]),
	}
	w.write(func() error { return w.AcceptUpdate(w.t.Context(), update) })
}

// revoke publishes a batch that revokes n new credentials.
func (w *world) revoke(n int) {
	events := make([]statuslog.Event, n)
	for i := range events {
		events[i] = trusttest.Event(
			trusttest.Handle{byte(len(w.p.Leaves)), byte(i), byte(i >> 8)},
			statuslog.StatusRevoked,
		)
	}

	w.p.Append(present(), w.p.Authorities[0].NextBatch(events...))
	w.publish()
}

// appendCRL logs a CRL of one series with some events about certificates.
func (w *world) appendCRL(series byte, events ...statuslog.Event) {
	w.crlBatch++
	batch := statuslog.Batch{
		Province:  w.p.Code,
		Authority: statuslog.CRLAuthority,
		Operator:  true,
		Number:    w.crlBatch,
		Time:      present(),
		Events: append(events, statuslog.Event{
			Kind:      statuslog.KindCRL,
			Subject:   trust.Subject{1, series},
			Status:    statuslog.StatusValid,
			Effective: present(),
			Expires:   present() + trusttest.Day,
		}),
	}
	w.p.Append(present(), trusttest.Must(batch.Sign(w.p.OperatorKey())))
}

// newEpoch keeps only the first leaves of the log.
func (w *world) newEpoch(size int) {
	kept := w.p.Leaves[:size]
	w.p.ResetLog().Leaves = kept
	for _, leaf := range kept {
		w.p.Tree.Append(leaf)
	}

	w.nextNational(func(l *national.List) {
		l.Provinces[0].Epoch++
		l.Provinces[0].LogState = &national.LogState{Size: w.p.Tree.Size(), Root: w.p.Tree.Root()}
	})
	w.p.NextList(func(l *list.List) {
		l.Epoch++
		l.Number = 1
		l.Previous = trust.Digest{}
	})
}

// sets asks for the sets with a budget, and returns nil if the Maker is busy.
func (w *world) sets(work budget.Work) *encodedSets {
	r := w.ReadTx()
	defer r.Close()

	w.maker.requestBudget = budget.New(work, nil)
	s, err := w.maker.prepareSets(r, r.View.Provinces[w.p.Code], present())
	if !errors.Is(err, state.ErrBusy) {
		w.check(err)
	}

	return s
}

func TestAnUpdateReadsOnlyNewBatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := openWorld(t)
		w.revoke(4000)
		want := w.sets(budget.Second).unfilteredParts.subjectCount
		first := budget.Second - w.maker.requestBudget.Remaining()

		for name, change := range map[string]func(){
			"a trust list":    func() { w.p.NextList(nil) },
			"a national list": func() { w.nextNational(nil) },
			"a CRL":           func() { w.appendCRL(0) },
			"a day":           func() { time.Sleep(24 * time.Hour) },
			"an epoch":        func() { w.newEpoch(len(w.p.Leaves)) },
		} {
			change()
			w.revoke(1)
			want++
			if s := w.sets(first / 100); s == nil || s.unfilteredParts.subjectCount != want {
				t.Errorf("after %s, a hundredth of the first scan's budget does not yield %d subjects", name, want)
			}
		}
	})
}

func TestAFirstScanFinishesInTheBackground(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := openWorld(t)
		for range 6 { // several background steps
			w.revoke(4000)
		}

		if w.sets(budget.CostPerLookup) != nil {
			t.Fatal("the first request was not busy")
		}

		w.p.NextList(nil)
		w.revoke(1)

		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- w.maker.Run(ctx) }()
		time.Sleep(time.Minute)
		cancel()
		w.check(<-ended)

		if s := w.sets(budget.CostPerLookup); s == nil || s.unfilteredParts.subjectCount != 24001 {
			t.Error("the second request did not get 24001 subjects")
		}
	})
}

// The pack omits the revocation while the authority lacks the format, and the code must fail anyway.
func TestARevokedCodeIsValidUnderNoFormat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := openWorld(t)
		police := w.p.Authorities[0]
		code, handle := police.Issue()
		w.p.Append(present(), police.NextBatch(trusttest.Event(handle, statuslog.StatusRevoked)))

		request := &api.PackRequest{Provinces: []api.PackChoice{{Province: w.p.Code}}}
		for _, test := range []struct {
			format   string
			subjects uint64
			finding  verdict.Finding
		}{{"OFD", 0, verdict.FormatNotGranted}, {"HT1", 1, verdict.StatusMayHaveChanged}} {
			w.p.NextList(func(l *list.List) { l.Anchors[0].Formats = []string{test.format} })
			w.publish()

			p := trusttest.Must(packtest.Open(trusttest.Must(w.maker.Make(t.Context(), request))))
			clock := pack.Clock{Now: present(), ReceivedAt: present()}
			v := trusttest.Must(p.Judge(verdict.Request{Credential: code}, clock))
			subjects := p.Summary(clock).Provinces[0].Subjects
			if v.Result == verdict.Valid || !v.HasFinding(test.finding) || subjects != test.subjects {
				t.Errorf("Judge() = %s %v with %d subjects, want %+v", v.Result, v.Reasons, subjects, test)
			}
		}
	})
}
