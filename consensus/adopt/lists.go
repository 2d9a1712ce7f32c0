package adopt

import (
	"context"
	"fmt"

	"github.com/hutong-project/hutong/consensus/reading"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/list"
	"github.com/hutong-project/hutong/trust/national"
	"github.com/hutong-project/hutong/trust/registry"
)

// commandTarget is the size in bytes at which a chain of national lists is split into several commands.
const commandTarget = 3 << 20

// AdoptNational appends national lists, given in ascending order, and skips those already stored. A cluster's first list must be the
// pinned one. Refusals are those of package national; earlier lists may stay adopted. A second valid list with the sequence in force is
// rejected as Equivocation but stored, and marks the registry as contested. The call is idempotent.
func (c *Client) AdoptNational(ctx context.Context, chain [][]byte) error {
	_, err := c.Adopt(ctx, chain)
	return err
}

// Adopt is like AdoptNational and also returns a Raft index at which the lists are in force.
func (c *Client) Adopt(ctx context.Context, chain [][]byte) (index uint64, err error) {
	for _, run := range split(chain, commandTarget) {
		reply, err := c.submit(ctx, Input{Kind: KindNational, Raws: run})
		if err != nil {
			return 0, fmt.Errorf("adopting a national list: %w", err)
		}
		index = reply.Index
	}
	return index, nil
}

func (a *Adopter) adoptNational(ctx context.Context, chain [][]byte) (state.Reply, error) {
	docs := make([]*national.Document, len(chain))
	for i, raw := range chain {
		var err error
		if docs[i], err = national.Read(raw); err != nil {
			return state.Reply{}, err
		}
	}
	return a.cfg.Write(ctx, func(d *reading.Reading) (any, error) { return a.VerifyNational(ctx, d, docs) })
}

// VerifyNational returns the command that adopts the new lists of a chain, or nil if none is new.
func (a *Adopter) VerifyNational(ctx context.Context, d *reading.Reading, docs []*national.Document) (any, error) {
	added, err := a.newNational(d, docs)
	if err != nil || len(added) == 0 {
		return nil, err
	}
	c := &state.AdoptNational{Now: a.cfg.Now(), Pin: a.cfg.Pin}
	for _, doc := range added {
		c.Raws = append(c.Raws, doc.Raw)
	}
	if last := d.View.National; last != nil {
		c.Before = last.Digest
		if added[0].Sequence == last.Sequence { // it contests the list in force and is not adopted
			return c, nil
		}
	}
	c.Findings, err = a.newFindings(ctx, d.View, added[len(added)-1])
	return c, err
}

// newNational verifies and returns the new lists of a chain.
func (a *Adopter) newNational(d *reading.Reading, docs []*national.Document) (added []*national.Document, err error) {
	last := d.View.National
	for _, doc := range docs {
		held, err := d.Store().Load(store.NationalKey(doc.Sequence))
		if err != nil {
			return nil, fmt.Errorf("reading national list %d: %w", doc.Sequence, err)
		}
		switch {
		case last == nil:
			err = doc.CheckPinned(a.cfg.Pin)
		case held != nil && sameNational(held, doc):
			continue
		case len(added) == 0 && doc.Sequence == last.Sequence:
			return []*national.Document{doc}, checkRival(d.Store(), last, doc)
		default:
			err = doc.CheckFollows(last)
		}
		if err == nil {
			err = doc.CheckTime(a.cfg.Now(), doc.Policy.Skew)
		}
		if err != nil {
			return nil, err
		}
		last = doc
		added = append(added, doc)
	}
	return added, nil
}

// checkRival checks that a second list with the sequence in force is validly signed. Apply then rejects it and stores it as evidence.
func checkRival(v store.Reader, last, doc *national.Document) error {
	raw, err := v.Load(store.NationalKey(doc.Sequence - 1))
	if err != nil {
		return fmt.Errorf("reading national list %d: %w", doc.Sequence-1, err)
	}
	if raw == nil {
		err := doc.CheckFollows(last)
		if refusal, ok := trust.AsRefusal(err); ok && refusal.Code == trust.Equivocation {
			return nil
		}
		return err
	}
	before, err := national.ReadTrusted(raw)
	if err != nil {
		return fmt.Errorf("reading national list %d: %w", doc.Sequence-1, err)
	}
	return doc.CheckFollows(before)
}

func sameNational(raw []byte, doc *national.Document) bool {
	held, err := national.ReadTrusted(raw)
	return err == nil && held.Digest == doc.Digest
}

// PublishList puts a trust list of this province, or of a hosted jurisdiction, in force. It is idempotent. Refusals: those of package
// list, ForeignProvince and NotReady.
func (c *Client) PublishList(ctx context.Context, raw []byte) error {
	_, err := c.Publish(ctx, raw)
	return err
}

// Publish is like PublishList and also returns a Raft index at which the list is in force.
func (c *Client) Publish(ctx context.Context, raw []byte) (index uint64, err error) {
	reply, err := c.submit(ctx, Input{Kind: KindList, Raws: [][]byte{raw}})
	if err != nil {
		return 0, fmt.Errorf("publishing a trust list: %w", err)
	}
	return reply.Index, nil
}

func (a *Adopter) publishList(ctx context.Context, raw []byte) (state.Reply, error) {
	doc, err := list.Read(raw)
	if err != nil {
		return state.Reply{}, err
	}
	return a.cfg.Write(ctx, func(d *reading.Reading) (any, error) {
		entry, p, err := d.View.Member(doc.Province)
		if err != nil {
			return nil, err
		}
		if !p.Local {
			return nil, trust.Refuse(trust.ForeignProvince, "the lists of %s come from the cluster of %s, this is the one of %s", doc.Province, entry.Signer(), a.cfg.Own)
		}
		if err := doc.CheckFormat(d.View.National.Policy.FormatVersion); err != nil {
			return nil, err
		}
		if err := doc.CheckSigned(entry); err != nil {
			return nil, err
		}
		basis, verified, err := a.BasisOf(d, p, doc)
		if err != nil {
			return nil, err
		}
		c := &state.PublishList{Now: a.cfg.Now(), Basis: basis, Raw: state.CompressList(raw)}
		if c.New, err = a.NewList(ctx, d, p, doc, verified); err != nil {
			return nil, err
		}
		c.Verified, err = a.markExcess(ctx, p, verified)
		return c, err
	})
}

// BasisOf returns the basis of a verification, and the indexes of stored leaves that the new list l makes verifiable.
func (a *Adopter) BasisOf(d *reading.Reading, p *registry.Province, l *list.Document) (state.Basis, []uint64, error) {
	basis := state.Basis{National: d.View.National.Digest, Size: p.Log.Size}
	if l == nil || p.List != nil && p.List.Digest == l.Digest {
		return basis, nil, nil
	}
	positions, err := state.NowVerifiable(d.Store(), p, &l.List, &a.badLeaves)
	return basis, positions, err
}

// markExcess proposes MarkLeaves commands until the remaining indexes fit into the command with the list. It returns those.
func (a *Adopter) markExcess(ctx context.Context, p *registry.Province, verified []uint64) ([]uint64, error) {
	for len(verified) > state.MaxMarks {
		if _, err := a.cfg.Propose(ctx, &state.MarkLeaves{Province: p.Code, Generation: p.Log.Generation, Verified: verified[:state.MaxMarks]}); err != nil {
			return nil, fmt.Errorf("marking verified leaves of %s: %w", p.Code, err)
		}
		verified = verified[state.MaxMarks:]
	}
	return verified, nil
}
