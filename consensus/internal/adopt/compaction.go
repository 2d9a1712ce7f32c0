package adopt

import (
	"context"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/compaction"
)

// Compact verifies the signatures of a compaction statement and proposes it.
func (a *Adopter) Compact(ctx context.Context, q Compaction) (state.Reply, error) {
	doc, err := compaction.Read(q.Raw)
	if err != nil {
		return state.Reply{}, err
	}
	return a.cfg.Proposer.Write(ctx, func(d *state.Reading) (any, error) {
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
		return &state.Compact{Now: a.cfg.Now(), Basis: state.BasisOf(d.View), Raw: q.Raw}, nil
	})
}

// alreadyProposed reports whether the generation is being built, or is in force with the same signatures.
func alreadyProposed(p *registry.Province, doc *compaction.Document) bool {
	return p.Compaction != nil && string(p.Compaction.Raw) == string(doc.Raw) ||
		p.Next != nil && p.Next.Statement == doc.Digest && p.Next.Refusal == nil && !p.Next.InForce
}

// AdoptCompaction verifies the compaction statement of another province, with a head and its trust list, and proposes it.
func (a *Adopter) AdoptCompaction(ctx context.Context, q ForeignCompaction) (state.Reply, error) {
	return state.Reply{}, a.withUpdate(ctx, Update(q), nil, a.adoptCompaction)
}

func (a *Adopter) adoptCompaction(ctx context.Context, u *parsedUpdate) error {
	doc, err := compaction.Read(u.Compaction)
	if err != nil {
		return err
	}
	if doc.Province != u.Province {
		return trust.Refuse(trust.ForeignProvince, "compaction of the log of %s, want of %s", doc.Province, u.Province)
	}
	_, err = a.cfg.Proposer.Write(ctx, func(d *state.Reading) (any, error) {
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
