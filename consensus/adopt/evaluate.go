package adopt

import (
	"context"
	"fmt"

	"github.com/hutong-project/hutong/consensus/reading"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/list"
	"github.com/hutong-project/hutong/trust/national"
	"github.com/hutong-project/hutong/trust/registry"
)

// evaluating has one trust list evaluated at a time, so that the other cores serve everybody else, and remembers what was found
// out: several nodes hand the same list to the leader, and a command that the state overtook comes again.
type evaluating struct {
	turn  chan struct{}               // holds one token while a list is evaluated
	known map[evaluated]list.Findings // owned by who has the turn
	order []evaluated                 // of known, the oldest first
}

// An evaluated is a list, and what the findings about it rest on.
type evaluated struct{ list, grounds trust.Digest }

// maxEvaluated is how many findings are remembered: more than one for each province.
const maxEvaluated = 64

// find returns the findings about a list under a national list.
func (e *evaluating) find(ctx context.Context, d *list.Document, entry *national.Province, n *national.Document) (list.Findings, error) {
	select {
	case e.turn <- struct{}{}:
		defer func() { <-e.turn }()
	case <-ctx.Done():
		return list.Findings{}, fmt.Errorf("%w: another trust list is being evaluated: %v", state.ErrBusy, ctx.Err())
	}
	this := evaluated{d.Digest, list.Grounds(entry, n.Roots)}
	if f, known := e.known[this]; known {
		f.ListKeysRevoked = d.CheckKeys(entry) != nil // copies of one list differ in their signatures
		return f, nil
	}
	f := list.Find(d, entry, n.Roots)
	if len(e.order) == maxEvaluated {
		delete(e.known, e.order[0])
		e.order = e.order[1:]
	}
	e.known[this], e.order = f, append(e.order, this)
	return f, nil
}

// NewList finds out what is to be known about a list before it is adopted. verified are the indexes of leaves of the log whose signatures verify
// under keys that are new in it. That takes up to some seconds for a list that a hostile province made, and holds up nobody else: nothing of
// it is left for applying.
func (a *Adopter) NewList(ctx context.Context, d *reading.Reading, p *registry.Province, doc *list.Document, verified []uint64) (*state.NewList, error) {
	findings, err := a.evaluating.find(ctx, doc, p.Entry, d.View.National)
	if err != nil {
		return nil, err
	}
	n := &state.NewList{Facts: *state.FactsOf(doc, findings)}
	if p.List != nil {
		n.Before = p.List.Digest
		if n.Before == doc.Digest {
			return n, nil
		}
		if err := compare(d, p, doc, n); err != nil {
			return nil, err
		}
	}
	if n.Counted, err = state.Count(d.Store(), p, &n.Facts, verified); err != nil {
		return nil, fmt.Errorf("counting the log of %s under trust list %d: %w", p.Code, doc.Number, err)
	}
	if n.Counted == nil && p.Log.Size > 0 && !p.Local { // every write would wait while applying counts them
		return nil, trust.Refuse(trust.TooCostly, "too many leaves of the log of %s would not count under its trust list %d", p.Code, doc.Number)
	}
	return n, nil
}

// compare notes what a list forgot of the one in force, and of the last one that forgot nothing.
func compare(d *reading.Reading, p *registry.Province, doc *list.Document, n *state.NewList) error {
	held := p.List.Evaluated().Document
	if refusal, shrunk := trust.AsRefusal(doc.CheckKeeps(held)); shrunk {
		n.Forgets = refusal.Detail
	}
	kept := held
	if p.Shrunk != "" {
		raw, err := state.Keeper(d.Store(), p.Code)
		if err != nil {
			return err
		}
		if kept, err = list.Read(raw); err != nil {
			return fmt.Errorf("reading an earlier trust list of %s: %v", p.Code, err)
		}
	}
	if refusal, shrunk := trust.AsRefusal(doc.CheckKeeps(kept)); shrunk {
		n.Shrunk, n.Keeper = fmt.Sprintf("trust list %d against %d: %s", doc.Number, kept.Number, refusal.Detail), kept.Digest
	}
	return nil
}

// newFindings finds out anew about the trust lists in force for which a national list changes what is known.
func (a *Adopter) newFindings(ctx context.Context, v *registry.View, n *national.Document) (all []state.NewFindings, err error) {
	for _, code := range v.Codes() {
		held := v.Provinces[code].List
		entry, listed := n.Province(code)
		if held == nil || !listed || held.Grounds == list.Grounds(entry, n.Roots) {
			continue
		}
		f, err := a.evaluating.find(ctx, held.Evaluated().Document, entry, n)
		if err != nil {
			return nil, err
		}
		all = append(all, state.NewFindings{Province: code, List: held.Digest, Findings: f})
	}
	return all, nil
}
