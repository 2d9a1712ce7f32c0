package client

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/node/api"
)

// ErrNoNode is returned when a call needs a node and all addresses are mirrors. Nothing was sent.
var ErrNoNode = errors.New("this call requires a node, but only mirrors were found")

// The timings of an endpointPool, as multiples of Config.ProbeTimeout.
const (
	probeDeadlineFactor = 10 // until a probe fails
	reprobeFactor       = 10 // until a stale or down endpoint is probed again
	listRefreshFactor   = 60 // until the address list is fetched again
)

// rttGranularity is the granularity at which round-trip times are compared. Ties are broken by the
// order of the endpoints, so that a client does not keep switching between them.
const rttGranularity = 5 * time.Millisecond

// An endpointHealth is the state of an endpoint. The values are in order of preference.
type endpointHealth int

const (
	healthFresh endpointHealth = iota // includes endpoints that have not been tried
	healthStale                       // it responds, but is not ready or is cut off
	// used only for ranking: the probe is late, or the endpoint was down and is being probed
	healthProbing
	healthDown
)

// An endpoint is a node or mirror.
type endpoint struct {
	baseURL, scheme string
	isConfigured    bool                   // set by the caller rather than discovered from a list
	challenge       atomic.Pointer[string] // for signed requests; nil until it is needed

	// endpointPool.mu guards the remaining fields.
	isTreatedAsMirror bool           // the caller or a list says that it is not a node
	selfDescription   *api.Responder // nil until the endpoint has described itself
	region            string
	health            endpointHealth
	lastErr           error         // why the endpoint is down or has not described itself
	rtt               time.Duration // 0 if unknown
	healthUpdatedAt   time.Time
	nextProbeAt       time.Time // zero if no probe is scheduled
	probeStartedAt    time.Time // zero if no probe is running
}

func (e *endpoint) isMirror() bool {
	return e.isTreatedAsMirror || (e.selfDescription != nil && e.selfDescription.Mirror)
}
func (e *endpoint) isNode() bool { return e.selfDescription != nil && !e.isMirror() }

// An endpointPool tracks a client's endpoints and chooses among them. Only calls start probes, so
// an idle client sends nothing.
type endpointPool struct {
	configuredEndpoints []*endpoint
	region              string
	allowlist           allowlist
	probeTimeout        time.Duration
	fetchAddressList    func(context.Context, *endpoint) (api.AddressList, time.Duration, error)

	mu             sync.Mutex
	endpoints      []*endpoint // the configured endpoints, then the discovered ones
	isListFromNode bool        // whether the discovered endpoints came from a node
	listExpiresAt  time.Time   // when the discovered endpoints expire
	probeCancels   map[*endpoint]context.CancelFunc
	probeDoneCh    chan struct{} // closed and replaced when a probe ends
}

// An endpointSelection records what kind of endpoint one call needs, and which endpoints it has
// tried.
type endpointSelection struct {
	target         requestTarget
	startedAt      time.Time
	triedEndpoints []*endpoint
	// probeTimeout is Config.ProbeTimeout, or less if the deadline is near.
	probeTimeout time.Duration
	// hasResponse is set once the call has a response. The call then waits only briefly for
	// endpoints that were down.
	hasResponse bool
	// preferNodes is set after a mirror was missing data.
	preferNodes bool
	// onlyFresh is set once the call has a decision from an endpoint that is not fresh, because
	// another such endpoint would be no better.
	onlyFresh bool
}

// pickEndpoint returns the best endpoint that s has not tried. When none is left, it returns nil
// and the cause, if known.
func (p *endpointPool) pickEndpoint(ctx context.Context, s *endpointSelection) (*endpoint, error) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.startDueProbes(s, time.Now())
	for startedAt := time.Now(); ; {
		now := time.Now()
		ep := p.bestCandidate(s, now)
		switch {
		case ep == nil && !s.onlyFresh && p.listExpiresAt.Before(now) &&
			len(p.probeCancels) > 0 && !p.allowlist.isEmpty():
			// a list may be on its way
		case ep == nil:
			return nil, nil
		case s.hasResponse && ep.health == healthDown && now.Sub(startedAt) > 2*s.probeTimeout:
			return nil, nil
		case !ep.probeStartedAt.IsZero():
		case ep.isUsableFor(s):
			return ep, nil
		case ep.healthUpdatedAt.After(s.startedAt):
			return nil, ep.lastErr
		default: // Nothing works, so probe the endpoints that failed earlier again.
			p.reprobeFailed(s, now)
		}

		if err := p.waitForProbe(ctx, s.probeTimeout/2); err != nil {
			return nil, err
		}
	}
}

func (e *endpoint) isUsableFor(s *endpointSelection) bool {
	return e.health != healthDown && (s.target == anyEndpoint || e.isNode())
}

// startDueProbes drops an expired address list and starts the probes that are due. An endpoint that
// has not been tried needs a probe only if the client must know its location or whether it is a
// node. Its freshness is reported in its responses.
func (p *endpointPool) startDueProbes(s *endpointSelection, now time.Time) {
	if now.After(p.listExpiresAt) {
		p.endpoints = p.configuredEndpoints
	}

	for _, ep := range p.endpoints {
		isProbeDue := !ep.nextProbeAt.IsZero() && !now.Before(ep.nextProbeAt)
		needsFirstProbe := ep.healthUpdatedAt.IsZero() && (p.prefersNearest() || s.target != anyEndpoint)
		if isProbeDue || needsFirstProbe {
			p.startProbe(ep, now)
		}
	}
}

// prefersNearest reports whether the client looks for the nearest address. Otherwise it keeps the
// caller's order.
func (p *endpointPool) prefersNearest() bool { return p.region != "" || !p.allowlist.isEmpty() }

func (p *endpointPool) reprobeFailed(s *endpointSelection, now time.Time) {
	for _, ep := range p.endpoints {
		if p.isCandidate(s, ep) && !ep.healthUpdatedAt.After(s.startedAt) {
			p.startProbe(ep, now)
		}
	}
}

// isCandidate reports whether ep may still serve s, as far as the pool knows.
func (p *endpointPool) isCandidate(s *endpointSelection, ep *endpoint) bool {
	// No probe runs, or it is late.
	if s.onlyFresh && ep.health != healthFresh && time.Since(ep.probeStartedAt) >= s.probeTimeout {
		return false
	}

	if slices.Contains(s.triedEndpoints, ep) {
		return false
	}

	isSuitableKind := s.target == anyEndpoint || !ep.isMirror()
	return isSuitableKind && (s.target != firstNode || ep == p.primaryEndpoint())
}

// hasOneEndpoint reports whether there is a single endpoint and no others can be discovered.
func (p *endpointPool) hasOneEndpoint() bool {
	return len(p.configuredEndpoints) == 1 && p.allowlist.isEmpty()
}

// primaryEndpoint returns the endpoint that receives the calls that are about one particular node.
func (p *endpointPool) primaryEndpoint() *endpoint {
	firstNode := slices.IndexFunc(p.configuredEndpoints, func(ep *endpoint) bool { return !ep.isTreatedAsMirror })
	return p.configuredEndpoints[max(0, firstNode)]
}

func (p *endpointPool) bestCandidate(s *endpointSelection, now time.Time) (best *endpoint) {
	for _, ep := range p.endpoints {
		if p.isCandidate(s, ep) && (best == nil || p.compareEndpoints(s, ep, best, now) < 0) {
			best = ep
		}
	}

	return best
}

func (p *endpointPool) compareEndpoints(s *endpointSelection, x, y *endpoint, now time.Time) int {
	xHealth := p.effectiveHealth(s, x, now)
	return cmp.Or(
		cmp.Compare(xHealth, p.effectiveHealth(s, y, now)),
		compareFalseFirst(
			xHealth == healthDown && x.healthUpdatedAt.After(s.startedAt),
			xHealth == healthDown && y.healthUpdatedAt.After(s.startedAt),
		),
		compareFalseFirst(s.preferNodes && x.isMirror(), s.preferNodes && y.isMirror()),
		cmp.Compare(regionDistance(p.region, x.region), regionDistance(p.region, y.region)),
		cmp.Compare(cmp.Or(x.rtt, math.MaxInt64)/rttGranularity, cmp.Or(y.rtt, math.MaxInt64)/rttGranularity),
	)
}

func (p *endpointPool) effectiveHealth(s *endpointSelection, ep *endpoint, now time.Time) endpointHealth {
	switch isProbing := !ep.probeStartedAt.IsZero(); {
	case isProbing && (ep.health == healthDown || now.Sub(ep.probeStartedAt) >= s.probeTimeout/2):
		return healthProbing
	case !isProbing && !ep.isUsableFor(s):
		return healthDown
	}

	return ep.health
}

// hasAlternative reports whether s has a candidate other than ep that is not known to be down.
func (p *endpointPool) hasAlternative(s *endpointSelection, ep *endpoint) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.startDueProbes(s, time.Now())
	return slices.ContainsFunc(
		p.endpoints,
		func(o *endpoint) bool { return o != ep && o.health != healthDown && p.isCandidate(s, o) },
	)
}

// waitForProbe releases mu and waits until a probe ends, for at most timeout.
func (p *endpointPool) waitForProbe(ctx context.Context, timeout time.Duration) error {
	probeDoneCh := p.probeDoneCh
	p.mu.Unlock()
	defer p.mu.Lock()

	select {
	case <-probeDoneCh:
	case <-time.After(timeout):
	case <-ctx.Done():
	}

	return ctx.Err()
}
