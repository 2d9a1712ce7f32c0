package federation

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/hutong-project/hutong/federation/transport"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A candidate is a received head on its way to acceptance. Its attached data is untrusted.
type candidate struct {
	doc      *head.Document
	verified *head.Verified // the checks that doc has passed; nil: none
	source   peer.ID
	attached wire.Push
	// evidence is set if the head proves that its province equivocated or that this cluster lost
	// one of its own heads. The registry then receives the head alone.
	evidence bool

	done chan struct{} // closed once result is set
	result
}

// A result is the outcome for a candidate. If outcome is Refused, err wraps a *trust.Refusal.
type result struct {
	outcome wire.Outcome
	err     error
}

func (c *candidate) verify(entry *national.Province) (err error) {
	c.verified, err = c.doc.Verify(entry, c.verified)
	return err
}

// follow requires a successful verify.
func (c *candidate) follow(
	prev *head.Document,
	entry *national.Province,
	now trust.Time,
	policy national.Policy,
) (err error) {
	c.verified, err = c.verified.VerifyFollows(prev, entry, now, policy)
	return err
}

func (c *candidate) finish(r result) {
	c.result = r
	close(c.done)
}

// resultOf classifies the error of a check or of the registry.
func resultOf(err error) result {
	if err == nil {
		return result{outcome: wire.Accepted}
	}

	if _, refused := trust.AsRefusal(err); refused {
		return result{wire.Refused, err}
	}

	return result{wire.Retry, err}
}

// A receiver is the first step in accepting a head of another province, whether it arrives by push
// or by exchange. A head is small, but the trust list and leaves that it pins may be large. So the
// receiver first checks what needs only the head and the national list: the signature, and that the
// head succeeds the held one. It then queues the head for the fetcher, which downloads the rest and
// passes the complete update to the registry.
//
// Each province has its own queue, so that a slow one delays no other. Its heads are fetched one at
// a time, and intermediate ones may be skipped, because a head commits to the whole log. The checks
// here only avoid useless downloads: this node's view may lag, and the cluster's leader decides.
type receiver struct {
	registry Viewer
	net      *transport.Transport
	fetcher  *fetcher
	report   *reporter
	clock    func() time.Time
	log      *slog.Logger
	queues   table[queue]
}

// acceptTimeout is how long a receiver works on a pushed head before it responds with Retry. It is
// below the stream's timeout.
const acceptTimeout = 10 * time.Second

func (r *receiver) serveHead(ctx context.Context, from transport.Caller, m *wire.Push) (wire.Message, error) {
	res := r.receivePush(ctx, from, *m)
	reply := &wire.PushResponse{Outcome: res.outcome}
	if refusal, refused := trust.AsRefusal(res.err); refused {
		reply.Code = string(refusal.Code)
		reply.Detail = wire.Clip(refusal.Detail, wire.MaxDetail)
	} else if res.err != nil {
		reply.Detail = wire.Clip(res.err.Error(), wire.MaxDetail)
	}

	return reply, nil
}

// receivePush waits until a pushed head is accepted or refused. After acceptTimeout it returns
// Retry, and the work continues.
func (r *receiver) receivePush(ctx context.Context, from transport.Caller, m wire.Push) result {
	ctx, cancel := context.WithTimeout(ctx, acceptTimeout)
	defer cancel()

	doc, err := head.ReadCompact(m.Head)
	if err != nil {
		r.report.failed(from.Home, err)
		return resultOf(err)
	}

	// Only the signing cluster may push a head; others relay it by exchange. Otherwise a peer could
	// delay a province by pushing its heads and stalling the fetches.
	code := doc.Province
	if entry, _ := lookup(r.registry, code); entry != nil && !r.net.Admitted().IsPeerOf(from.ID, code) {
		err := trust.Refuse(trust.ForeignProvince, "head of %s pushed by a peer of %s", code, from.Home)
		r.report.failed(from.Home, err)
		return resultOf(err)
	}

	c := r.consider(ctx, &candidate{doc: doc, source: from.ID, attached: m})
	select {
	case <-c.done:
	case <-ctx.Done():
	}

	select { // a result takes precedence over the timeout
	case <-c.done:
		return c.result
	default:
		return result{wire.Retry, errors.New("still fetching the data that the head pins")}
	}
}

// consider runs the cheap checks on c and queues it if it is new. If the head names a newer
// national list, consider fetches that first. It returns the candidate whose result applies to c.
func (r *receiver) consider(ctx context.Context, c *candidate) (queued *candidate) {
	// the head may be valid under the current list, which then counts as stale
	if err := r.fetcher.reachNational(ctx, c); err != nil {
		r.log.Debug("walking the national chain", "named_by", c.doc.Province, "error", err)
	}

	c.done = make(chan struct{})
	if res, done := r.screen(c); done {
		r.report.received(c, res)
		c.finish(res)
		return c
	}

	start := func() bool { return r.net.Go(func() { r.drain(c) }) }
	r.queues.with(c.doc.Province, func(q *queue) { queued = q.offer(c, start) })
	return queued
}

// drain pulls c and then the following candidates of its queue.
func (r *receiver) drain(c *candidate) {
	for c != nil {
		res := r.pull(r.net.Context(), c)
		r.queues.with(c.doc.Province, func(q *queue) { c = q.advance(res) })
	}
}

// pull fetches the data that c pins and has the registry accept it. If the leaves do not extend the
// held log to c's root, the province may have signed two logs of which neither is a prefix of the
// other. Heads of different sizes cannot show that by themselves, so pull then searches for a leaf
// in which the logs differ, as a proof of equivocation.
func (r *receiver) pull(ctx context.Context, c *candidate) result {
	code := c.doc.Province
	res, done := r.screen(c) // the view may have changed since c was queued
	if !done {
		res = r.fetcher.fetch(ctx, c)
	}

	r.queues.with(code, func(q *queue) { q.backOff(res.err) })
	r.report.received(c, res)
	if res.err != nil {
		r.log.Info("head not accepted",
			"province", code, "epoch", c.doc.Epoch, "sequence", c.doc.Sequence, "peer", c.source, "error", res.err)
	}

	if rootDiffers(res.err) {
		err := r.fetcher.proveFork(ctx, c)
		if refusalCode(err) == trust.Equivocation {
			return resultOf(err)
		}

		r.log.Info("comparing the status logs of two heads", "province", code, "sequence", c.doc.Sequence, "error", err)
	}

	return res
}

// screen returns the final result for a head that is invalid or not new.
func (r *receiver) screen(c *candidate) (res result, done bool) {
	isNew, err := r.check(c)
	if err != nil {
		return resultOf(err), true
	}

	return result{outcome: wire.Have}, !isNew
}

// check verifies c's signature under the national list in force, and compares its epoch, sequence
// and times with the held head. An older head is no error, because relays deliver heads in any
// order. A head that contradicts the held one counts as new, so that the registry gets it and
// stores the pair as proof of equivocation.
func (r *receiver) check(c *candidate) (isNew bool, err error) {
	code := c.doc.Province
	entry, held := lookup(r.registry, code)
	if entry == nil {
		return false, trust.Refuse(trust.UnknownProvince, "%s is not in the national list", code)
	}

	var prev *head.Document
	if held != nil {
		prev = held.Head
	}

	if prev != nil && prev.Digest == c.doc.Digest {
		return false, nil
	}

	if err := c.verify(entry); err != nil {
		return false, err
	}

	if entry.InCompromisedEpoch() { // its other heads prove neither a contradiction nor a loss
		err := c.follow(nil, entry, trust.TimeOf(r.clock()), r.registry.View().National.Policy)
		return held == nil || !held.IsLocal, err
	}

	r.report.saw(c.doc)
	if held != nil && held.IsLocal {
		return r.checkLocal(c, prev)
	}

	if prev != nil && prev.Epoch == c.doc.Epoch && c.doc.Epoch == entry.Epoch {
		if why, yes := head.Contradicts(prev, c.doc); yes {
			if held.Equivocation != nil {
				return false, trust.Refuse(trust.Equivocation, "%s", why)
			}

			c.evidence = true // the second half of a proof
			return true, nil
		}

		if c.doc.Sequence < prev.Sequence {
			return false, nil
		}
	}

	policy := r.registry.View().National.List.Policy
	return true, c.follow(prev, entry, trust.TimeOf(r.clock()), policy)
}

// checkLocal checks a head of the own province. If the cluster lacks that head, it has lost state
// or its head key was stolen, and the leader's registry must be told.
func (r *receiver) checkLocal(c *candidate, prev *head.Document) (isNew bool, err error) {
	if !r.registry.Leading() {
		return false, nil // a follower's view may simply be behind
	}

	if prev != nil {
		if _, contradicts := head.Contradicts(prev, c.doc); !contradicts && older(c.doc, prev) {
			return false, nil
		}
	}

	if view := r.registry.View(); view.Recovery != nil {
		if entry, _ := lookup(r.registry, c.doc.Province); entry != nil { // recovery accepts it like a foreign head
			return true, c.follow(prev, entry, trust.TimeOf(r.clock()), view.National.List.Policy)
		}
	}

	r.log.Warn("a peer holds one of this cluster's heads that the cluster lacks", "province", c.doc.Province,
		"epoch", c.doc.Epoch, "sequence", c.doc.Sequence, "peer", c.source)
	c.evidence = true
	return true, nil
}

// older reports whether a precedes b by epoch and sequence.
func older(a, b *head.Document) bool {
	if a.Epoch != b.Epoch {
		return a.Epoch < b.Epoch
	}

	return a.Sequence < b.Sequence
}
