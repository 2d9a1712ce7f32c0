package adopt

import (
	"context"
	"fmt"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/compaction"
)

// PlanCompaction returns a statement that drops all eligible leaves from the published part of this province's log, or nil if there are
// none. It reads the whole log. retention is in seconds. Refusals: NotReady, and Malformed for a bad retention.
func (c *Client) PlanCompaction(retention uint64) (*compaction.Statement, error) {
	d := c.source.Reading()
	defer d.Close()
	_, p, err := d.View.Member(c.own)
	if err != nil {
		return nil, err
	}
	if p.Head == nil || p.List == nil || p.Head.Session != p.Entry.Session || p.Head.Log.Generation != p.Log.Generation {
		return nil, trust.Refuse(trust.NotReady, "%s has not signed a head of session %d and generation %d", p.Code, p.Entry.Session, p.Log.Generation)
	}
	s, err := compaction.Compact(state.StoredLog(d.Store(), p), &p.List.Evaluated().List, p.Head.Log, c.now(), retention)
	if err != nil {
		return nil, fmt.Errorf("planning a compaction: %w", err)
	}
	return s, nil
}

// Compact starts the next generation of this province's log from a signed statement, and returns a Raft index at which it is in force.
// Every node checks the statement and builds the generation in the background. A repeated call continues to wait. The same payload with
// other signatures replaces the stored envelope. Refusals: those of package compaction, ForeignProvince and NotReady.
func (c *Client) Compact(ctx context.Context, raw []byte) (index uint64, err error) {
	doc, err := compaction.Read(raw)
	if err != nil {
		return 0, err
	}
	if index, err = c.startGeneration(ctx, doc, Input{Kind: KindCompaction, Raws: [][]byte{raw}}); err != nil {
		return 0, fmt.Errorf("compacting the log of %s: %w", doc.Province, err)
	}
	return index, nil
}

func (a *Adopter) compactLog(ctx context.Context, raw []byte) (state.Reply, error) {
	doc, err := compaction.Read(raw)
	if err != nil {
		return state.Reply{}, err
	}
	return a.leader.Proposer.Write(ctx, func(d *state.Reading) (any, error) {
		entry, p, err := d.View.Member(doc.Province)
		if err != nil {
			return nil, err
		}
		if !p.Local {
			return nil, trust.Refuse(trust.ForeignProvince, "the log of %s is written by the cluster of %s, this is the one of %s", doc.Province, entry.Signer(), a.cfg.Own)
		}
		if err := doc.CheckSigned(entry); err != nil {
			return nil, err
		}
		if alreadyProposed(p, doc) {
			return nil, nil
		}
		return &state.Compact{Now: a.cfg.Now(), Basis: state.BasisOf(d.View), Raw: raw}, nil
	})
}

// alreadyProposed reports whether the generation is being built, or is in force with the same signatures.
func alreadyProposed(p *registry.Province, doc *compaction.Document) bool {
	return p.Compaction != nil && string(p.Compaction.Raw) == string(doc.Raw) ||
		p.Next != nil && p.Next.Statement == doc.Digest && p.Next.Refusal == nil && !p.Next.InForce
}

// startGeneration submits a statement and waits until its generation is in force or rejected.
func (c *Client) startGeneration(ctx context.Context, doc *compaction.Document, in Input) (index uint64, err error) {
	for {
		if _, err := c.awaitNext(ctx, doc, func(n *registry.NextGeneration) bool { return n != nil && n.InForce }); err != nil {
			return 0, err // the previous compaction must be swept first
		}
		reply, err := c.submit(ctx, in)
		if err == nil {
			err = c.source.WaitApplied(ctx, reply.Index)
		}
		if err != nil {
			return 0, err
		}
		now, err := c.awaitNext(ctx, doc, func(n *registry.NextGeneration) bool {
			return n != nil && n.Statement == doc.Digest && n.Refusal == nil
		})
		if err != nil {
			return 0, err
		}
		p := now.Provinces[doc.Province]
		switch {
		case p == nil:
			return 0, trust.Refuse(trust.UnknownProvince, "%s is no longer in the national list", doc.Province)
		case p.Compaction != nil && p.Compaction.Digest == doc.Digest:
			return now.Applied, nil
		case p.Next != nil && p.Next.Statement == doc.Digest && p.Next.Refusal != nil:
			return 0, p.Next.Refusal
		}
		// The log or the trust list changed during the build. Try again.
	}
}

// awaitNext waits until doc's generation is in force or waits returns false. It returns the last view.
func (c *Client) awaitNext(ctx context.Context, doc *compaction.Document, waits func(*registry.NextGeneration) bool) (*registry.View, error) {
	var last *registry.View
	err := c.source.Wait(ctx, func(v *registry.View) bool {
		last = v
		p := v.Provinces[doc.Province]
		return p == nil || p.Compaction != nil && p.Compaction.Digest == doc.Digest || !waits(p.Next)
	})
	if err != nil && ctx.Err() != nil {
		err = fmt.Errorf("%w: generation %d of the log of %s is still being built: %v", state.ErrBusy, doc.New.Generation, doc.Province, err)
	}
	return last, err
}

// AdoptCompaction follows another province into the next generation of its log. u contains the statement, a head of that or a later
// generation, and the pinned list unless it is stored. The stored and staged leaves must cover the compacted part; they are checked and
// rewritten. A cluster without any leaves skips this check. The head itself needs a later AdoptUpdate. The call is idempotent.
// Refusals: those of AdoptUpdate and of package compaction, and Incomplete if leaves of the old generation are missing.
func (c *Client) AdoptCompaction(ctx context.Context, u registry.Update) error {
	doc, err := compaction.Read(u.Compaction)
	if err == nil && doc.Province != u.Province {
		err = trust.Refuse(trust.ForeignProvince, "compaction of the log of %s, want of %s", doc.Province, u.Province)
	}
	if err == nil {
		_, err = c.startGeneration(ctx, doc, Input{Kind: KindForeignCompaction, Update: updateOf(u)})
	}
	if err != nil {
		return fmt.Errorf("following %s into another generation of its log: %w", u.Province, err)
	}
	return nil
}

func (a *Adopter) adoptCompaction(ctx context.Context, u *parsedUpdate) error {
	doc, err := compaction.Read(u.Compaction)
	if err != nil {
		return err
	}
	if doc.Province != u.Province {
		return trust.Refuse(trust.ForeignProvince, "compaction of the log of %s, want of %s", doc.Province, u.Province)
	}
	_, err = a.leader.Proposer.Write(ctx, func(d *state.Reading) (any, error) {
		p, pinned, err := a.verifyPinned(d, u)
		if err != nil {
			return nil, err
		}
		if err := doc.CheckSigned(p.Entry); err != nil {
			return nil, err
		}
		if alreadyProposed(p, doc) {
			return nil, nil
		}
		if n := p.Next; n != nil && n.Statement == doc.Digest && n.List == pinned.Digest && n.Refusal != nil && n.Refusal.Code == trust.WrongDrop {
			return nil, n.Refusal // the statement arrives with every head, and checking it costs each node a pass over the log
		}
		c := &state.Compact{Now: a.cfg.Now(), Basis: state.BasisOf(d.View), Raw: u.Compaction, Head: u.Head}
		if u.list != nil {
			c.List, c.Brought = state.CompressList(u.List), u.list.Summary()
		}
		return c, nil
	})
	return err
}
