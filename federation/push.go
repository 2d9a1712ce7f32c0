package federation

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/federation/transport"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
)

// A pusher sends the newest own head to the other provinces. Each target has its own goroutine, so
// a slow province delays no other.
type pusher struct {
	registry Registry
	net      *transport.Transport
	report   *reporter
	log      *slog.Logger

	mu        sync.Mutex
	targets   map[trust.Province]*target
	confirmed *head.Document // the highest own head that another province holds; may be nil
	prepared  preparedPush   // the last one
	changed   chan struct{}  // closed and replaced when confirmed changes
}

// A target is a province that receives heads. pusher.mu guards it.
type target struct {
	code          trust.Province
	waiting       *head.Document // the newest head that has not been sent, or nil
	offered       trust.Digest   // the last head that was queued
	has           estimate
	confirmations []confirmation // in ascending order of size
	owing         time.Time      // since when it has neither confirmed nor worked on a queued head; zero: it owes none
	running       bool

	reported    wire.ProvinceSummary // the own head in its last summary; zero if that had none
	refusedIn   uint64               // epoch of the last head that it refused; 0 once it confirms one
	unreachable bool                 // the last push got no response, and no exchange has followed
}

// An estimate is the log and the trust list that a target probably holds.
type estimate struct {
	size uint64
	list trust.Digest
}

func newPusher(r Registry, net *transport.Transport, report *reporter, log *slog.Logger) *pusher {
	return &pusher{
		registry: r,
		net:      net,
		report:   report,
		log:      log,
		targets:  make(map[trust.Province]*target),
		changed:  make(chan struct{}),
	}
}

// target returns the state for a province. The caller holds mu.
func (p *pusher) target(code trust.Province) *target {
	if p.targets[code] == nil {
		p.targets[code] = &target{code: code}
	}

	return p.targets[code]
}

// pushNew queues the own head for every target that has not been offered it.
func (p *pusher) pushNew(view *registry.View) {
	own := view.Provinces[view.LocalProvince]
	if own == nil || own.Head == nil {
		return
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	for _, to := range p.net.Admitted().Targets {
		if t := p.target(to); t.offered != own.Head.Digest {
			t.offered = own.Head.Digest
			t.waiting = own.Head
			if t.owing.IsZero() {
				t.owing = time.Now()
			}

			t.running = t.running || p.net.Go(func() { p.run(t) })
		}
	}
}

// forgetOffers makes pushNew queue the head again. A re-elected leader does not know what other
// leaders pushed in between.
func (p *pusher) forgetOffers() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, t := range p.targets {
		t.offered = trust.Digest{}
		t.owing = time.Time{}
		t.refusedIn = 0
	}
}

// The push of one head is retried pushRetries times, after pauses that double. After the last
// attempt, the periodic exchange delivers the head.
const (
	pushRetries  = 3
	pushRetry    = time.Second
	pushRetryMax = 4 * time.Second
)

// run pushes until no head waits for the target. It does not retry a head that a newer one has
// replaced.
func (p *pusher) run(t *target) {
	attempt := 0
	pauses := delay.Backoff(pushRetry, pushRetryMax)
	for doc := p.next(t); doc != nil; doc = p.next(t) {
		retry := p.registry.Leading() && p.push(t, doc)
		if retry && attempt < pushRetries && p.putBack(t, doc) {
			// after Close the remaining attempts fail immediately
			_ = delay.Sleep(p.net.Context(), pauses.NextBackOff())
			attempt++
		} else {
			attempt = 0
			pauses.Reset()
		}
	}
}

// next takes the waiting head. If there is none, it marks the target as idle and returns nil.
func (p *pusher) next(t *target) *head.Document {
	p.mu.Lock()
	defer p.mu.Unlock()

	doc := t.waiting
	t.waiting = nil
	t.running = doc != nil
	return doc
}

// putBack queues doc again unless a newer head is waiting.
func (p *pusher) putBack(t *target, doc *head.Document) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	if t.waiting != nil {
		return false
	}

	t.waiting = doc
	return true
}

// hedge is how long a push waits for a silent peer before it also tries the province's next peer.
const hedge = 3 * time.Second

// push tries the target's peers in turn until one accepts or refuses doc. It reports whether a
// retry may help.
func (p *pusher) push(t *target, doc *head.Document) (retry bool) {
	send := func(ctx context.Context, id peer.ID) attempt {
		a := attempt{id: id, start: time.Now()}
		a.err = p.net.Request(ctx, id, wire.HeadProtocol, p.message(t, doc), &a.reply)
		return a
	}

	ids := p.net.PeersOf(t.code)
	return len(ids) > 0 &&
		!inTurn(p.net.Context(), ids, hedge, send, func(a attempt) bool { return p.record(t, doc, a) })
}

// inTurn calls try for one peer after another, and reports whether a result was final. It starts
// the next call after a result that is not final, or after hedge without a result. A final result
// cancels the other calls.
func inTurn[R any](
	ctx context.Context,
	ids []peer.ID,
	hedge time.Duration,
	try func(context.Context, peer.ID) R,
	final func(R) bool,
) bool {
	var group sync.WaitGroup
	defer group.Wait()

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	ended := make(chan R, len(ids))
	for tried, pending := 0, 0; tried < len(ids) || pending > 0; {
		var tryNext <-chan time.Time
		if tried < len(ids) {
			id := ids[tried]
			group.Go(func() { ended <- try(ctx, id) })
			tried = tried + 1
			pending = pending + 1
			tryNext = time.After(hedge)
		}

		select {
		case result := <-ended:
			pending--
			if final(result) {
				return true
			}
		case <-tryNext:
		}
	}

	return false
}

// An attempt is the result of one push to one peer.
type attempt struct {
	id    peer.ID
	start time.Time
	reply wire.PushResponse
	err   error
}

// record records an attempt and reports whether its result is final.
func (p *pusher) record(t *target, doc *head.Document, a attempt) (final bool) {
	p.noteResponse(t, doc.Epoch, a)
	if a.err != nil {
		p.report.pushed(t.code, "unanswered", a.err.Error())
		p.log.Debug("pushing a head", "province", t.code, "peer", a.id, "error", a.err)
		return false
	}

	detail := a.reply.Detail
	if a.reply.Code != "" {
		detail = a.reply.Code + ": " + detail
	}

	p.report.pushed(t.code, a.reply.Outcome.String(), detail)
	switch a.reply.Outcome {
	case wire.Accepted, wire.Have:
		p.confirm(t, doc)
	case wire.Retry:
		if time.Since(a.start) > acceptTimeout*9/10 { // the clocks run at slightly different rates
			p.stillWorking(t)
		}
	case wire.Refused:
		p.log.Warn("a province refused a head", "province", t.code, "peer", a.id,
			"sequence", doc.Sequence, "code", a.reply.Code, "detail", a.reply.Detail)
	}

	return a.reply.Outcome != wire.Retry
}

// maxPushedList bounds an attached trust list. A new leader attaches it for every target, although
// most have it.
const maxPushedList = 64 << 10

// message returns the push for doc. It attaches the trust list and the leaves that the target
// probably lacks, if they fit. A wrong estimate costs only a round trip.
func (p *pusher) message(t *target, doc *head.Document) *wire.Push {
	p.mu.Lock()
	has := t.has
	last := p.prepared
	if last.doc != doc || last.has != has {
		last = preparedPush{doc, has, sync.OnceValue(func() *wire.Push { return p.prepare(doc, has) })}
		p.prepared = last
	}

	p.mu.Unlock()
	return last.message()
}

// A preparedPush is shared by the targets with the same estimate, which usually are all. Its
// message must not be changed.
type preparedPush struct {
	doc     *head.Document
	has     estimate
	message func() *wire.Push
}

func (p *pusher) prepare(doc *head.Document, has estimate) *wire.Push {
	m := &wire.Push{Head: doc.MarshalCompact()}
	if has.list != doc.TrustList.Digest {
		raw, err := p.registry.ListEnvelope(doc.Province, doc.TrustList.Digest)
		if err != nil || len(raw) > maxPushedList {
			return m
		}

		m.List = raw
	}

	missing := doc.Log.Size - min(has.size, doc.Log.Size)
	if missing == 0 || missing > wire.MaxElements {
		return m
	}

	left := wire.MaxAttached - len(m.List)
	leaves, err := p.registry.Leaves(doc.Province, has.size, doc.Log.Size, left)
	if err == nil && uint64(len(leaves)) == missing && sizeOf(leaves) <= left {
		m.From = has.size
		m.Leaves = leaves
	}

	return m
}

// observe updates the estimate for our head from a target's summary.
func (p *pusher) observe(code trust.Province, ours *head.Document, theirs wire.ProvinceSummary) {
	defer p.registry.NotifyPeerProgress() // without the lock

	p.mu.Lock()
	defer p.mu.Unlock()

	t := p.target(code)
	has := estimate{theirs.Size, t.has.list}
	if theirs.Digest == ours.Digest {
		has.list = ours.TrustList.Digest
		t.confirm(ours)
	}

	t.has = has
}

// confirm records that the target holds doc or a later head.
func (p *pusher) confirm(t *target, doc *head.Document) {
	defer p.registry.NotifyPeerProgress() // without the lock

	p.mu.Lock()
	defer p.mu.Unlock()

	t.has = estimate{doc.Log.Size, doc.TrustList.Digest}
	t.confirm(doc)
	if p.confirmed == nil || older(p.confirmed, doc) {
		p.confirmed = doc
		close(p.changed)
		p.changed = make(chan struct{})
	}
}

func (p *pusher) lastConfirmed() (doc *head.Document, changed <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.confirmed, p.changed
}

// AwaitPublished waits until another province confirms an own head that pins at least size leaves.
// Those leaves then survive the loss of this cluster. Only the leader receives confirmations. The
// error wraps that of ctx or is transport.ErrClosed.
func (n *Node) AwaitPublished(ctx context.Context, size uint64) error {
	for {
		doc, changed := n.pusher.lastConfirmed()
		entry, _ := lookup(n.cfg.Registry, n.cfg.Own)

		// a new epoch may have truncated what an earlier head pinned
		current := doc != nil && entry != nil && doc.Epoch == entry.Epoch
		if current && doc.Log.Size >= size {
			return nil
		}

		select {
		case <-changed:
		case <-ctx.Done():
			return fmt.Errorf("waiting until another province holds %d leaves of %s: %w", size, n.cfg.Own, ctx.Err())
		case <-n.net.Context().Done():
			return transport.ErrClosed
		}
	}
}
