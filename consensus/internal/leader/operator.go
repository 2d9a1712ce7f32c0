package leader

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/hutong-project/hutong/consensus/internal/backlog"
	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// maxNumbers bounds the cache of batch numbers.
const maxNumbers = 4096

// An Operator signs status events with the operator key for authorities that cannot sign. It is
// safe for concurrent use.
type Operator struct {
	cfg      replica.Config
	proposer *Proposer
	backlog  *backlog.Limiter

	mu   sync.Mutex
	last map[string]uint64 // last batch number by authority; a miss costs one refusal, which names the right number
}

// newOperator returns an Operator that waits for g and proposes its batches through p.
func newOperator(cfg replica.Config, p *Proposer, g *backlog.Limiter) *Operator {
	return &Operator{cfg: cfg, proposer: p, backlog: g, last: map[string]uint64{}}
}

func (o *Operator) nextNumber(authority string) uint64 {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.last[authority] + 1
}

func (o *Operator) usedNumber(authority string, number uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()

	if len(o.last) >= maxNumbers {
		clear(o.last)
	}

	o.last[authority] = number
}

// Events asks the leader to sign events with the operator key.
type Events struct {
	_         struct{} `cbor:",toarray"`
	Authority string
	Key       string // optional idempotency key
	Events    []statuslog.Event
	Number    uint64 // if not 0, the events get a batch of their own with this number, or are refused
}

// Append signs and appends events under an optional idempotency key. Concurrent calls for one
// authority share a batch with one number and one signature. Refusals are returned in the reply.
func (o *Operator) Append(ctx context.Context, q Events) (state.Reply, error) {
	authority := q.Authority
	key := q.Key
	events := q.Events
	if len(events) == 0 {
		return state.Refusal(trust.Refuse(trust.Malformed, "no events"))
	}

	if o.cfg.OperatorKey == nil {
		return state.Refusal(trust.Refuse(trust.NotReady, "the leader has no operator key"))
	}

	if doubt := o.proposer.clocks.Doubt(o.proposer.core.Source().View()); doubt != "" {
		return state.Refusal(trust.Refuse(trust.NotReady, "%s", doubt))
	}

	w := &write{events: events, key: key, items: len(events)}
	for _, e := range events {
		w.size += 128 + len(e.Reason) + len(e.SourceStatusCode)
	}

	l := mergeGroup{
		name:     "operator " + authority,
		width:    1,
		maxItems: statuslog.MaxEvents,
		maxBytes: maxMergedBytes / 2,
		flush:    func(all []*write) { o.flush(authority, partsOf(all)) },
	}
	if q.Number != 0 {
		l.name = fmt.Sprint(l.name, " ", q.Number)
		l.flush = func(all []*write) { o.flushAs(authority, partsOf(all), q.Number) }
	}

	return o.backlog.Do(ctx, backlog.NewUnsignedWrite(authority, events), func(ctx context.Context) (state.Reply, error) {
		return o.proposer.queue.do(ctx, l, w)
	})
}

// A part is the share of a batch under one idempotency key. All its writes have the same events.
type part struct {
	state.Part
	writes []*write
}

var keyReused = state.Reply{
	Outcome: state.Refused,
	Code:    trust.KeyReused,
	Detail:  "the idempotency key was used for other events",
}

// partsOf returns one part for each write. Writes with the same key share a part, or are rejected
// if their events differ.
func partsOf(all []*write) (parts []*part) {
	byKey := map[string]*part{}
	for _, w := range all {
		p := &part{state.Part{Key: w.key, Count: uint32(len(w.events))}, []*write{w}}
		if w.key != "" {
			p.Content = contentOf(w.events)
		}

		switch same := byKey[w.key]; {
		case w.key == "" || same == nil:
			byKey[w.key] = p
			parts = append(parts, p)
		case same.Content == p.Content:
			same.writes = append(same.writes, w)
		default:
			finish(p.writes, keyReused, nil)
		}
	}

	return parts
}

// contentOf returns the digest of the events as requested, before defaults are filled in.
func contentOf(events []statuslog.Event) trust.Digest {
	b, err := transport.Marshal(events)
	if err != nil {
		panic("leader: encoding events: " + err.Error()) // their types are fixed and plain
	}

	return sm3.Sum(b)
}

// flush appends the parts as one batch. If the batch is rejected, it tries each part alone, so that
// a bad event affects only its sender.
func (o *Operator) flush(authority string, parts []*part) {
	number := o.nextNumber(authority)
	for range maxAttempts {
		parts = slices.DeleteFunc(parts, func(p *part) bool { return o.finishRepeated(authority, p) })
		if len(parts) == 0 {
			return
		}

		reply, err := o.appendNumbered(authority, parts, number)
		switch {
		case err != nil:
			failParts(parts, reply, err)
		case reply.Outcome == state.NumberWrong:
			number = reply.Expected
			continue
		case reply.Outcome == state.Stale: // an entry of an earlier leader used one of the keys
			continue
		case reply.Err() != nil && len(parts) > 1:
			for _, p := range parts {
				o.flush(authority, []*part{p})
			}
		case len(reply.Receipts) != len(parts):
			failParts(parts, reply, nil)
		default:
			o.usedNumber(authority, number)
			for i, p := range parts {
				finish(p.writes, receiptOf(reply, i), nil)
			}
		}

		return
	}

	failParts(
		parts,
		state.Reply{},
		fmt.Errorf("%w: the number of %s changed %d times", state.ErrBusy, authority, maxAttempts),
	)
}

// flushAs tries each part alone as the batch with a number, so at most one succeeds.
func (o *Operator) flushAs(authority string, parts []*part, number uint64) {
	for _, p := range parts {
		reply, err := o.appendNumbered(authority, []*part{p}, number)
		if err != nil || len(reply.Receipts) != 1 {
			failParts([]*part{p}, reply, err)
			continue
		}

		o.usedNumber(authority, number)
		finish(p.writes, receiptOf(reply, 0), nil)
	}
}

func failParts(parts []*part, reply state.Reply, err error) {
	reply.Receipts = nil
	for _, p := range parts {
		finish(p.writes, reply, err)
	}
}

// finishRepeated finishes p and returns true if its key was used before. This node may lack the
// last entries of an earlier leader, so the state machine checks the key again.
func (o *Operator) finishRepeated(authority string, p *part) bool {
	if p.Key == "" {
		return false
	}

	tx := o.proposer.core.Source().ReadTx()
	defer tx.Close()

	var prior *state.PriorResult
	v, err := tx.Database()
	if own := tx.View.Provinces[o.cfg.Own]; err == nil && own != nil {
		prior, err = state.PriorResultOf(v, own, authority, p.Key)
	}

	switch {
	case err != nil:
		finish(p.writes, state.Reply{}, err)
	case prior == nil:
		return false
	case prior.Content != p.Content:
		finish(p.writes, keyReused, nil)
	default:
		prior.Receipt.Index = tx.View.AppliedIndex
		finish(p.writes, state.Reply{Index: tx.View.AppliedIndex, Receipts: []state.Receipt{prior.Receipt}}, nil)
	}

	return true
}

// appendNumbered signs the parts as the authority's batch with the given number and proposes it.
func (o *Operator) appendNumbered(authority string, parts []*part, number uint64) (_ state.Reply, err error) {
	c := &state.AppendEvents{Now: o.cfg.Now()}
	batch := statuslog.Batch{Province: o.cfg.Own, Authority: authority, Number: number, Time: c.Now, Operator: true}
	for _, p := range parts {
		c.Parts = append(c.Parts, p.Part)
		for _, e := range p.writes[0].events {
			e.Effective = cmp.Or(e.Effective, c.Now)
			batch.Events = append(batch.Events, e)
		}
	}

	if c.Signed, err = batch.Sign(o.cfg.OperatorKey); errors.Is(err, sm2sig.ErrUnavailable) {
		// not a refusal, or flush would try each part
		return state.Reply{}, fmt.Errorf("%w: %v", state.ErrBusy, sm2sig.ErrUnavailable)
	} else if err != nil {
		return state.Refusal(err)
	}

	s, err := statuslog.ReadBatch(c.Signed)
	if err != nil {
		return state.Refusal(err)
	}

	if _, err := VerifyBatch(o.proposer.core.Source().View(), s, o.cfg.Now()); err != nil {
		return state.Refusal(err)
	}

	return o.proposer.proposeMerged(c)
}
