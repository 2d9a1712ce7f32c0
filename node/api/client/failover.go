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
)

// A target says which addresses may get a request.
type target int

const (
	anyNode   target = iota
	anywhere         // also mirrors; a token turns it into anyNode
	firstNode        // the request is about the node that gets it
)

// A repetition says when a request may go to a second address. The zero value is the strictest.
// TestEveryCallIsClassified pins each call.
type repetition int

const (
	ifUnsent   repetition = iota // only if the first provably did nothing
	idempotent                   // a write that counts once, by its key or its bytes
	harmless                     // a read
)

// keyed returns the repetition of a write whose idempotency key is optional.
func keyed(key string) repetition {
	if key == "" {
		return ifUnsent
	}

	return idempotent
}

var (
	// errLacking is returned by an attempt that has a response, but one that an address with better
	// data might improve.
	errLacking = errors.New("the address lacks data")
	// errNotFresh is errLacking for a response that decides the question, but from an address that
	// may have missed a change.
	errNotFresh = fmt.Errorf("%w: it is not fresh", errLacking)
	errSilent   = errors.New("no response, not even to a probe")
	errSlow     = errors.New("no response within half of the call's time")
)

// noEffect lists the problems with which an address says that it did nothing, and that another one
// may not have.
var noEffect = []string{
	"no-leader", "busy", "not-ready", "stopping", "audit-unavailable", "subject-key-missing", "home-unreachable",
	"counting",
}

// An attempt sends a request to one address and reads the whole response.
type attempt func(context.Context, *address) error

// do runs attempts until one succeeds or r may go nowhere else. It returns nil if an attempt
// returned errLacking and no later one did better.
func (c *Client) do(ctx context.Context, r request, try attempt) error {
	if r.token != "" && c.book.single() && c.book.first().untrusted { // New has set it, and no list changes it
		return ErrNoNode
	}

	if c.book.single() || (r.to == firstNode && r.token == "") {
		ctx, upload := c.watchUpload(ctx, r)
		defer upload.Stop()

		if err := try(ctx, c.book.first()); !errors.Is(err, errLacking) {
			return err
		}

		return nil
	}

	if limit := c.timeLimit(r); limit > 0 && !r.large() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, limit)
		defer cancel()
	}

	f := &failover{
		client:  c,
		book:    c.book,
		request: r,
		search:  search{to: r.to, start: time.Now(), probeTimeout: c.book.probeTimeout},
	}
	if r.token != "" && r.to == anywhere {
		f.to = anyNode
	}

	if end, ok := ctx.Deadline(); ok {
		f.probeTimeout = min(f.probeTimeout, time.Until(end)/8)
	}

	return f.run(ctx, try)
}

// A failover is one call of a client with several addresses.
type failover struct {
	search
	client  *Client
	book    *book
	request request

	lacking      bool  // the caller has a response to fall back on
	lackingNodes int   // that gave such a response
	doubt        error // of the first write whose outcome is unknown
	refusal      error // the first problem
	failure      error // the first other error
}

func (f *failover) run(ctx context.Context, try attempt) error {
	for ctx.Err() == nil {
		a, err := f.book.pick(ctx, &f.search)
		if a == nil {
			return f.result(f.whyNoAddress(err))
		}

		unsent, err := f.watched(ctx, a, try)
		if err == nil {
			return nil
		}

		if ctx.Err() != nil || !f.goesOn(a, unsent, err) {
			return f.result(err)
		}

		f.answered = f.lacking || f.refusal != nil
	}

	return f.result(fmt.Errorf("calling a node: %w", ctx.Err()))
}

// whyNoAddress returns the most specific error once no address is left to try.
func (f *failover) whyNoAddress(pickErr error) error {
	switch {
	case f.refusal != nil:
		return f.refusal
	case f.failure != nil:
		return f.failure
	case pickErr != nil:
		return pickErr
	}

	return ErrNoNode
}

// result returns the call's error. After a write with an unknown outcome it never returns a
// refusal, which would say that nothing happened.
func (f *failover) result(err error) error {
	if p, ok := errors.AsType[*ProblemError](err); ok && p.Receipt != nil {
		return err
	}

	if f.lacking {
		return nil
	}

	if f.doubt != nil {
		return f.doubt
	}

	return err
}

// goesOn records a failed attempt, and reports whether another address may get the request.
func (f *failover) goesOn(a *address, unsent bool, err error) bool {
	if errors.Is(err, errSilent) { // it may be only slow, and gets another turn once its probe returns
		f.probeTimeout *= 2
		f.book.doubtAll()
	} else {
		f.tried = append(f.tried, a)
	}

	p, refused := errors.AsType[*ProblemError](err)
	switch {
	case errors.Is(err, errNotFresh):
		f.lacking = true
		f.nodesNext = true
		f.onlyFresh = true
		return true
	case errors.Is(err, errLacking):
		if f.book.isNode(a) {
			f.lackingNodes++
		}

		f.lacking = true
		f.nodesNext = true
		return f.lackingNodes < 2 // if two nodes lack it, the province does
	case refused && !f.concernsAddress(p.Problem):
		return f.lacking
	case refused:
		unsent = p.Status == http.StatusMisdirectedRequest || slices.Contains(noEffect, p.Code)
		if f.refusal == nil {
			f.refusal = err
		}

		if p.Status != http.StatusMisdirectedRequest && p.Code != "busy" && p.Code != "counting" {
			f.book.demote(a, stale, nil)
		}
	default:
		if f.failure == nil {
			f.failure = err
		}

		f.book.demote(a, down, err)
	}

	if !unsent && f.request.again != harmless && f.doubt == nil {
		f.doubt = err
	}

	return unsent || f.request.again != ifUnsent
}

// concernsAddress reports whether another address might not have this problem. A rate limit is the
// caller's to obey.
func (f *failover) concernsAddress(p api.Problem) bool {
	return (p.Status >= http.StatusInternalServerError && p.Receipt == nil) ||
		p.Status == http.StatusMisdirectedRequest ||
		(p.Status == http.StatusForbidden && f.to == anywhere) // api.allow
}

// watched runs one attempt, and ends it if the address hangs. unsent means that it failed before
// there was a connection.
func (f *failover) watched(ctx context.Context, a *address, try attempt) (unsent bool, err error) {
	ctx, upload := f.client.watchUpload(ctx, f.request)
	defer upload.Stop()

	ctx, abandon := context.WithCancelCause(ctx)
	var dialled, connected atomic.Bool // a transport that reports neither proves nothing
	traced := httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) { dialled.Store(true) },
		GotConn: func(httptrace.GotConnInfo) { connected.Store(true) },
	})
	isUnsent := func() bool { return dialled.Load() && !connected.Load() }
	watching := make(chan struct{})
	timer := time.AfterFunc(f.probeTimeout, func() {
		defer close(watching)
		f.watch(ctx, a, func(cause error) {
			// An upload that fills the line delays the probes too, and would be no faster to
			// another address.
			if !upload.IsInTransit() && (f.request.again != ifUnsent || isUnsent()) && f.book.hasOther(&f.search, a) {
				abandon(cause)
			}
		})
	})

	err = try(traced, a)
	abandon(nil)
	if !timer.Stop() {
		<-watching
	}

	cause := context.Cause(ctx)
	if err != nil && (errors.Is(cause, errSilent) || errors.Is(cause, errSlow)) && !errors.Is(err, errLacking) {
		err = fmt.Errorf("calling %s: %w", a.base, cause)
	}

	return isUnsent(), err
}

// watch tells a slow response from a dead address by probes, until ctx ends. So a large file or a
// long poll is not sent twice.
func (f *failover) watch(ctx context.Context, a *address, giveUp func(cause error)) {
	var halfTime <-chan time.Time
	if end, ok := ctx.Deadline(); ok {
		halfTime = time.After((time.Until(end) + f.request.wait) / 2)
	}

	for pause := f.probeTimeout; ; pause = min(2*pause, 8*f.probeTimeout) {
		if !f.book.responds(ctx, a, f.probeTimeout) && ctx.Err() == nil {
			giveUp(errSilent)
		}

		select {
		case <-time.After(pause):
		case <-halfTime:
			giveUp(errSlow)
		case <-ctx.Done():
			return
		}
	}
}
