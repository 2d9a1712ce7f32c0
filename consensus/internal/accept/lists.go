package accept

import (
	"context"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// AcceptNational verifies a chain of national lists and proposes the new ones.
func (a *Verifier) AcceptNational(ctx context.Context, q National) (state.Reply, error) {
	if len(q.Chain) == 0 {
		return state.Reply{}, trust.Refuse(trust.Malformed, "the request is empty")
	}

	docs := make([]*national.Document, len(q.Chain))
	for i, raw := range q.Chain {
		var err error
		if docs[i], err = national.ReadTrusted(raw); err != nil {
			return state.Reply{}, err
		}
	}

	return a.cfg.Proposer.Write(ctx, func(tx *state.ReadTx) (any, error) { return a.VerifyNational(ctx, tx, docs) })
}

// VerifyNational returns the command that accepts the new lists of a chain or records a fork, or
// nil if no list is new. It verifies the key proofs of a list after its signatures, because anybody
// may send one.
func (a *Verifier) VerifyNational(ctx context.Context, tx *state.ReadTx, docs []*national.Document) (any, error) {
	c := &state.AcceptNational{Now: a.cfg.Now(), Pin: a.cfg.Pin}
	last := tx.View.National
	if last != nil {
		c.Before = last.Digest
	}

	for _, doc := range docs {
		held, err := tx.Store().Load(store.NationalKey(doc.Sequence))
		if err != nil {
			return nil, fmt.Errorf("reading national list %d: %w", doc.Sequence, err)
		}

		if held != nil && sameNational(held, doc) {
			continue
		}

		if len(c.Raws) == 0 {
			if forks, err := provesFork(tx, doc); err != nil {
				return nil, err
			} else if forks {
				c.Raws = [][]byte{doc.Raw}
				return c, nil
			}
		}

		if err := a.checkNext(last, doc); err != nil {
			return nil, err
		}

		last = doc
		c.Raws = append(c.Raws, doc.Raw)
	}

	if len(c.Raws) == 0 {
		return nil, nil
	}

	var err error
	c.Findings, err = a.newFindings(ctx, tx, last)
	return c, err
}

// checkNext verifies doc as the successor of last, or as the first list if last is nil.
func (a *Verifier) checkNext(last, doc *national.Document) (err error) {
	if last == nil {
		err = doc.CheckPinned(a.cfg.Pin)
	} else {
		err = doc.CheckFollows(last)
	}

	if err != nil {
		return err
	}

	if err := doc.CheckTime(a.cfg.Now(), doc.Policy.Skew); err != nil {
		return err
	}

	return doc.CheckProofs()
}

// provesFork reports whether doc proves a fork that the cluster must store. Retired keys can sign
// any number of rivals, so a further one of the same sequence is only refused, unless it is the
// first that contests the list in force.
func provesFork(tx *state.ReadTx, doc *national.Document) (bool, error) {
	fork, err := state.FindFork(tx.Store(), tx.View.National, doc)
	if err != nil || fork == nil {
		return false, err
	}

	before, err := state.StoredNational(tx.Store(), doc.Sequence-1)
	if err == nil && before == nil { // the fork is at the cluster's first list
		before, err = state.StoredNational(tx.Store(), doc.Sequence)
	}

	if err != nil {
		return false, fmt.Errorf("reading national list %d: %w", doc.Sequence-1, err)
	}

	if err := doc.CheckSignedAsSuccessor(before); err != nil {
		return false, err
	}

	known := slices.ContainsFunc(tx.View.Forks, func(f registry.Fork) bool { return f.Sequence == fork.Sequence })
	if known && (tx.View.IsContested || !fork.Contests(tx.View.National)) {
		return false, state.ForkRefusal(fork)
	}

	return true, doc.CheckProofs()
}

func sameNational(raw []byte, doc *national.Document) bool {
	held, err := national.ReadTrusted(raw)
	return err == nil && held.Digest == doc.Digest
}

// PublishList verifies and evaluates a trust list and proposes it.
func (a *Verifier) PublishList(ctx context.Context, q List) (state.Reply, error) {
	doc, err := list.Read(q.Raw)
	if err != nil {
		return state.Reply{}, err
	}

	return a.cfg.Proposer.Write(ctx, func(tx *state.ReadTx) (any, error) {
		entry, p, err := tx.View.Member(doc.Province)
		if err != nil {
			return nil, err
		}

		if !p.IsLocal {
			return nil, trust.Refuse(
				trust.ForeignProvince,
				"the lists of %s come from its own cluster, this is the one of %s",
				doc.Province, a.cfg.Own,
			)
		}

		if err := doc.CheckSigned(entry); err != nil {
			return nil, err
		}

		basis, verified, err := a.BasisOf(tx, p, doc)
		if err != nil {
			return nil, err
		}

		c := &state.PublishList{Now: a.cfg.Now(), Basis: basis, Raw: state.CompressList(q.Raw)}
		if c.New, err = a.NewList(ctx, tx, p, doc, verified); err != nil {
			return nil, err
		}

		c.Verified, err = a.markExcess(ctx, p, verified)
		return c, err
	})
}

// BasisOf returns the basis of a verification, and the indexes of stored leaves that the new list l
// makes verifiable.
func (a *Verifier) BasisOf(tx *state.ReadTx, p *registry.Province, l *list.Document) (state.Basis, []uint64, error) {
	basis := state.Basis{National: tx.View.National.Digest, Size: p.Log.Size}
	if l == nil || (p.List != nil && p.List.Digest == l.Digest) {
		return basis, nil, nil
	}

	positions, err := state.NowVerifiable(tx.Store(), p, &l.List, &a.badLeaves)
	return basis, positions, err
}

// markExcess proposes MarkLeaves commands until the remaining indexes fit into the command with the
// list. It returns those.
func (a *Verifier) markExcess(ctx context.Context, p *registry.Province, verified []uint64) ([]uint64, error) {
	for len(verified) > state.MaxVerifiedLeaves {
		_, err := a.cfg.Proposer.Commit(ctx, &state.MarkLeaves{
			Province: p.Code,
			Verified: verified[:state.MaxVerifiedLeaves],
		})
		if err != nil {
			return nil, fmt.Errorf("marking verified leaves of %s: %w", p.Code, err)
		}

		verified = verified[state.MaxVerifiedLeaves:]
	}

	return verified, nil
}
