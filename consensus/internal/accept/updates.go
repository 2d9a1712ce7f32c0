package accept

import (
	"context"
	"fmt"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// AcceptUpdate is the leader's part in accepting a head of another province. It verifies the update
// and proposes it; the state machine then repeats the checks that depend on the state. After a long
// absence the leaves may not fit into one command. All but the last of them are then staged first,
// by commands that have no effect on verdicts.
//
// A head of the own province that the cluster lacks shows that the cluster has lost data, and
// starts a recovery first.
func (a *Verifier) AcceptUpdate(ctx context.Context, q Update) (state.Reply, error) {
	return state.Reply{}, a.withUpdate(ctx, q, a.cfg.NoticeLost, a.acceptUpdate)
}

// withUpdate parses an update and calls process. It calls onHead, which may be nil, before it parses
// the trust list. Updates of one province run one at a time, or their staged leaves would mix.
func (a *Verifier) withUpdate(
	ctx context.Context,
	q Update,
	onHead func(context.Context, *head.Document) error,
	process func(context.Context, *parsedUpdate) error,
) error {
	unlock, err := a.Lock(ctx, q.Province)
	if err != nil {
		return err
	}
	defer unlock()

	u := &parsedUpdate{Update: q.value()}
	if u.head, err = u.ReadHead(); err != nil {
		return err
	}

	if onHead != nil {
		if err := onHead(ctx, u.head); err != nil {
			return err
		}
	}

	if u.list, err = u.ReadList(); err != nil {
		return err
	}

	return process(ctx, u)
}

// A parsedUpdate is an update on its way through the leader's checks. Verified accumulates the
// results for its head.
type parsedUpdate struct {
	registry.Update
	head *head.Document // nil: the national list pins the leaves
	list *list.Document // nil: the update has no list
}

func (a *Verifier) acceptUpdate(ctx context.Context, u *parsedUpdate) error {
	if err := a.stageExcess(ctx, u); err != nil {
		return err
	}

	_, err := a.cfg.Proposer.Write(ctx, func(tx *state.ReadTx) (any, error) { return a.verifyUpdate(ctx, tx, u) })
	if err != nil {
		return err
	}

	return a.stillRefused(u.head)
}

// stillRefused returns the refusal for a head whose contradiction has just been recorded. The command
// that recorded it has succeeded, but the sender must not be told that its head was accepted.
func (a *Verifier) stillRefused(h *head.Document) error {
	tx := a.cfg.Source.ReadTx()
	defer tx.Close()

	p := tx.View.Provinces[h.Province]
	if p == nil || p.Equivocation == nil || (p.Head != nil && p.Head.Digest == h.Digest) {
		return nil
	}

	return trust.Refuse(trust.Equivocation, "%s: %s", h.Province, p.Equivocation.Reason)
}

// VerifyUpdate returns the command that accepts u or records a contradiction, or nil if u is
// already accepted. h and l are parsed from u.
func (a *Verifier) VerifyUpdate(
	ctx context.Context,
	tx *state.ReadTx,
	u registry.Update,
	h *head.Document,
	l *list.Document,
) (any, error) {
	return a.verifyUpdate(ctx, tx, &parsedUpdate{u, h, l})
}

// verifyUpdate returns the command for u, or nil if its head is already stored. It checks the
// head's signature, its succession, the trust list, the log's root and the signatures of the
// leaves, in this order. Each step authenticates the input of the next, so the expensive work on
// leaves and certificates is done only for data to which the province has committed.
//
// A leaf whose signature fails does not by itself reject the head: the province's log contains it,
// and refusing it would also block every later revocation. It is stored as unverified and does not
// count. checkQuota bounds how much of that a province may publish.
func (a *Verifier) verifyUpdate(ctx context.Context, tx *state.ReadTx, u *parsedUpdate) (any, error) {
	h := u.head
	l := u.list
	p, contradiction, err := a.verifyHead(tx, u)
	if err != nil {
		return nil, err
	}

	if contradiction != nil {
		return contradiction, nil
	}

	if p.Head != nil && p.Head.Digest == h.Digest {
		return nil, nil
	}

	pinned, err := a.verifyList(tx, p, h, l)
	if err != nil {
		return nil, err
	}

	t, err := tailOf(tx, u.Update, h)
	if err != nil {
		return nil, err
	}

	basis, verified, err := a.BasisOf(tx, p, l)
	if err != nil {
		return nil, err
	}

	basis.Size = t.from
	staged, err := t.nowVerifiable(tx, pinned, &a.badLeaves)
	if err != nil {
		return nil, err
	}

	verified = append(verified, staged...)
	c := &state.AcceptUpdate{
		Now:        a.cfg.Now(),
		Basis:      basis,
		Province:   u.Province,
		Head:       u.Head,
		From:       t.from,
		Leaves:     t.leaves,
		StagedList: t.stage.StagedList,
	}
	if l != nil {
		c.List = state.CompressList(u.List)
		if c.New, err = a.NewList(ctx, tx, p, l, verified); err != nil {
			return nil, err
		}
	}

	// A long count takes several attempts, and only the last one may charge the quota.
	c.Unverified, err = a.verifyLeaves(tx, p, h, pinned, t.from, t.leaves)
	if err != nil {
		return nil, err
	}

	c.Verified, err = a.markExcess(ctx, p, verified)
	return c, err
}

// verifyHead checks the head's signature under the national list in force, and that it succeeds the
// accepted head. A validly signed head that contradicts the accepted one proves equivocation, and
// that proof must outlive this leader. So verifyHead then returns no error but the command that
// stores both heads, and stillRefused refuses the update afterwards.
func (a *Verifier) verifyHead(
	tx *state.ReadTx,
	u *parsedUpdate,
) (*registry.Province, *state.RecordEquivocation, error) {
	h := u.head
	entry, p, err := tx.View.Member(u.Province)
	if err != nil {
		return nil, nil, err
	}

	if p.IsLocal && tx.View.Recovery == nil {
		return nil, nil, trust.Refuse(
			trust.ForeignProvince,
			"the heads of %s are signed here and not accepted from outside",
			u.Province,
		)
	}

	if u.VerifiedHead, err = h.Verify(entry, u.VerifiedHead); err != nil {
		return nil, nil, err
	}

	now := a.cfg.Now()
	u.VerifiedHead, err = u.VerifiedHead.VerifyFollows(p.Head, entry, now, tx.View.National.Policy)
	if err == nil {
		return p, nil, nil
	}

	if p.Head != nil && p.Equivocation == nil && !p.IsLocal && h.Epoch == entry.Epoch {
		if _, yes := head.Contradicts(p.Head, h); yes {
			return p, &state.RecordEquivocation{
				Now:      now,
				Basis:    state.BasisOf(tx.View),
				Province: u.Province,
				A:        p.Head.Raw,
				B:        u.Head,
			}, nil
		}
	}

	return p, nil, err
}

// verifyList returns the list that the head pins. It verifies l, or uses the stored list if l is nil.
func (a *Verifier) verifyList(
	tx *state.ReadTx,
	p *registry.Province,
	h *head.Document,
	l *list.Document,
) (*pinnedList, error) {
	if l == nil {
		if p.List == nil || p.List.Digest != h.TrustList.Digest {
			return nil, trust.Refuse(trust.Incomplete, "the head of %s pins trust list %d (%s), which is not stored",
				p.Code, h.TrustList.Number, h.TrustList.Digest.Short())
		}

		return &pinnedList{Digest: p.List.Digest, held: p.List}, nil
	}

	if l.Digest != h.TrustList.Digest {
		return nil, trust.Refuse(trust.DigestMismatch, "trust list of %s has digest %s, the head pins %s",
			p.Code, l.Digest.Short(), h.TrustList.Digest.Short())
	}

	if err := l.CheckSigned(p.Entry); err != nil {
		return nil, err
	}

	if p.List != nil {
		if err := l.Summary().CheckFollows(&p.List.Summary); err != nil {
			return nil, err
		}
	}

	return &pinnedList{Digest: l.Digest, brought: l}, l.CheckTime(a.cfg.Now(), tx.View.National.Policy.Skew)
}

// A tail is the part of an update that is not stored yet.
type tail struct {
	stage  state.Log
	from   uint64 // number of pinned leaves that are stored or staged
	leaves [][]byte
	// other is set if the staged leaves belong to a different log and must be dropped first.
	other bool
}

// tailOf returns the new leaves of an update and checks that they lead to the pinned root.
func tailOf(tx *state.ReadTx, u registry.Update, h *head.Document) (*tail, error) {
	stage, _, err := state.LogOf(tx.Store(), u.Province)
	if err != nil {
		return nil, fmt.Errorf("reading the log of %s: %w", u.Province, err)
	}

	base := stage.Tree
	if stage.Staged != nil {
		base = stage.Staged
		if size := h.Log.Size; size < base.Size() && size >= stage.Tree.Size() {
			if base, err = stage.At(tx.Store(), size); err != nil {
				return nil, fmt.Errorf("reading the log of %s: %w", u.Province, err)
			}
		}
	}

	if u.FirstLeafIndex > base.Size() {
		return nil, trust.Refuse(trust.Incomplete, "leaves of %s from %d, the log is stored up to %d",
			u.Province, u.FirstLeafIndex, base.Size())
	}

	t := &tail{stage: stage, from: base.Size(), leaves: after(u, base)}
	_, err = base.Extend(t.leaves, h.Log.Size, h.Log.Root)
	if err != nil && stage.Staged != nil && u.FirstLeafIndex <= stage.Tree.Size() {
		t.from = stage.Tree.Size()
		t.leaves = after(u, stage.Tree)
		t.other = true
		_, err = stage.Tree.Extend(t.leaves, h.Log.Size, h.Log.Root)
	}

	return t, err
}

// nowVerifiable returns the indexes of staged leaves that verify only under the pinned list.
func (t *tail) nowVerifiable(tx *state.ReadTx, pinned *pinnedList, bad *state.BadLeaves) ([]uint64, error) {
	if t.stage.Staged == nil || t.other || t.stage.StagedList == pinned.Digest {
		return nil, nil
	}

	signers, err := pinned.allSigners()
	if err != nil {
		return nil, err
	}

	return t.stage.StagedVerifiable(tx.Store(), signers, t.from, bad)
}

// after returns the leaves of u that t does not contain.
func after(u registry.Update, t *statuslog.Tree) [][]byte {
	return u.Leaves[min(uint64(len(u.Leaves)), t.Size()-u.FirstLeafIndex):]
}

// stageExcess reduces u to the size of one command. It drops staged leaves of a different log and
// stages all but the last run of leaves.
func (a *Verifier) stageExcess(ctx context.Context, u *parsedUpdate) error {
	tx := a.cfg.Source.ReadTx()
	if p := tx.View.Provinces[u.Province]; p != nil && p.StagedLog.Size == 0 && len(split(u.Leaves, stageBytes)) <= 1 {
		tx.Close()
		return nil
	}

	t, err := tailOf(tx, u.Update, u.head)
	tx.Close()
	if err != nil {
		return nil // the following write reports the error, after making sure that this node is not just behind
	}

	if t.other {
		if err := a.dropStaged(ctx, u); err != nil {
			return err
		}
	}

	runs := split(t.leaves, stageBytes)
	if len(runs) <= 1 {
		return nil
	}

	u.Leaves = runs[len(runs)-1]
	u.FirstLeafIndex = t.from + uint64(len(t.leaves)-len(u.Leaves))
	return a.stageRuns(ctx, u, t.from, runs[:len(runs)-1])
}

// Lock blocks the acceptance of a province's updates until unlock is called. It returns
// state.ErrBusy if ctx ends first.
func (a *Verifier) Lock(ctx context.Context, code trust.Province) (unlock func(), err error) {
	stored, _ := a.updating.LoadOrStore(code, make(chan struct{}, 1))
	slot := stored.(chan struct{})
	select {
	case slot <- struct{}{}:
		return func() { <-slot }, nil
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: another update of %s is being accepted: %v", state.ErrBusy, code, ctx.Err())
	}
}
