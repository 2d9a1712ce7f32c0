package consensus

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/sm3"
	"github.com/hutong-project/hutong/trust/statuslog"
)

// flushWithin bounds how long a gathered entry may take before its callers learn that its outcome is unknown.
const flushWithin = 10 * time.Second

// numbers remembers what number an authority's next operator batch had last, as a first guess. A wrong one costs a
// refusal that names the right one.
type numbers struct {
	mu   sync.Mutex
	next map[string]uint64
}

// maxNumbers bounds the memory; more authorities than that only cost refusals.
const maxNumbers = 4096

func (n *numbers) guess(authority string) uint64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	return max(n.next[authority], 1)
}

func (n *numbers) note(authority string, next uint64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.next == nil || len(n.next) >= maxNumbers {
		n.next = map[string]uint64{}
	}
	n.next[authority] = next
}

// appendOperated signs and appends on the leader. What comes for one authority while a batch of it is under way goes
// into the next batch, under one signature and one number; each caller gets the receipt of the batch that holds its
// events. Refusals come back as replies, so that they travel to the node that asked.
func (r *Registry) appendOperated(ctx context.Context, q request) (state.Reply, error) {
	if r.cfg.OperatorKey == nil {
		return state.Refusal(trust.Refuse(trust.NotReady, "the leader has no operator key"))
	}
	d := r.Reading()
	doubt := r.clocks.Doubt(d.View)
	d.Close()
	if doubt != "" {
		return state.Refusal(trust.Refuse(trust.NotReady, "%s", doubt))
	}
	size := 0
	for i := range q.Events {
		size += 128 + len(q.Events[i].Reason) + len(q.Events[i].SourceCode)
	}
	g := &gathered{request: q, size: size}
	return r.gather(ctx, "operator "+q.Authority, 1, g, fitEvents, r.flushEvents)
}

func fitEvents(queue []*gathered) int {
	n, events, size := 0, 0, 0
	for n < len(queue) && events+len(queue[n].request.Events) <= statuslog.MaxEvents && size+queue[n].size <= maxGatheredBytes/2 {
		events, size = events+len(queue[n].request.Events), size+queue[n].size
		n++
	}
	return n
}

// A part is what goes into a batch under one idempotency key: the events of one request, and who asked for just that.
type part struct {
	state.Part
	events  []statuslog.Event
	waiting []*gathered
}

func (p *part) finish(reply state.Reply, err error) {
	for _, g := range p.waiting {
		g.finish(reply, err)
	}
}

// flushEvents appends the events of several callers as one batch. When that is refused each is tried alone: one bad
// event must not cost the others theirs.
func (r *Registry) flushEvents(all []*gathered) {
	authority := all[0].request.Authority
	parts := partsOf(all)
	number := r.numbers.guess(authority)
	for range maxAttempts {
		if parts = r.unanswered(authority, parts); len(parts) == 0 {
			return
		}
		reply, err := r.appendNumbered(authority, parts, number)
		switch {
		case err != nil:
			finishAll(parts, reply, err)
			return
		case reply.Outcome == state.NumberWrong:
			number = reply.Expected
			continue
		case reply.Outcome == state.Moved: // another leader's entry used one of the keys meanwhile
			continue
		case reply.Err() != nil && len(parts) > 1:
			for _, p := range parts {
				r.flushEvents(p.waiting)
			}
			return
		case len(reply.Receipts) != len(parts): // refused, or without saying why: nobody waits for ever
			reply.Receipts = nil
			finishAll(parts, reply, nil)
			return
		}
		r.numbers.note(authority, number+1)
		for i, p := range parts {
			p.finish(state.Reply{Index: reply.Index, Receipts: reply.Receipts[i : i+1]}, nil)
		}
		return
	}
	finishAll(parts, state.Reply{}, fmt.Errorf("%w: the number of %s moved %d times", ErrBusy, authority, maxAttempts))
}

func finishAll(parts []*part, reply state.Reply, err error) {
	for _, p := range parts {
		p.finish(reply, err)
	}
}

// partsOf makes one part of each request, and of requests with the same key and the same content together.
func partsOf(all []*gathered) []*part {
	var parts []*part
	byKey := map[string]*part{}
	for _, g := range all {
		p := &part{events: g.request.Events, waiting: []*gathered{g}}
		p.Key, p.Count = g.request.Key, uint32(len(p.events))
		if p.Key != "" {
			p.Content = contentOf(p.events)
			if same := byKey[p.Key]; same != nil {
				if same.Content == p.Content {
					same.waiting = append(same.waiting, g)
				} else {
					g.finish(keyReused())
				}
				continue
			}
			byKey[p.Key] = p
		}
		parts = append(parts, p)
	}
	return parts
}

// contentOf is the digest of what was asked for, before anything is filled in.
func contentOf(events []statuslog.Event) trust.Digest {
	b, err := wire.Marshal(events)
	if err != nil {
		panic("consensus: encoding events: " + err.Error()) // they are of fixed, plain types
	}
	return sm3.Sum(b)
}

func keyReused() (state.Reply, error) {
	return state.Refusal(trust.Refuse(trust.KeyReused, "the idempotency key was used for other events"))
}

// unanswered finishes what was written under the same key before and returns the rest. This node may lack what an
// earlier leader wrote last; applying looks again.
func (r *Registry) unanswered(authority string, parts []*part) []*part {
	d := r.Reading()
	defer d.Close()
	var rest []*part
	for _, p := range parts {
		before, err := r.answeredBefore(d, authority, p.Key)
		switch {
		case err != nil:
			p.finish(state.Reply{}, err)
		case before == nil:
			rest = append(rest, p)
		case before.Content != p.Content:
			p.finish(keyReused())
		default:
			receipt := before.Receipt
			receipt.Index = d.View.Applied
			p.finish(state.Reply{Index: receipt.Index, Receipts: []Receipt{receipt}}, nil)
		}
	}
	return rest
}

func (r *Registry) answeredBefore(d *Reading, authority, key string) (*state.PriorResult, error) {
	own := d.View.Provinces[r.cfg.Own]
	if key == "" || own == nil {
		return nil, nil
	}
	v, err := d.Database()
	if err != nil {
		return nil, err
	}
	return state.PriorResultOf(v, own.Code, own.Log.Generation, authority, key)
}

// appendNumbered signs the parts as the authority's batch with this number and appends it.
func (r *Registry) appendNumbered(authority string, parts []*part, number uint64) (state.Reply, error) {
	now := r.cfg.now()
	c := &state.AppendEvents{Now: now}
	batch := statuslog.Batch{Province: r.cfg.Own, Authority: authority, Number: number, Time: now, Operator: true}
	for _, p := range parts {
		c.Parts = append(c.Parts, p.Part)
		for _, e := range p.events {
			if e.Effective.IsZero() {
				e.Effective = now
			}
			batch.Events = append(batch.Events, e)
		}
	}
	var err error
	if c.Signed, err = batch.Sign(r.cfg.OperatorKey); err != nil {
		return state.Refusal(err)
	}
	s, err := statuslog.ReadBatch(c.Signed)
	if err != nil {
		return state.Refusal(err)
	}
	d := r.Reading()
	err = r.adopter.CheckBatch(d, s)
	d.Close()
	if err != nil {
		return state.Refusal(err)
	}
	return r.flushed(c)
}
