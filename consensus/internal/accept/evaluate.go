package accept

import (
	"context"
	"errors"
	"fmt"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// evaluator evaluates one trust list at a time, to leave the other cores free. It caches the
// findings, because several nodes forward the same list and commands are retried.
type evaluator struct {
	turn  chan struct{}                 // full while a list is evaluated
	known map[findingsKey]list.Findings // guarded by turn
	order []findingsKey                 // keys of known, oldest first
}

// A findingsKey identifies a list and the inputs of its evaluation.
type findingsKey struct{ list, grounds trust.Digest }

// maxEvaluated is the size of the cache. It exceeds the number of provinces.
const maxEvaluated = 64

// find returns the findings about a list under a national list.
func (e *evaluator) find(
	ctx context.Context,
	d *list.Document,
	entry *national.Province,
	n *national.Document,
) (list.Findings, error) {
	select {
	case e.turn <- struct{}{}:
		defer func() { <-e.turn }()
	case <-ctx.Done():
		return list.Findings{}, fmt.Errorf("%w: another trust list is being evaluated: %v", state.ErrBusy, ctx.Err())
	}

	this := findingsKey{d.Digest, list.InputDigest(entry, n.Roots)}
	if f, known := e.known[this]; known {
		f.ListKeysRevoked = d.CheckKeys(entry) != nil // copies of one list differ in their signatures
		return f, nil
	}

	f := list.ComputeFindings(d, entry, n.Roots)
	if len(e.order) == maxEvaluated {
		delete(e.known, e.order[0])
		e.order = e.order[1:]
	}

	e.known[this] = f
	e.order = append(e.order, this)
	return f, nil
}

// NewList computes everything that apply needs to know about a trust list. verified lists the
// indexes of stored leaves that verify under the list's new keys. A hostile list can take seconds
// here, but does not delay other writes. After state.ErrCounting, the same call continues the work.
func (a *Verifier) NewList(
	ctx context.Context,
	tx *state.ReadTx,
	p *registry.Province,
	doc *list.Document,
	verified []uint64,
) (*state.NewList, error) {
	findings, err := a.evaluator.find(ctx, doc, p.Entry, tx.View.National)
	if err != nil {
		return nil, err
	}

	n := &state.NewList{Facts: *state.FactsOf(doc, findings)}
	if p.List != nil {
		n.Before = p.List.Digest
		if n.Before == doc.Digest {
			return n, nil
		}

		if err := compare(tx, p, doc, n); err != nil {
			return nil, err
		}

		// Apply refuses such a list. Anybody can replay one, and counting under it would discard
		// the progress of the real successor.
		follows := n.Facts.Summary.CheckFollows(&p.List.Summary) == nil
		if !follows {
			return n, nil
		}
	}

	progress, _ := a.counting.LoadOrStore(p.Code, new(state.CountProgress))
	n.Counted, err = progress.(*state.CountProgress).Count(tx.Store(), p, &n.Facts, verified)
	if err != nil {
		return nil, fmt.Errorf("counting the log of %s under trust list %d: %w", p.Code, doc.Number, err)
	}

	if n.Counted == nil && p.Log.Size > 0 && !p.IsLocal { // counting them in apply would block all writes
		return nil, trust.Refuse(
			trust.TooCostly,
			"too many leaves of the log of %s would not count under its trust list %d",
			p.Code, doc.Number,
		)
	}

	return n, nil
}

// WhileCounting repeats a request that carries a trust list until the log is counted under that list
// or ctx is done. Each attempt has its own time limits and reads the newest state.
func WhileCounting(ctx context.Context, attempt func() (state.Reply, error)) error {
	for {
		_, err := attempt()
		if !errors.Is(err, state.ErrCounting) || ctx.Err() != nil {
			return err
		}
	}
}

// compare records in n what doc omits from the list in force, and from the last list that omitted
// nothing.
func compare(tx *state.ReadTx, p *registry.Province, doc *list.Document, n *state.NewList) error {
	held, err := list.Read(p.List.ReadRaw())
	if err != nil {
		if damage := p.List.CorruptionErr(); damage != nil {
			err = damage
		}

		return fmt.Errorf("reading the trust list of %s: %v", p.Code, err)
	}

	if refusal, shrunk := trust.AsRefusal(doc.CheckKeepsHistory(held)); shrunk {
		n.Forgets = refusal.Detail
	}

	kept := held
	if p.DroppedEntries != "" {
		raw, err := state.LastComplete(tx.Store(), p.Code)
		if err != nil {
			return err
		}

		if kept, err = list.Read(raw); err != nil {
			return fmt.Errorf("reading an earlier trust list of %s: %v", p.Code, err)
		}
	}

	if refusal, shrunk := trust.AsRefusal(doc.CheckKeepsHistory(kept)); shrunk {
		n.Shrunk = fmt.Sprintf("trust list %d against %d: %s", doc.Number, kept.Number, refusal.Detail)
		n.LastComplete = kept.Digest
		n.KeyDropped = doc.CheckKeepsSubjectKeys(&kept.List) != nil
	}

	return nil
}

// newFindings evaluates again the trust lists that the national list n affects or puts back in force.
func (a *Verifier) newFindings(
	ctx context.Context,
	tx *state.ReadTx,
	n *national.Document,
) (all []state.NewFindings, err error) {
	for _, code := range tx.View.ProvinceCodes() {
		held := tx.View.Provinces[code].List
		var doc *list.Document
		entry, listed := n.Province(code)
		switch {
		case !listed:
		case entry.InCompromisedEpoch():
			if doc, err = state.PinnedList(tx.Store(), entry); err != nil {
				return nil, err
			}
		case held != nil && held.InputDigest != list.InputDigest(entry, n.Roots):
			if doc, err = list.Read(held.ReadRaw()); err != nil {
				if damage := held.CorruptionErr(); damage != nil {
					err = damage
				}

				return nil, fmt.Errorf("reading the trust list of %s: %v", code, err)
			}
		}

		if doc == nil {
			continue
		}

		f, err := a.evaluator.find(ctx, doc, entry, n)
		if err != nil {
			return nil, err
		}

		if held != nil && held.Digest == doc.Digest { // the indexes of all lists would not fit into a command
			f = f.WithoutIndex()
		}

		all = append(all, state.NewFindings{Province: code, List: doc.Digest, Findings: f})
	}

	return all, nil
}
