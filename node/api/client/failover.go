package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptrace"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust/progress"
)

// A requestTarget says which addresses may get a request.
type requestTarget int

const (
	anyNode     requestTarget = iota
	anyEndpoint               // includes mirrors; treated as anyNode if the request has a token
	firstNode                 // the request is about the node that gets it
)

// A retryPolicy says when a request may go to a second address. The zero value is the strictest.
// TestEveryCallIsClassified pins each call.
type retryPolicy int

const (
	retryIfUnsent   retryPolicy = iota // only if the first attempt provably had no effect
	retryIdempotent                    // a write that is deduplicated by its key or its content
	retryReadOnly                      // a read
)

// retryPolicyForKey returns the retry policy for a write whose idempotency key is optional.
func retryPolicyForKey(key string) retryPolicy {
	if key == "" {
		return retryIfUnsent
	}

	return retryIdempotent
}

var (
	// errMissingData is returned by an attempt that has a response, but one that an address with
	// better data might improve.
	errMissingData = errors.New("the server is missing data")
	// errNotFresh is errMissingData for a response that decides the question, but from an address
	// that may have missed a change.
	errNotFresh     = fmt.Errorf("%w: its data is not fresh", errMissingData)
	errUnresponsive = errors.New("no response, not even to a probe")
	errSlow         = errors.New("no response within half of the call's timeout")
)

// noEffectCodes lists the problem codes that mean that the request had no effect, and that another
// endpoint might not return.
var noEffectCodes = []string{
	"no-leader", "busy", "not-ready", "stopping", "audit-unavailable", "subject-key-missing", "home-unreachable",
}

// An attemptFunc sends a request to one address and reads the whole response.
type attemptFunc func(context.Context, *endpoint) error

// doWithFailover runs attempts until one succeeds or r cannot be sent to any other endpoint. It
// returns nil if an attempt returned errMissingData and no later one did better.
func (c *Client) doWithFailover(ctx context.Context, r request, attempt attemptFunc) error {
	// New sets isTreatedAsMirror, and no address list changes it.
	if r.token != "" && c.pool.hasOneEndpoint() && c.pool.primaryEndpoint().isTreatedAsMirror {
		return ErrNoNode
	}

	if r.isLongRunning {
		attempt = c.withKeepAlive(attempt)
	}

	if c.pool.hasOneEndpoint() || (r.target == firstNode && r.token == "") {
		ctx, watchdog := api.WatchRequest(ctx, c.timeLimit(r))
		defer watchdog.Stop()

		if err := attempt(ctx, c.pool.primaryEndpoint()); !errors.Is(err, errMissingData) {
			return err
		}

		return nil
	}

	deadline, _ := ctx.Deadline()
	if limit := c.timeLimit(r); limit > 0 && !r.hasLargeBody() {
		var cancel func()
		ctx, _, cancel = progress.WithTimeout(ctx, limit)
		defer cancel()

		if deadline.IsZero() || time.Until(deadline) > limit {
			deadline = time.Now().Add(limit)
		}
	}

	f := &failoverCall{
		client:   c,
		pool:     c.pool,
		request:  r,
		deadline: deadline,
		endpointSelection: endpointSelection{
			target:       r.target,
			startedAt:    time.Now(),
			probeTimeout: c.pool.probeTimeout,
		},
	}
	if r.token != "" && r.target == anyEndpoint {
		f.target = anyNode
	}

	if !deadline.IsZero() {
		f.probeTimeout = min(f.probeTimeout, time.Until(deadline)/8)
	}

	return f.run(ctx, attempt)
}

// A failoverCall is one call of a client with several addresses.
type failoverCall struct {
	endpointSelection
	client   *Client
	pool     *endpointPool
	request  request
	deadline time.Time // when the call ends unless a response makes progress; zero if there is no limit

	hasFallbackResponse  bool
	missingDataNodeCount int   // number of nodes that responded but were missing data
	unknownOutcomeErr    error // from the first write whose outcome is unknown
	firstProblemErr      error
	firstOtherErr        error
}

func (f *failoverCall) run(ctx context.Context, attempt attemptFunc) error {
	for ctx.Err() == nil {
		ep, err := f.pool.pickEndpoint(ctx, &f.endpointSelection)
		if ep == nil {
			return f.finalErr(f.noEndpointErr(err))
		}

		unsent, err := f.tryWithWatchdog(ctx, ep, attempt)
		if err == nil {
			return nil
		}

		if ctx.Err() != nil || !f.recordFailure(ep, unsent, err) {
			return f.finalErr(err)
		}

		f.hasResponse = f.hasFallbackResponse || f.firstProblemErr != nil
	}

	return f.finalErr(fmt.Errorf("calling a node: %w", context.Cause(ctx)))
}

// noEndpointErr returns the most specific error once no address is left to try.
func (f *failoverCall) noEndpointErr(pickErr error) error {
	switch {
	case f.firstProblemErr != nil:
		return f.firstProblemErr
	case f.firstOtherErr != nil:
		return f.firstOtherErr
	case pickErr != nil:
		return pickErr
	}

	return ErrNoNode
}

// finalErr returns the call's error. After a write with an unknown outcome it never returns a
// refusal, which would say that nothing happened.
func (f *failoverCall) finalErr(err error) error {
	if p, ok := errors.AsType[*ProblemError](err); ok && p.Receipt != nil {
		return err
	}

	if f.hasFallbackResponse {
		return nil
	}

	if f.unknownOutcomeErr != nil {
		return f.unknownOutcomeErr
	}

	return err
}

// recordFailure records a failed attempt, and reports whether another address may get the request.
func (f *failoverCall) recordFailure(ep *endpoint, unsent bool, err error) bool {
	// The endpoint may just be slow, so it gets another turn once its probe returns.
	if errors.Is(err, errUnresponsive) {
		f.probeTimeout *= 2
		f.pool.reprobeAll()
	} else {
		f.triedEndpoints = append(f.triedEndpoints, ep)
	}

	problem, isProblem := errors.AsType[*ProblemError](err)
	switch {
	case errors.Is(err, errNotFresh):
		f.hasFallbackResponse = true
		f.preferNodes = true
		f.onlyFresh = true
		return true
	case errors.Is(err, errMissingData):
		if f.pool.isNode(ep) {
			f.missingDataNodeCount++
		}

		f.hasFallbackResponse = true
		f.preferNodes = true
		return f.missingDataNodeCount < 2 // If two nodes are missing the data, so is the province.
	case isProblem && !f.isEndpointSpecific(problem.Problem):
		return f.hasFallbackResponse
	case isProblem:
		unsent = problem.Status == http.StatusMisdirectedRequest || slices.Contains(noEffectCodes, problem.Code)
		if f.firstProblemErr == nil {
			f.firstProblemErr = err
		}

		if problem.Status != http.StatusMisdirectedRequest && problem.Code != "busy" {
			f.pool.demote(ep, healthStale, nil)
		}
	default:
		if f.firstOtherErr == nil {
			f.firstOtherErr = err
		}

		f.pool.demote(ep, healthDown, err)
	}

	if !unsent && f.request.retry != retryReadOnly && f.unknownOutcomeErr == nil {
		f.unknownOutcomeErr = err
	}

	return unsent || f.request.retry != retryIfUnsent
}

// isEndpointSpecific reports whether another address might not have this problem. A rate limit does
// not count, because the caller must obey it.
func (f *failoverCall) isEndpointSpecific(p api.Problem) bool {
	isServerFailure := p.Status >= http.StatusInternalServerError && p.Receipt == nil
	isAddressRejected := p.Status == http.StatusForbidden && f.target == anyEndpoint // rejected by api.allow
	return isServerFailure || p.Status == http.StatusMisdirectedRequest || isAddressRejected
}

// tryWithWatchdog runs one attempt, and aborts it if the endpoint hangs. unsent means that the
// attempt failed before there was a connection.
func (f *failoverCall) tryWithWatchdog(
	ctx context.Context,
	ep *endpoint,
	attempt attemptFunc,
) (unsent bool, err error) {
	ctx, watchdog := api.WatchRequest(ctx, f.client.timeLimit(f.request))
	defer watchdog.Stop()

	ctx, abort := context.WithCancelCause(ctx)
	var hasDialled, hasConnected atomic.Bool // a transport that reports neither proves nothing
	tracedCtx := httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) { hasDialled.Store(true) },
		GotConn: func(httptrace.GotConnInfo) { hasConnected.Store(true) },
	})
	isUnsent := func() bool { return hasDialled.Load() && !hasConnected.Load() }
	watchdogDoneCh := make(chan struct{})
	timer := time.AfterFunc(f.probeTimeout, func() {
		defer close(watchdogDoneCh)
		f.runWatchdog(ctx, ep, func(cause error) {
			// A transfer that saturates the network link delays the probes too, and would be no
			// faster to another address.
			mayAbort := !watchdog.IsInTransit() && (f.request.retry != retryIfUnsent || isUnsent())
			if mayAbort && f.pool.hasAlternative(&f.endpointSelection, ep) {
				abort(cause)
			}
		})
	})

	err = attempt(tracedCtx, ep)
	abort(nil)
	if !timer.Stop() {
		<-watchdogDoneCh
	}

	cause := context.Cause(ctx)
	wasAborted := err != nil && (errors.Is(cause, errUnresponsive) || errors.Is(cause, errSlow))
	if wasAborted && !errors.Is(err, errMissingData) {
		err = fmt.Errorf("calling %s: %w", ep.baseURL, cause)
	}

	return isUnsent(), err
}

// runWatchdog uses probes to tell a slow response from a dead endpoint, until ctx is done. This
// avoids sending a large file or a long poll twice.
func (f *failoverCall) runWatchdog(ctx context.Context, ep *endpoint, giveUp func(cause error)) {
	var halfTimeoutCh <-chan time.Time
	if remaining := time.Until(f.deadline); remaining > 0 {
		halfTimeoutCh = time.After((remaining + f.request.longPollWait) / 2)
	}

	for pause := f.probeTimeout; ; pause = min(2*pause, 8*f.probeTimeout) {
		if !f.pool.isResponsive(ctx, ep, f.probeTimeout) && ctx.Err() == nil {
			giveUp(errUnresponsive)
		}

		select {
		case <-time.After(pause):
		case <-halfTimeoutCh:
			giveUp(errSlow)
		case <-ctx.Done():
			return
		}
	}
}
