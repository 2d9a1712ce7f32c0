package files

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/offline/delta"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/status/statuslog"

	"github.com/cenkalti/backoff/v5"
)

const (
	// An offer has at most maxSteps steps, with inline leaves of together maxStepBytes.
	maxSteps     = 16
	maxStepBytes = 1 << 20

	// minTimeout is how long one of several sources may take to deliver parts before another gets
	// its turn.
	minTimeout = 2 * time.Second
	// maxTimeout bounds how long a source that stalls holds up a province.
	maxTimeout = 4 * time.Minute
)

// errSlow ends the turn of a source.
var errSlow = errors.New("another upstream gets its turn")

// A step is the entry of a province in one manifest, or in several that follow each other. It is
// immutable.
type step struct {
	delta.Province
	head *head.Document   // not verified
	edge []statuslog.Node // of the log that head pins
	err  error            // of delta.Province.Open; head is then nil
}

func newStep(p delta.Province) *step {
	s := &step{Province: p}
	s.head, s.edge, s.err = p.ParseHead()
	return s
}

// inline reports whether the step has all its new leaves.
func (s *step) inline() bool {
	return s.err == nil && s.FirstNewLeaf+uint64(len(s.Leaves)) == s.head.Log.Size
}

// An offer is what one source has for one province and the registry may lack. Follower.mu guards it.
type offer struct {
	*province
	from *upstream
	// steps are the entries since the last base. The last one alone would not do: a directory has
	// the subtrees only of some.
	steps  []*step
	bases  int        // counts the bases, each of which clears steps
	trying bool       // a worker has taken earlier steps
	tried  bool       // a worker has finished an attempt
	issued trust.Time // of the newest head
	retry
}

// add appends a step, and joins it with the last if both are inline.
func (o *offer) add(s *step) {
	if n := len(o.steps); n > 0 && s.inline() {
		last := o.steps[n-1]
		if last.inline() && last.head.Log.Size == s.FirstNewLeaf &&
			last.head.Epoch == s.head.Epoch && last.Leaves.TotalBytes()+s.Leaves.TotalBytes() <= maxStepBytes {
			joined := *s
			joined.FirstNewLeaf = last.FirstNewLeaf
			joined.Leaves = slices.Concat(last.Leaves, s.Leaves)
			s = &joined
			o.steps = o.steps[:n-1]
		}
	}

	o.steps = append(o.steps, s)
	size := 0
	for _, s := range o.steps {
		size += s.Leaves.TotalBytes()
	}

	for len(o.steps) > maxSteps || (len(o.steps) > 2 && size > maxStepBytes) {
		size -= o.steps[1].Leaves.TotalBytes()
		o.steps = slices.Delete(o.steps, 1, 2)
	}

	if s.err == nil {
		o.issued = s.head.Issued
	}

	select {
	case o.wake <- struct{}{}:
	default:
	}
}

// A province has the offers of all sources for one province. At most one worker accepts them.
type province struct {
	*Follower
	code trust.Province
	wake chan struct{} // signals a new step

	// Guarded by Follower.mu.
	offers   []*offer // in the order of their turns
	working  bool
	progress *Progress

	// Owned by the worker.
	timeout  time.Duration                  // doubles until a head is accepted, because the link may be slow
	timeouts backoff.ExponentialBackOff     // the next values of timeout
	reports  map[*upstream]truncationReport // nil before the first
}

// province returns the province with a code. The caller holds mu.
func (f *Follower) province(code trust.Province) *province {
	if f.provinces[code] == nil {
		f.provinces[code] = &province{Follower: f, code: code, wake: make(chan struct{}, 1)}
		f.provinces[code].resetTimeout()
	}

	return f.provinces[code]
}

func (p *province) resetTimeout() {
	p.timeouts = backoff.ExponentialBackOff{InitialInterval: minTimeout, MaxInterval: maxTimeout, Multiplier: 2}
	p.timeout = p.timeouts.NextBackOff()
}

// next returns the offer to try next, or nil, and the time until it is due. The caller holds mu.
func (p *province) next() (first *offer, wait time.Duration) {
	for _, o := range p.offers {
		if due := max(0, time.Until(o.at)); len(o.steps) > 0 && (first == nil || due < wait) {
			first = o
			wait = due
		}
	}

	return first, wait
}

// work accepts offers until none is left or ctx ends. Unless it is persistent, it tries each offer
// once and at once.
func (p *province) work(ctx context.Context, persistent bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	defer func() {
		p.working = false
		if len(p.offers) == 0 {
			delete(p.provinces, p.code)
		}
	}()

	if !persistent {
		for _, o := range slices.Clone(p.offers) {
			if len(o.steps) > 0 {
				p.try(ctx, o, false)
			}
		}

		return
	}

	for o, wait := p.next(); o != nil && ctx.Err() == nil; o, wait = p.next() {
		if wait == 0 {
			p.try(ctx, o, len(p.upstreams) > 1)
			continue
		}

		p.mu.Unlock()
		select {
		case <-time.After(wait):
		case <-p.wake:
		case <-ctx.Done():
		}

		p.mu.Lock()
	}
}

// try has the registry accept the steps of an offer. Only the result of the last counts. The caller
// holds mu, which try releases meanwhile.
func (p *province) try(ctx context.Context, o *offer, hasAlternative bool) {
	steps := o.steps
	bases := o.bases
	o.steps = nil
	o.trying = true
	p.mu.Unlock()
	j := &job{province: p, from: o.from, hasAlternative: hasAlternative}
	err := j.run(ctx, steps)
	p.mu.Lock()
	o.trying = false
	p.progress = nil
	if err != nil && o.bases == bases {
		later := o.steps
		o.steps = nil
		for _, s := range append(steps, later...) {
			o.add(s)
		}
	}

	if i := slices.Index(p.offers, o); i >= 0 { // no source can keep the turn
		p.offers = append(slices.Delete(p.offers, i, i+1), o)
	}

	switch {
	case ctx.Err() != nil:
		return
	case err == nil:
		o.retry = retry{}
	case j.slow:
		if j.fetching {
			p.timeout = p.timeouts.NextBackOff()
		}

		return
	case o.failed(fmt.Errorf("%s: %w", p.code, err), j.began, p.cfg.Clock()) && j.held() != nil:
		// a source can invent provinces
		p.cfg.Logger.Warn("the data of a province is not accepted",
			"upstream", o.from.source.String(), "province", p.code, "error", err)
	}

	o.tried = true
	o.from.settle()
}
