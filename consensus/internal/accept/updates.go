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
// A head of the local province that the cluster does not have shows that the cluster has lost data,
// so such a head first starts a recovery.
func (v *Verifier) AcceptUpdate(ctx context.Context, req UpdateRequest) (state.Reply, error) {
	return state.Reply{}, v.withParsedUpdate(ctx, req, v.acceptUpdate)
}

// withParsedUpdate parses the head of an update and calls process. Updates of one province run one
// at a time, because otherwise their staged leaves would mix. An update with a trust list is
// processed even if its caller gives up.
func (v *Verifier) withParsedUpdate(
	ctx context.Context,
	req UpdateRequest,
	process func(context.Context, *parsedUpdate) error,
) error {
	update := &parsedUpdate{Update: req.toUpdate()}
	var err error
	if update.head, err = update.ReadHead(); err != nil {
		return err
	}

	unlock, err := v.LockProvince(ctx, req.Province)
	if err != nil {
		return err
	}

	if update.List == nil {
		defer unlock()
		return process(ctx, update)
	}

	_, err = v.listTasks.run(ctx, unlock, func(ctx context.Context) (state.Reply, error) {
		return state.Reply{}, process(ctx, update)
	})

	return err
}

// A parsedUpdate is an update on its way through the leader's checks. VerifiedHead accumulates the
// results for its head.
type parsedUpdate struct {
	registry.Update
	head *head.Document // nil if the national list pins the leaves
	list *list.Document // nil if the update has no list, or if it need not be parsed
}

// parseList parses the update's list, if it has one. Unless it fails, the caller must call release.
func (v *Verifier) parseList(ctx context.Context, update *parsedUpdate) (release func(), err error) {
	if update.List == nil {
		return func() {}, nil
	}

	update.list, release, err = v.readList(ctx, update.List)
	return release, err
}

func (v *Verifier) acceptUpdate(ctx context.Context, update *parsedUpdate) error {
	if v.cfg.RecoverIfHeadLost != nil {
		if err := v.cfg.RecoverIfHeadLost(ctx, update.head); err != nil {
			return err
		}
	}

	// Every node of the cluster may forward the same update. The list is not used again (rule H5).
	province := v.cfg.Source.View().Provinces[update.Province]
	isHeadStored := province != nil && province.Head != nil && province.Head.Digest == update.head.Digest
	if isHeadStored {
		update.List = nil
	}

	release, err := v.parseList(ctx, update)
	if err != nil {
		return err
	}
	defer release()

	if err := v.stageExcessLeaves(ctx, update); err != nil {
		return err
	}

	_, err = v.cfg.Proposer.VerifyAndCommit(
		ctx,
		func(tx *state.ReadTx) (any, error) { return v.verifyUpdate(ctx, tx, update) },
	)
	if err != nil {
		return err
	}

	v.checkedListsByProvince.Delete(update.Province)
	return v.checkNoEquivocation(update.head)
}

// checkNoEquivocation returns the refusal for a head whose contradiction has just been recorded.
// The command that recorded it has succeeded, but the sender must not be told that its head was
// accepted.
func (v *Verifier) checkNoEquivocation(h *head.Document) error {
	tx := v.cfg.Source.ReadTx()
	defer tx.Close()

	p := tx.View.Provinces[h.Province]
	if p == nil || p.Equivocation == nil || (p.Head != nil && p.Head.Digest == h.Digest) {
		return nil
	}

	return trust.Refuse(trust.Equivocation, "%s: %s", h.Province, p.Equivocation.Reason)
}

// VerifyUpdate returns the command that accepts update or records a contradiction, or nil if update
// has already been accepted. headDoc and listDoc are parsed from update.
func (v *Verifier) VerifyUpdate(
	ctx context.Context,
	tx *state.ReadTx,
	update registry.Update,
	headDoc *head.Document,
	listDoc *list.Document,
) (any, error) {
	return v.verifyUpdate(ctx, tx, &parsedUpdate{update, headDoc, listDoc})
}

// verifyUpdate returns the command for update, or nil if its head is already stored. It checks the
// head's signature, its succession, the trust list, the log's root and the signatures of the
// leaves, in this order. Each step authenticates the input of the next, so the expensive work on
// leaves and certificates is done only for data to which the province has committed.
//
// A leaf whose signature fails does not by itself reject the head: the province's log contains it,
// and refusing it would also block every later revocation. It is stored as unverified and does not
// count. checkQuota bounds how much unverified data a province may publish.
func (v *Verifier) verifyUpdate(ctx context.Context, tx *state.ReadTx, update *parsedUpdate) (any, error) {
	headDoc := update.head
	listDoc := update.list
	province, equivocationCommand, err := v.verifyHead(tx, update)
	if err != nil {
		return nil, err
	}

	if equivocationCommand != nil {
		return equivocationCommand, nil
	}

	if province.Head != nil && province.Head.Digest == headDoc.Digest {
		return nil, nil
	}

	trustList, err := v.verifyPinnedList(tx, province, update)
	if err != nil {
		return nil, err
	}

	tail, err := newLogTail(tx, update.Update, headDoc)
	if err != nil {
		return nil, err
	}

	basis, verifiedIndexes, err := v.ReverifyStoredLeaves(tx, province, listDoc)
	if err != nil {
		return nil, err
	}

	basis.LogSize = tail.firstIndex
	verifiedStagedIndexes, err := tail.verifiableStagedIndexes(tx, trustList, &v.badLeaves)
	if err != nil {
		return nil, err
	}

	verifiedIndexes = append(verifiedIndexes, verifiedStagedIndexes...)
	command := &state.AcceptUpdate{
		Basis:      basis,
		Province:   update.Province,
		Head:       update.Head,
		FirstIndex: tail.firstIndex,
		Leaves:     tail.leaves,
		StagedList: tail.storedLog.StagedListDigest,
	}
	if listDoc != nil {
		if err := v.ensureListBlocks(ctx); err != nil {
			return nil, err
		}

		if command.Metadata, err = v.EvaluateNewList(ctx, tx, province, listDoc, verifiedIndexes); err != nil {
			return nil, err
		}
	}

	// A long count takes several attempts, and only the last one may charge the quota.
	command.UnverifiedIndexes, err = v.verifyLeaves(tx, province, headDoc, trustList, tail.firstIndex, tail.leaves)
	if err != nil {
		return nil, err
	}

	if listDoc != nil {
		if command.List, err = v.prepareList(ctx, tx, listDoc); err != nil {
			return nil, err
		}
	}

	command.VerifiedIndexes, err = v.markExcessLeavesVerified(ctx, province, verifiedIndexes)
	command.Now = v.cfg.Now() // last, or a long evaluation would look like a jump of the clock
	return command, err
}

// verifyHead checks the head's signature under the national list in force, and that it succeeds the
// accepted head. A validly signed head that contradicts the accepted one proves equivocation, and
// that proof must outlive this leader. In that case verifyHead returns the command that stores both
// heads instead of an error, and checkNoEquivocation refuses the update afterwards.
func (v *Verifier) verifyHead(
	tx *state.ReadTx,
	update *parsedUpdate,
) (*registry.Province, *state.RecordEquivocation, error) {
	headDoc := update.head
	entry, province, err := tx.View.Member(update.Province)
	if err != nil {
		return nil, nil, err
	}

	if province.IsLocal && tx.View.Recovery == nil {
		return nil, nil, trust.Refuse(trust.ForeignProvince,
			"the heads of %s are signed by this cluster and cannot be accepted from elsewhere", update.Province)
	}

	if update.VerifiedHead, err = headDoc.Verify(entry, update.VerifiedHead); err != nil {
		return nil, nil, err
	}

	now := v.cfg.Now()
	update.VerifiedHead, err = update.VerifiedHead.VerifyFollows(province.Head, entry, now, tx.View.National.Policy)
	if err == nil {
		return province, nil, nil
	}

	if province.Head != nil && province.Equivocation == nil && !province.IsLocal && headDoc.Epoch == entry.Epoch {
		if _, contradicts := head.Contradicts(province.Head, headDoc); contradicts {
			return province, &state.RecordEquivocation{
				Now:      now,
				Basis:    state.VerificationBasisOf(tx.View),
				Province: update.Province,
				HeadA:    province.Head.Raw,
				HeadB:    update.Head,
			}, nil
		}
	}

	return province, nil, err
}

// verifyPinnedList returns the list that the head pins. It verifies the update's list, or uses the
// stored list if the update has none.
func (v *Verifier) verifyPinnedList(
	tx *state.ReadTx,
	province *registry.Province,
	update *parsedUpdate,
) (*pinnedList, error) {
	headDoc := update.head
	if update.List == nil && update.list == nil {
		if province.List == nil || province.List.Digest != headDoc.TrustList.Digest {
			return nil, trust.Refuse(trust.Incomplete, "the head of %s pins trust list %d (%s), which is not stored",
				province.Code, headDoc.TrustList.Number, headDoc.TrustList.Digest.Short())
		}

		return &pinnedList{Digest: province.List.Digest, storedList: province.List}, nil
	}

	checked, err := v.checkReceivedList(tx.View, province, update)
	if err != nil {
		return nil, err
	}

	if province.List != nil {
		if err := checked.summary.CheckFollows(&province.List.Summary); err != nil {
			return nil, err
		}
	}

	if err := checked.summary.CheckNotFromFuture(v.cfg.Now(), tx.View.National.Policy.Skew); err != nil {
		return nil, err
	}

	return &pinnedList{Digest: checked.summary.Digest, receivedKeys: checked.keys}, nil
}

// A checkedList holds what is needed to stage leaves under a received trust list. A catch-up sends
// the list with every few megabytes of leaves, and it is parsed only the first time.
type checkedList struct {
	nationalDigest trust.Digest // of the national list under which the signatures were checked
	summary        *list.Summary
	keys           *statuslog.Counter
}

// lookUpCheckedList returns the list that h pins if its signatures were checked under the national
// list in force, and otherwise nil.
func (v *Verifier) lookUpCheckedList(view *registry.View, h *head.Document) *checkedList {
	value, ok := v.checkedListsByProvince.Load(h.Province)
	if !ok {
		return nil
	}

	checked := value.(*checkedList)
	if checked.summary.Digest != h.TrustList.Digest || checked.nationalDigest != view.National.Digest {
		return nil
	}

	return checked
}

// checkReceivedList checks the digest and the signatures of the update's list.
func (v *Verifier) checkReceivedList(
	view *registry.View,
	province *registry.Province,
	update *parsedUpdate,
) (*checkedList, error) {
	checked := v.lookUpCheckedList(view, update.head)
	listDoc := update.list
	if listDoc == nil {
		if checked == nil {
			return nil, fmt.Errorf("%w: the national list changed during the write", state.ErrBusy)
		}

		return checked, nil
	}

	if pinnedDigest := update.head.TrustList.Digest; listDoc.Digest != pinnedDigest {
		return nil, trust.Refuse(trust.DigestMismatch, "the trust list of %s has digest %s, but the head pins %s",
			province.Code, listDoc.Digest.Short(), pinnedDigest.Short())
	}

	if err := listDoc.CheckSigned(province.Entry); err != nil {
		return nil, err
	}

	if checked == nil {
		checked = &checkedList{view.National.Digest, listDoc.Summary(), statuslog.NewCounter(&listDoc.List)}
		v.checkedListsByProvince.Store(province.Code, checked)
	}

	return checked, nil
}

// A logTail is the part of an update that is not stored yet.
type logTail struct {
	storedLog  state.StoredLog
	firstIndex uint64 // number of pinned leaves that are stored or staged
	leaves     [][]byte
	// mustDropStaged is set if the staged leaves belong to a different log and must be dropped
	// first.
	mustDropStaged bool
}

// newLogTail returns the new leaves of an update and checks that they lead to the pinned root.
func newLogTail(tx *state.ReadTx, update registry.Update, headDoc *head.Document) (*logTail, error) {
	storedLog, _, err := state.LoadLog(tx.StoreReader(), update.Province)
	if err != nil {
		return nil, fmt.Errorf("reading the log of %s: %w", update.Province, err)
	}

	baseTree := storedLog.Tree
	if storedLog.StagedTree != nil {
		baseTree = storedLog.StagedTree
		if size := headDoc.Log.Size; size < baseTree.Size() && size >= storedLog.Tree.Size() {
			if baseTree, err = storedLog.TreeAt(tx.StoreReader(), size); err != nil {
				return nil, fmt.Errorf("reading the log of %s: %w", update.Province, err)
			}
		}
	}

	if update.FirstLeafIndex > baseTree.Size() {
		return nil, trust.Refuse(trust.Incomplete,
			"missing leaves: the update of %s starts at leaf %d, but the log is stored only up to %d",
			update.Province, update.FirstLeafIndex, baseTree.Size())
	}

	tail := &logTail{storedLog: storedLog, firstIndex: baseTree.Size(), leaves: leavesAfter(update, baseTree)}
	_, err = baseTree.Extend(tail.leaves, headDoc.Log.Size, headDoc.Log.Root)
	if err != nil && storedLog.StagedTree != nil && update.FirstLeafIndex <= storedLog.Tree.Size() {
		tail.firstIndex = storedLog.Tree.Size()
		tail.leaves = leavesAfter(update, storedLog.Tree)
		tail.mustDropStaged = true
		_, err = storedLog.Tree.Extend(tail.leaves, headDoc.Log.Size, headDoc.Log.Root)
	}

	return tail, err
}

// verifiableStagedIndexes returns the indexes of staged leaves that verify only under the pinned
// list.
func (t *logTail) verifiableStagedIndexes(
	tx *state.ReadTx,
	trustList *pinnedList,
	badLeaves *state.BadLeafCache,
) ([]uint64, error) {
	if t.storedLog.StagedTree == nil || t.mustDropStaged || t.storedLog.StagedListDigest == trustList.Digest {
		return nil, nil
	}

	counter, err := trustList.fullCounter()
	if err != nil {
		return nil, err
	}

	return t.storedLog.VerifiableStagedLeaves(tx.StoreReader(), counter, t.firstIndex, badLeaves)
}

// leavesAfter returns the leaves of u that tree does not contain.
func leavesAfter(u registry.Update, tree *statuslog.Tree) [][]byte {
	return u.Leaves[min(uint64(len(u.Leaves)), tree.Size()-u.FirstLeafIndex):]
}

// stageExcessLeaves reduces update to the size of one command. It drops staged leaves of a
// different log and stages all but the last chunk of leaves.
func (v *Verifier) stageExcessLeaves(ctx context.Context, update *parsedUpdate) error {
	tx := v.cfg.Source.ReadTx()
	province := tx.View.Provinces[update.Province]
	isNothingStaged := province != nil && province.StagedLog.Size == 0
	if isNothingStaged && len(splitBySize(update.Leaves, maxStageBytes)) <= 1 {
		_ = tx.Close()
		return nil
	}

	tail, err := newLogTail(tx, update.Update, update.head)
	_ = tx.Close()
	if err != nil {
		return nil // the following write reports the error, after making sure that this node is not just behind
	}

	if tail.mustDropStaged {
		if err := v.dropStagedLeaves(ctx, update); err != nil {
			return err
		}
	}

	chunks := splitBySize(tail.leaves, maxStageBytes)
	if len(chunks) <= 1 {
		return nil
	}

	update.Leaves = chunks[len(chunks)-1]
	update.FirstLeafIndex = tail.firstIndex + uint64(len(tail.leaves)-len(update.Leaves))
	return v.stageChunks(ctx, update, tail.firstIndex, chunks[:len(chunks)-1])
}

// LockProvince blocks the acceptance of a province's updates until unlock is called. It returns
// state.ErrBusy if ctx is done first.
func (v *Verifier) LockProvince(ctx context.Context, province trust.Province) (unlock func(), err error) {
	value, _ := v.updateLocks.LoadOrStore(province, make(chan struct{}, 1))
	return acquire(ctx, value.(chan struct{}), "another update of "+string(province)+" is being accepted")
}
