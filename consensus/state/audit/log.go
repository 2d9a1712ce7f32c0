package audit

import (
	"context"
	"fmt"
	"time"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A view keeps database files on disk, so it is replaced after maxChunkLeaves leaves or after
// maxChunkDuration. Including the pauses, a single large leaf may take seconds.
const (
	maxChunkLeaves   = 64
	maxChunkDuration = 5 * time.Second
)

// auditLog audits a province's leaves, resuming from the saved progress, and then checks their
// root. It calls onProgress, which may be nil, between chunks.
func (a *Auditor) auditLog(ctx context.Context, province trust.Province, onProgress func(done, total uint64)) error {
	for {
		v, err := a.cfg.OpenView()
		if err != nil {
			return err
		}

		done, err := a.auditChunk(ctx, v, province)
		_ = v.Close()
		if err != nil {
			return err
		}

		if done {
			return nil
		}

		if onProgress != nil {
			onProgress(a.progress.verifiedTree.Size(), a.progress.logSize)
		}
	}
}

// auditChunk audits the next chunk and reports whether it was the last.
func (a *Auditor) auditChunk(ctx context.Context, v *store.View, province trust.Province) (done bool, err error) {
	log, ok, err := state.LoadLog(v, province)
	if err != nil {
		return false, newVerificationError(err, "the record of %s", province)
	}

	if !ok {
		return true, nil
	}

	a.progress.syncWithLog(log)
	chunkStartedAt := time.Now()
	endIndex := min(log.Tree.Size(), a.progress.verifiedTree.Size()+maxChunkLeaves)
	startIndex := a.progress.verifiedTree.Size()
	for index := startIndex; index < endIndex && time.Since(chunkStartedAt) < maxChunkDuration; index++ {
		leafStartedAt := time.Now()
		if err := a.auditLeaf(ctx, v, province, index); err != nil {
			return false, err
		}

		if err := a.limitDutyCycle(ctx, time.Since(leafStartedAt)); err != nil {
			return false, err
		}

		if err := a.waitForRateLimit(ctx, 1); err != nil {
			return false, err
		}
	}

	if a.progress.verifiedTree.Size() < log.Tree.Size() {
		return false, nil
	}

	return true, a.checkRoot(v, province, log)
}

// auditLeaf verifies one leaf, adds it to the tree and checks the stored roots above it.
func (a *Auditor) auditLeaf(ctx context.Context, v *store.View, province trust.Province, index uint64) error {
	leafDescription := fmt.Sprintf("leaf %d of the log of %s", index, province)
	raw, err := state.RawLeaf(v, province, index)
	if err != nil {
		return newVerificationError(err, "%s", leafDescription)
	}

	signedBatch, isMarkedVerified, err := state.CheckStoredLeaf(v, province, index, raw)
	if err != nil {
		return newVerificationError(err, "%s", leafDescription)
	}

	if isMarkedVerified {
		key, err := a.statusKey(ctx, v, province, signedBatch.KeyID)
		if err != nil {
			return err
		}

		switch {
		case key == nil && hasNoTrustList(v, province):
			// A province that has just moved to this federation brings its log, and publishes the
			// keys afterwards. The next pass verifies the signature.
			return a.appendLeaf(v, province, raw)
		case key == nil:
			return newVerificationError(
				fmt.Errorf("no trust list of %s has ever listed the signing key %s",
					province, signedBatch.KeyID.Short()),
				"%s",
				leafDescription,
			)
		case !signedBatch.Verify(key):
			return newVerificationError(
				fmt.Errorf("the signature of key %s does not verify", signedBatch.KeyID.Short()), "%s", leafDescription)
		}

		a.signatureCount.Add(1)
	}

	return a.appendLeaf(v, province, raw)
}

// appendLeaf appends a leaf to the tree and compares the completed subtrees with their stored
// roots. A new epoch may have replaced leaves during the pass, so appendLeaf rereads them before it
// reports an error.
func (a *Auditor) appendLeaf(v *store.View, province trust.Province, raw []byte) error {
	var completedNodes []statuslog.Node
	a.progress.verifiedTree.AppendWithVisitor(
		raw,
		func(n statuslog.Node) { completedNodes = append(completedNodes, n) },
	)
	for _, n := range completedNodes {
		if state.CheckStoredTreeNode(v, province, n) == nil {
			continue
		}

		if err := recheckTreeNode(v, province, n); err != nil {
			return newVerificationError(err, "subtree root %d at level %d of the log of %s", n.Index, n.Level, province)
		}
	}

	return nil
}

// recheckTreeNode compares a stored subtree root with the leaves that are now stored below it.
func recheckTreeNode(v *store.View, province trust.Province, n statuslog.Node) error {
	rebuiltTree, err := buildTree(v, province, n.Start(), n.Start()+1<<n.Level)
	if err != nil {
		return err
	}

	n.Hash = rebuiltTree.Root()
	return state.CheckStoredTreeNode(v, province, n)
}

// buildTree returns the tree of the leaves at [from, to) alone.
func buildTree(v *store.View, province trust.Province, from, to uint64) (*statuslog.Tree, error) {
	tree := statuslog.NewTree()
	err := state.EachLeaf(v, province, from, to, func(raw []byte) error {
		tree.Append(raw)
		return nil
	})
	if err != nil {
		return tree, err
	}

	if tree.Size() != to-from {
		return tree, fmt.Errorf("the database has %d leaves starting at index %d, expected %d",
			tree.Size(), from, to-from)
	}

	return tree, nil
}

// checkRoot compares the computed root with the tree that heads are made from. A new epoch may have
// replaced leaves during the pass, so checkRoot rereads all leaves from one view before it reports
// an error.
func (a *Auditor) checkRoot(v *store.View, province trust.Province, log state.StoredLog) error {
	if a.progress.verifiedTree.Root() == log.Tree.Root() {
		return nil
	}

	fail := func(err error) error { return newVerificationError(err, "the tree of the log of %s", province) }
	rebuiltTree, err := buildTree(v, province, 0, log.Tree.Size())
	if err != nil {
		return fail(err)
	}

	if rebuiltTree.Root() != log.Tree.Root() {
		return fail(fmt.Errorf("the root of %d leaves is %s, expected %s",
			rebuiltTree.Size(), rebuiltTree.Root().Short(), log.Tree.Root().Short()))
	}

	return nil
}
