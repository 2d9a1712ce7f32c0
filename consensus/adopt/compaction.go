package adopt

import (
	"context"
	"fmt"

	"github.com/hutong-project/hutong/consensus/reading"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/compaction"
	"github.com/hutong-project/hutong/trust/registry"
)

// PlanCompaction returns the statement that drops from the own log, as far as the last head pins it, all that may go.
// retention is in seconds. Nil: nothing may. It reads the whole log. Refusals: NotReady, and Malformed for the retention.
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

// Compact starts the next generation of the own log as a signed statement says, and returns the index of a Raft entry with which
// it is in force. Every node of the cluster checks the statement against the log and makes the generation, beside all
// else that the cluster does. It may be repeated, also to wait on; the same payload with other signatures replaces the one held.
// Refusals are those of package compaction, ForeignProvince and NotReady.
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
	return a.cfg.Write(ctx, func(d *reading.Reading) (any, error) {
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
		if held(p, doc) {
			return nil, nil
		}
		return &state.Compact{Now: a.cfg.Now(), Basis: state.BasisOf(d.View), Raw: raw}, nil
	})
}

// held reports whether there is nothing to propose: the generation is in force, under the same signatures, or being made.
func held(p *registry.Province, doc *compaction.Document) bool {
	return p.Compaction != nil && string(p.Compaction.Raw) == string(doc.Raw) ||
		p.Next != nil && p.Next.Statement == doc.Digest && p.Next.Refusal == nil && !p.Next.InForce
}

// startGeneration has the leader propose a statement and waits until the log is in the generation that it starts, or the statement is refused.
func (c *Client) startGeneration(ctx context.Context, doc *compaction.Document, in Input) (index uint64, err error) {
	for {
		if _, err := c.awaitNext(ctx, doc, func(n *registry.NextGeneration) bool { return n != nil && n.InForce }); err != nil {
			return 0, err // what the one before dropped is removed first
		}
		reply, err := c.hand(ctx, in)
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
		// The log, or what may go from it, changed under those who made the generation.
	}
}

// awaitNext waits for as long as the province's log is in another generation than doc starts, and on the way to one of which
// waits says so. It returns the view that ended it.
func (c *Client) awaitNext(ctx context.Context, doc *compaction.Document, waits func(*registry.NextGeneration) bool) (*registry.View, error) {
	var last *registry.View
	err := c.source.Wait(ctx, func(v *registry.View) bool {
		last = v
		p := v.Provinces[doc.Province]
		return p == nil || p.Compaction != nil && p.Compaction.Digest == doc.Digest || !waits(p.Next)
	})
	if err != nil && ctx.Err() != nil {
		err = fmt.Errorf("%w: generation %d of the log of %s is still being made: %v", state.ErrBusy, doc.New.Generation, doc.Province, err)
	}
	return last, err
}

// AdoptCompaction follows a province into the next generation of its log: u has the statement, a head of that
// generation or a later one, and the list that the head pins if it is not held. What is held of the old generation
// must be all that the statement speaks of, staged leaves included; it is checked against the rule and rewritten. Who
// holds nothing takes the statement as it is. The head is adopted afterwards, by AdoptUpdate. Refusals: those of AdoptUpdate
// and of package compaction; Incomplete when leaves of the old generation are missing. It may be repeated.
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
	_, err = a.cfg.Write(ctx, func(d *reading.Reading) (any, error) {
		p, pinned, err := a.verifyPinned(d, u)
		if err != nil {
			return nil, err
		}
		if err := doc.CheckSigned(p.Entry); err != nil {
			return nil, err
		}
		if held(p, doc) {
			return nil, nil
		}
		if n := p.Next; n != nil && n.Statement == doc.Digest && n.List == pinned.Digest && n.Refusal != nil && n.Refusal.Code == trust.WrongDrop {
			return nil, n.Refusal // it comes again with every head, and looking at it costs every node a pass over the log
		}
		c := &state.Compact{Now: a.cfg.Now(), Basis: state.BasisOf(d.View), Raw: u.Compaction, Head: u.Head}
		if u.list != nil {
			c.List, c.Brought = state.CompressList(u.List), u.list.Summary()
		}
		return c, nil
	})
	return err
}
