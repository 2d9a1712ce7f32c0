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
	// An offer has at most maxSteps steps, whose inline leaves total at most maxStepBytes.
	maxSteps     = 16
	maxStepBytes = 1 << 20

	// minSourceTimeout is how long one of several sources may take to deliver parts before another
	// gets its turn.
	minSourceTimeout = 2 * time.Second
	// maxSourceTimeout bounds how long a source that stalls holds up a province.
	maxSourceTimeout = 4 * time.Minute
)

// errSourceSlow ends the turn of a source.
var errSourceSlow = errors.New("the upstream is too slow; trying another upstream")

// A step is the entry of a province in one manifest, or in several that follow each other. It is
// immutable.
type step struct {
	delta.Province
	head    *head.Document   // not verified
	edge    []statuslog.Node // the edge of the log that head pins
	openErr error            // from delta.Province.ParseHead; if set, head is nil
}

func newStep(p delta.Province) *step {
	s := &step{Province: p}
	s.head, s.edge, s.openErr = p.ParseHead()
	return s
}

// isInline reports whether the step carries all its new leaves inline.
func (s *step) isInline() bool {
	return s.openErr == nil && s.FirstNewLeaf+uint64(len(s.Leaves)) == s.head.Log.Size
}

// An offer is what one source has for one province that the registry may be missing. Follower.mu
// guards it.
type offer struct {
	*provinceSync
	upstream *upstream
	// steps are the entries since the last base. Keeping only the last entry would not be enough,
	// because a directory has the subtrees of only some entries.
	steps              []*step
	baseCount          int  // each base clears steps
	isInProgress       bool // a worker has taken earlier steps
	wasAttempted       bool // a worker has finished an attempt
	newestHeadIssuedAt trust.Time
	retryState
}

// addStep appends a step, and merges it with the previous step if both are inline.
func (o *offer) addStep(next *step) {
	if n := len(o.steps); n > 0 && next.isInline() {
		prev := o.steps[n-1]
		if prev.isInline() && prev.head.Log.Size == next.FirstNewLeaf &&
			prev.head.Epoch == next.head.Epoch && prev.Leaves.TotalBytes()+next.Leaves.TotalBytes() <= maxStepBytes {
			merged := *next
			merged.FirstNewLeaf = prev.FirstNewLeaf
			merged.Leaves = slices.Concat(prev.Leaves, next.Leaves)
			next = &merged
			o.steps = o.steps[:n-1]
		}
	}

	o.steps = append(o.steps, next)
	size := 0
	for _, s := range o.steps {
		size += s.Leaves.TotalBytes()
	}

	for len(o.steps) > maxSteps || (len(o.steps) > 2 && size > maxStepBytes) {
		size -= o.steps[1].Leaves.TotalBytes()
		o.steps = slices.Delete(o.steps, 1, 2)
	}

	if next.openErr == nil {
		o.newestHeadIssuedAt = next.head.Issued
	}

	select {
	case o.wake <- struct{}{}:
	default:
	}
}

// A provinceSync holds the offers of all sources for one province. At most one worker processes
// them at a time.
type provinceSync struct {
	*Follower
	province trust.Province
	wake     chan struct{} // signals a new step

	// Guarded by Follower.mu.
	offers    []*offer // in the order of their turns
	hasWorker bool
	progress  *Progress

	// Owned by the worker.
	timeout           time.Duration                  // doubles until a head is accepted, because the link may be slow
	timeoutBackoff    backoff.ExponentialBackOff     // the next values of timeout
	truncationReports map[*upstream]truncationReport // nil before the first report
}

// provinceSyncFor returns the state for a province, creating it if necessary. The caller holds mu.
func (f *Follower) provinceSyncFor(province trust.Province) *provinceSync {
	if f.provinces[province] == nil {
		f.provinces[province] = &provinceSync{Follower: f, province: province, wake: make(chan struct{}, 1)}
		f.provinces[province].resetTimeout()
	}

	return f.provinces[province]
}

func (p *provinceSync) resetTimeout() {
	p.timeoutBackoff = backoff.ExponentialBackOff{
		InitialInterval: minSourceTimeout,
		MaxInterval:     maxSourceTimeout,
		Multiplier:      2,
	}
	p.timeout = p.timeoutBackoff.NextBackOff()
}

// nextOffer returns the offer to try next, or nil, and the time until it is due. The caller holds
// mu.
func (p *provinceSync) nextOffer() (earliest *offer, wait time.Duration) {
	for _, o := range p.offers {
		if untilDue := max(0, time.Until(o.nextAttemptAt)); len(o.steps) > 0 && (earliest == nil || untilDue < wait) {
			earliest = o
			wait = untilDue
		}
	}

	return earliest, wait
}

// processOffers accepts offers until none is left or ctx is done. Unless keepRetrying is set, it
// tries each offer only once, without waiting until it is due.
func (p *provinceSync) processOffers(ctx context.Context, keepRetrying bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	defer func() {
		p.hasWorker = false
		if len(p.offers) == 0 {
			delete(p.provinces, p.province)
		}
	}()

	if !keepRetrying {
		for _, o := range slices.Clone(p.offers) {
			if len(o.steps) > 0 {
				p.tryOffer(ctx, o, false)
			}
		}

		return
	}

	for o, wait := p.nextOffer(); o != nil && ctx.Err() == nil; o, wait = p.nextOffer() {
		if wait == 0 {
			p.tryOffer(ctx, o, len(p.upstreams) > 1)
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

// tryOffer has the registry accept the steps of an offer. Only the result of the last step counts.
// The caller holds mu, which is released while the job runs.
func (p *provinceSync) tryOffer(ctx context.Context, o *offer, hasAlternative bool) {
	steps := o.steps
	baseCount := o.baseCount
	o.steps = nil
	o.isInProgress = true
	p.mu.Unlock()
	j := &job{provinceSync: p, upstream: o.upstream, hasAlternative: hasAlternative}
	err := j.run(ctx, steps)
	p.mu.Lock()
	o.isInProgress = false
	p.progress = nil
	if err != nil && o.baseCount == baseCount {
		newSteps := o.steps
		o.steps = nil
		for _, s := range append(steps, newSteps...) {
			o.addStep(s)
		}
	}

	if i := slices.Index(p.offers, o); i >= 0 { // Move the offer to the back, so that the sources take turns.
		p.offers = append(slices.Delete(p.offers, i, i+1), o)
	}

	switch {
	case ctx.Err() != nil:
		return
	case err == nil:
		o.retryState = retryState{}
	case j.isSlow:
		if j.holdsSlot {
			p.timeout = p.timeoutBackoff.NextBackOff()
		}

		return
	case o.recordFailure(fmt.Errorf("%s: %w", p.province, err), j.startedAt, p.cfg.Clock()) && j.storedState() != nil:
		// Log only for known provinces, because a source can invent others.
		p.cfg.Logger.Warn("cannot accept the data of a province",
			"upstream", o.upstream.source.String(), "province", p.province, "error", err)
	}

	o.wasAttempted = true
	o.upstream.updateSyncStatus()
}
