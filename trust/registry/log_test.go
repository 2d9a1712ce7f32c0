package registry_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// OpenLog refuses a province's status log if the node's copy may be incomplete, and Age then
// reports the data as unavailable. A log that is merely stale opens. Each case starts from a view
// of one foreign province whose head (its signed statement of the log's state) was issued now.
func TestOnlyACompleteLogOpens(t *testing.T) {
	const ownProvince, foreignProvince = true, false

	type (
		V = registry.View
		P = registry.Province
	)
	recovering := func(since trust.Time, local bool) func(*V, *P) {
		return func(v *V, p *P) {
			v.Recovery = &registry.Recovery{StartedAt: since}
			p.IsLocal = local
		}
	}

	for name, c := range map[string]struct {
		change    func(*V, *P)
		refusal   string // empty: it opens
		wantFresh bool
	}{
		"fresh":     {change: func(*V, *P) {}, wantFresh: true},
		"stale":     {change: func(_ *V, p *P) { p.Head = newHead(localCode, now-3600) }, wantFresh: false},
		"suspended": {change: func(_ *V, p *P) { p.Entry.Status = national.Suspended }, wantFresh: false},
		"own, before its first head": {
			change: func(_ *V, p *P) {
				p.IsLocal = true
				p.Head = nil
			},
			wantFresh: false,
		},
		"foreign, without a head": {
			change: func(_ *V, p *P) { p.Head = nil }, refusal: "head", wantFresh: false,
		},
		"without a list": {
			change: func(_ *V, p *P) {
				p.IsLocal = true
				p.List = nil
			},
			refusal:   "trust list",
			wantFresh: false,
		},
		"restarted": {
			change: func(v *V, _ *P) { v.IsCatchingUp = true }, refusal: "caught up", wantFresh: false,
		},
		"split": {
			change: func(v *V, _ *P) { v.SplitReason = "two states" }, refusal: "disagree", wantFresh: false,
		},
		"diverged": {
			change: func(_ *V, p *P) {
				p.IsLocal = true
				p.HasDiverged = true
			},
			refusal:   "differs",
			wantFresh: false,
		},
		"own, recovering": {
			change: recovering(now-3600, ownProvince), refusal: "recovering", wantFresh: false,
		},
		"foreign, from the backup": {
			change: recovering(now, foreignProvince), refusal: "recovering", wantFresh: false,
		},
		"foreign, fetched since": {change: recovering(now-3600, foreignProvince), wantFresh: true},
		"below the head that a peer has": {
			change: func(_ *V, p *P) { p.BelowMinHead = true }, refusal: "recovering", wantFresh: false,
		},
	} {
		v := newView(c.change)
		log, err := v.OpenLog(nil, localCode, now, nil)
		if (err == nil) != (c.refusal == "") || (err != nil && !strings.Contains(err.Error(), c.refusal)) {
			t.Errorf("%s: OpenLog() = %v, want the refusal %q", name, err, c.refusal)
		}

		if (log.Standing == registry.StandingFresh) != c.wantFresh {
			t.Errorf("%s: Standing = %s, want fresh: %t", name, log.Standing, c.wantFresh)
		}

		if age := v.Age(localCode, now); err != nil && age.Freshness != registry.Unavailable {
			t.Errorf("%s: Age() = %s for an incomplete log, want unavailable", name, age.Freshness)
		}
	}
}

// fixedLengthStore is a store in which every subject has the same number of events.
type fixedLengthStore struct {
	registry.StatusReader
	length int
}

func (h fixedLengthStore) Events(trust.Province, string, statuslog.Kind, trust.Subject) ([]statuslog.Entry, error) {
	return make([]statuslog.Entry, h.length), nil
}

// A read costs one lookup, and one more for each event that it returns.
func TestReadsAreChargedAndEndWithTheRequest(t *testing.T) {
	v := newView(noChange)
	done := make(chan struct{})
	read := func(length int, b *budget.Budget) error {
		log := must(v.OpenLog(fixedLengthStore{length: length}, localCode, now, b))
		_, err := log.Events("a", statuslog.KindCredential, trust.Subject{1})
		return err
	}

	withinBudgetErr := read(9, budget.New(10*budget.CostPerLookup, done))
	overBudgetErr := read(10, budget.New(10*budget.CostPerLookup, done))
	if withinBudgetErr != nil {
		t.Errorf("Events() within the budget = %v, want nil", withinBudgetErr)
	}

	if !errors.Is(overBudgetErr, budget.ErrExhausted) {
		t.Errorf("Events() beyond the budget = %v, want %v", overBudgetErr, budget.ErrExhausted)
	}

	close(done)
	if err := read(0, budget.New(budget.Second, done)); !errors.Is(err, budget.ErrCanceled) {
		t.Errorf("Events() after the request = %v, want %v", err, budget.ErrCanceled)
	}
}
