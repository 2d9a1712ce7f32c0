package state

import (
	"cmp"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// acceptUpdate is the last step in accepting a head of another province, and runs on every node.
// The head, the trust list and the log that it pins take effect together or not at all, so that no
// verdict combines the list of one head with the log of another.
//
// The leader has verified the signatures, but other commands may have been committed since. So
// whatever depends on the state is checked again, in this order:
//  1. The head succeeds the stored one, which excludes a rollback and a fast-forward. If the two
//     contradict each other, both are stored as proof of equivocation, and no further head of that
//     epoch is accepted.
//  2. The head is not below the minimum that a recovery has set.
//  3. The attached or stored trust list has the digest that the head names, and succeeds the stored
//     list.
//  4. The stored, staged and attached leaves together hash to the head's Merkle root. The new tree
//     is computed by extending the stored one, so no consistency proof is needed to show that the
//     log was only appended to.
//  5. The leader's results for the leaves' signatures refer to this log and this list. If not, the
//     outcome is Stale.
func (m *Machine) acceptUpdate(b *store.Batch, cmd *AcceptUpdate) error {
	p, err := m.provinceForUpdate(cmd.Province)
	if err != nil {
		return err
	}

	newHead, err := head.Read(cmd.Head)
	if err != nil {
		return err
	}

	if err := newHead.CheckFollows(p.head, p.nationalEntry, cmd.Now, m.nationalChain.list.Policy); err != nil {
		if reason, conflict := contradicts(p.head, newHead); conflict && !p.isLocal { // rule E1 of docs/spec.md
			p.setEvidence(b, &registry.Evidence{A: p.head, B: newHead, Reason: reason})
		}

		return err
	}

	if p.equivocation != nil {
		return trust.Refuse(trust.Equivocation, "%s contradicted itself in epoch %d; a new epoch is needed: %s",
			p.code, p.epoch, p.equivocation.Reason)
	}

	if p.head != nil && p.head.Digest == newHead.Digest {
		return nil // the rest of the update is not used (H5)
	}

	if err := p.checkMinHead(newHead); err != nil {
		return err
	}

	var attachedList *list.Summary
	if cmd.List != nil {
		if err := cmd.Metadata.checkNotStale(b, p); err != nil {
			return err
		}

		attachedList = &cmd.Metadata.Facts.Summary
	}

	summary, err := p.resolvePinnedList(attachedList, newHead)
	if err != nil {
		return err
	}

	if err := summary.CheckNotFromFuture(cmd.Now, m.nationalChain.list.Policy.Skew); err != nil {
		return err
	}

	extension, err := p.log.prepareExtension(b, cmd, newHead, p.earliestLeafTime())
	if err != nil {
		return err
	}

	if err := checkVerifiedIndexes(cmd.Basis, extension.baseSize, cmd.VerifiedIndexes); err != nil {
		return err
	}

	if p.log.stagedTree != nil && cmd.StagedList != p.log.stagedListDigest {
		return errStale
	}

	return p.applyUpdate(b, cmd, newHead, extension, m.nationalChain.list.Roots)
}

// applyUpdate puts a checked update in force.
func (p *province) applyUpdate(
	b *store.Batch,
	cmd *AcceptUpdate,
	newHead *head.Document,
	extension *logExtension,
	roots []*certs.Certificate,
) error {
	if err := p.log.setVerified(b, cmd.VerifiedIndexes); err != nil {
		return err
	}

	oldSize := p.log.tree.Size()
	p.log.extend(b, extension, cmd.UnverifiedIndexes)
	p.setHead(b, newHead)
	if err := p.dropSupersededPendingHead(b, newHead); err != nil {
		return err
	}

	if cmd.List != nil {
		isNew := p.list == nil || p.list.Digest != cmd.Metadata.Facts.Summary.Digest
		if isNew {
			return p.setList(b, cmd.List, cmd.Metadata, roots) // also counts the new leaves
		}

		if err := p.replaceEnvelope(b, cmd.List, cmd.Metadata, roots); err != nil {
			return err
		}
	}

	return p.log.countLeavesFrom(b, oldSize)
}

// resolvePinnedList returns the list that the head pins: attachedList, or the stored list if
// attachedList is nil. It checks rules H7 and T4 of docs/spec.md.
func (p *province) resolvePinnedList(attachedList *list.Summary, h *head.Document) (*list.Summary, error) {
	var currentList *list.Summary
	if p.list != nil {
		currentList = &p.list.Summary
	}

	summary := cmp.Or(attachedList, currentList)
	switch {
	case summary == nil:
		return nil, trust.Refuse(trust.Incomplete, "the head of %s pins trust list %d, which is not stored",
			p.code, h.TrustList.Number)
	case attachedList == nil && summary.Digest != h.TrustList.Digest:
		return nil, trust.Refuse(trust.Incomplete,
			"the head of %s pins trust list %d (%s), but the stored trust list is %d",
			p.code, h.TrustList.Number, h.TrustList.Digest.Short(), summary.Number)
	case summary.Province != p.code || summary.Epoch != h.Epoch:
		// This also applies to a stored list, which a new reader would have to refuse.
		return nil, trust.Refuse(trust.WrongEpoch, "the trust list belongs to %s in epoch %d, expected %s in epoch %d",
			summary.Province, summary.Epoch, p.code, h.Epoch)
	case summary.Digest != h.TrustList.Digest:
		return nil, trust.Refuse(trust.DigestMismatch, "the trust list of %s has digest %s, but the head pins %s",
			p.code, summary.Digest.Short(), h.TrustList.Digest.Short())
	case summary.Number != h.TrustList.Number:
		return nil, trust.Refuse(trust.DigestMismatch, "trust list %s of %s is version %d, but the head specifies %d",
			summary.Digest.Short(), p.code, summary.Number, h.TrustList.Number)
	}

	return summary, summary.CheckFollows(currentList)
}

// A logExtension is a checked extension of the log.
type logExtension struct {
	baseSize    uint64 // number of pinned leaves that were already stored or staged
	tree        *statuslog.Tree
	end         logEnd
	newLeaves   []parsedLeaf
	treeNodes   []statuslog.Node
	keepsStaged bool // leaves staged beyond tree remain staged
}

// prepareExtension checks that the stored leaves, the staged ones and those of cmd lead to the root
// in h, and returns the extension. Staged leaves were stored in advance, possibly for another head,
// and no accepted root covers them yet. They are dropped if they do not fit, because otherwise they
// would block every later head.
func (l *statusLog) prepareExtension(
	b *store.Batch,
	cmd *AcceptUpdate,
	h *head.Document,
	notBefore trust.Time,
) (*logExtension, error) {
	baseTree, end := l.treeWithStaged()
	if l.stagedTree != nil && h.Log.Size < l.stagedTree.Size() {
		extension, err := l.extensionWithinStaged(b, h)
		if err != nil {
			return extension, err
		}

		if extension != nil {
			return extension, nil
		}
	}

	if l.stagedTree != nil && !l.stagedMayLeadTo(h) {
		if err := l.requireStagedTrimmed(b, l.tree.Size()); err != nil {
			return nil, err
		}

		baseTree = l.tree
		end = l.end
	}

	if cmd.FirstIndex > baseTree.Size() {
		return nil, trust.Refuse(trust.Incomplete, "the leaves of %s start at index %d, but the stored log ends at %d",
			l.province, cmd.FirstIndex, baseTree.Size())
	}

	rawLeaves := cmd.Leaves[min(uint64(len(cmd.Leaves)), baseTree.Size()-cmd.FirstIndex):]
	leaves, end, err := l.parseLeaves(rawLeaves, baseTree.Size(), end, notBefore, h.Issued)
	if err != nil {
		return nil, err
	}

	// Rule H8 of docs/spec.md. If the root differs, the staged leaves may be the wrong ones.
	var treeNodes []statuslog.Node
	tree, err := baseTree.ExtendWithVisitor(
		rawLeaves,
		h.Log.Size,
		h.Log.Root,
		func(n statuslog.Node) { treeNodes = append(treeNodes, n) },
	)
	if err != nil {
		if _, dropErr := l.dropSomeStaged(b); dropErr != nil {
			return nil, dropErr
		}

		return nil, err
	}

	return &logExtension{baseSize: baseTree.Size(), tree: tree, end: end, newLeaves: leaves, treeNodes: treeNodes}, nil
}

// stagedMayLeadTo reports whether the log that h pins may contain all staged leaves. At least one
// leaf must be staged.
func (l *statusLog) stagedMayLeadTo(h *head.Document) bool {
	hasTooManyLeaves := l.stagedTree.Size() > h.Log.Size
	rootDiffers := l.stagedTree.Size() == h.Log.Size && l.stagedTree.Root() != h.Log.Root
	isRecordedAfterHead := l.stagedEnd.RecordedAt > h.Issued
	return !hasTooManyLeaves && !rootDiffers && !isRecordedAfterHead
}

// parseLeaves parses leaves that start at firstIndex and follow end. Positions must increase but
// may have gaps. Times must not decrease and must be between notBefore and notAfter (rule L1 of
// docs/spec.md).
func (l *statusLog) parseLeaves(
	rawLeaves [][]byte,
	firstIndex uint64,
	end logEnd,
	notBefore, notAfter trust.Time,
) ([]parsedLeaf, logEnd, error) {
	newEnd := end // without new leaves, notBefore does not move the end of the log
	end.RecordedAt = max(end.RecordedAt, notBefore)
	var leaves []parsedLeaf
	for i, raw := range rawLeaves {
		leaf, signedBatch, err := parseLeaf(raw)
		if err != nil {
			return nil, end, err
		}

		index := firstIndex + uint64(i)
		switch {
		case leaf.Position < end.Position:
			return nil, end, trust.Refuse(trust.Malformed, "leaf %d of %s has position %d, must be at least %d",
				index, l.province, leaf.Position, end.Position)
		case leaf.Recorded < end.RecordedAt:
			return nil, end, trust.Refuse(trust.Rollback,
				"leaf %d of %s was recorded at %s, must not be earlier than %s",
				index, l.province, leaf.Recorded, end.RecordedAt)
		case leaf.Recorded > notAfter:
			return nil, end, trust.Refuse(trust.FromFuture,
				"leaf %d of %s was recorded at %s, after its head was issued (%s)",
				index, l.province, leaf.Recorded, notAfter)
		}

		end = endAfter(leaf)
		newEnd = end
		leaves = append(leaves, parsedLeaf{Leaf: leaf, index: index, raw: raw, batch: signedBatch})
	}

	return leaves, newEnd, nil
}

// extend stores a checked extension. The caller counts the new leaves.
func (l *statusLog) extend(b *store.Batch, extension *logExtension, unverifiedIndexes []uint64) {
	l.putLeaves(b, extension.newLeaves, unverifiedIndexes)
	for _, n := range extension.treeNodes {
		l.db().treeNodeWriter(b)(n)
	}

	l.tree = extension.tree
	l.end = extension.end
	l.diverged = false // a recovered log is the one that peers have
	if !extension.keepsStaged {
		l.stagedTree = nil
		l.stagedEnd = logEnd{}
		l.stagedListDigest = trust.Digest{}
	}
}
