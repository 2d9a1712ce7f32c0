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
//  2. It is not below the minimum that a recovery has set.
//  3. The attached or stored trust list has the digest that the head names, and succeeds the stored
//     list.
//  4. The stored, staged and attached leaves together hash to the head's Merkle root. The new tree
//     is computed by extending the stored one, so no consistency proof is needed to show that the
//     log was only appended to.
//  5. The leader's results for the leaves' signatures refer to this log and this list. If not, the
//     outcome is Stale.
func (m *Machine) acceptUpdate(b *store.Batch, c *AcceptUpdate) error {
	p, err := m.acceptableProvince(c.Province)
	if err != nil {
		return err
	}

	h, err := head.Read(c.Head)
	if err != nil {
		return err
	}

	if err := h.CheckFollows(p.head, p.entry, c.Now, m.national.list.Policy); err != nil {
		if why, yes := contradicts(p.head, h); yes && !p.local { // rule E1 of docs/spec.md
			p.setEvidence(b, &registry.Evidence{A: p.head, B: h, Reason: why})
		}

		return err
	}

	if p.evidence != nil {
		return trust.Refuse(trust.Equivocation, "%s contradicted itself in epoch %d; a new epoch is needed: %s",
			p.code, p.epoch, p.evidence.Reason)
	}

	if p.head != nil && p.head.Digest == h.Digest {
		return nil // the rest of the update is not used (H5)
	}

	if err := p.checkMinHead(h); err != nil {
		return err
	}

	var attached *list.Summary
	if c.List != nil {
		if err := c.New.check(b, p); err != nil {
			return err
		}

		attached = &c.New.Facts.Summary
	}

	d, err := p.pinnedList(attached, h)
	if err != nil {
		return err
	}

	if err := d.CheckTime(c.Now, m.national.list.Policy.Skew); err != nil {
		return err
	}

	tail, err := p.log.pinnedLeaves(b, c, h, p.earliestLeaf())
	if err != nil {
		return err
	}

	if err := checkVerified(c.Basis, tail.base, c.Verified); err != nil {
		return err
	}

	if p.log.staged != nil && c.StagedList != p.log.stagedList {
		return errStale
	}

	return p.applyUpdate(b, c, h, tail, m.national.list.Roots)
}

// applyUpdate puts a checked update in force.
func (p *province) applyUpdate(
	b *store.Batch,
	c *AcceptUpdate,
	h *head.Document,
	tail *tail,
	roots []*certs.Certificate,
) error {
	if err := p.log.setVerified(b, c.Verified); err != nil {
		return err
	}

	from := p.log.tree.Size()
	p.log.extend(b, tail, c.Unverified)
	p.setHead(b, h)
	if err := p.dropPending(b, h); err != nil {
		return err
	}

	if c.List != nil {
		isNew := p.list == nil || p.list.Digest != c.New.Facts.Summary.Digest
		if isNew {
			return p.setList(b, c.List, c.New, roots) // also counts the new leaves
		}

		p.replaceEnvelope(b, c.List, c.New, roots)
	}

	return p.log.countFrom(b, from)
}

// pinnedList returns the list that the head pins: attached, or the stored list if attached is nil.
// It checks rules H7 and T4 of docs/spec.md.
func (p *province) pinnedList(attached *list.Summary, h *head.Document) (*list.Summary, error) {
	var held *list.Summary
	if p.list != nil {
		held = &p.list.Summary
	}

	d := cmp.Or(attached, held)
	switch {
	case d == nil:
		return nil, trust.Refuse(trust.Incomplete, "the head of %s pins trust list %d, which is not stored",
			p.code, h.TrustList.Number)
	case attached == nil && d.Digest != h.TrustList.Digest:
		return nil, trust.Refuse(trust.Incomplete, "the head of %s pins trust list %d (%s), the stored one is %d",
			p.code, h.TrustList.Number, h.TrustList.Digest.Short(), d.Number)
	case d.Province != p.code || d.Epoch != h.Epoch: // also of a stored list, which a new reader would have to refuse
		return nil, trust.Refuse(trust.WrongEpoch, "trust list of %s in epoch %d, want of %s in %d",
			d.Province, d.Epoch, p.code, h.Epoch)
	case d.Digest != h.TrustList.Digest:
		return nil, trust.Refuse(trust.DigestMismatch, "trust list of %s has digest %s, the head pins %s",
			p.code, d.Digest.Short(), h.TrustList.Digest.Short())
	case d.Number != h.TrustList.Number:
		return nil, trust.Refuse(trust.DigestMismatch, "trust list %s of %s is version %d, the head says %d",
			d.Digest.Short(), p.code, d.Number, h.TrustList.Number)
	}

	return d, d.CheckFollows(held)
}

// A tail is a checked extension of the log.
type tail struct {
	base  uint64 // number of pinned leaves that were already stored or staged
	tree  *statuslog.Tree
	end   logEnd
	store []newLeaf
	nodes []statuslog.Node
	stays bool // leaves staged beyond tree remain staged
}

// pinnedLeaves checks that the stored leaves, the staged ones and those of c lead to the root in h,
// and returns the extension. Staged leaves were stored in advance, possibly for another head, and
// no accepted root covers them yet. They are dropped if they do not fit, because otherwise they
// would block every later head.
func (l *statusLog) pinnedLeaves(
	b *store.Batch,
	c *AcceptUpdate,
	h *head.Document,
	notBefore trust.Time,
) (*tail, error) {
	base, end := l.stagedTree()
	if l.staged != nil && h.Log.Size < l.staged.Size() {
		if t, err := l.withinStaged(b, h); t != nil || err != nil {
			return t, err
		}
	}

	if l.staged != nil && !l.stagedMayLeadTo(h) {
		if err := l.trimStagedOrStale(b, l.tree.Size()); err != nil {
			return nil, err
		}

		base = l.tree
		end = l.end
	}

	if c.From > base.Size() {
		return nil, trust.Refuse(trust.Incomplete, "leaves of %s from %d, the log is stored up to %d",
			l.code, c.From, base.Size())
	}

	raws := c.Leaves[min(uint64(len(c.Leaves)), base.Size()-c.From):]
	leaves, end, err := l.readLeaves(raws, base.Size(), end, notBefore, h.Issued)
	if err != nil {
		return nil, err
	}

	// Rule H8 of docs/spec.md. If the root differs, the staged leaves may be the wrong ones.
	var nodes []statuslog.Node
	tree, err := base.ExtendWithVisitor(raws, h.Log.Size, h.Log.Root, func(n statuslog.Node) { nodes = append(nodes, n) })
	if err != nil {
		if _, e := l.dropStaged(b); e != nil {
			return nil, e
		}

		return nil, err
	}

	return &tail{base: base.Size(), tree: tree, end: end, store: leaves, nodes: nodes}, nil
}

// stagedMayLeadTo reports whether the log that h pins may contain all staged leaves. There must be
// some.
func (l *statusLog) stagedMayLeadTo(h *head.Document) bool {
	tooMany := l.staged.Size() > h.Log.Size
	otherRoot := l.staged.Size() == h.Log.Size && l.staged.Root() != h.Log.Root
	afterHead := l.stagedEnd.Recorded > h.Issued
	return !tooMany && !otherRoot && !afterHead
}

// readLeaves parses the leaves from index from on, which follow end. Positions must rise but may
// have gaps. Times must not fall and must be between notBefore and until (rule L1 of docs/spec.md).
func (l *statusLog) readLeaves(
	raws [][]byte,
	from uint64,
	end logEnd,
	notBefore, until trust.Time,
) ([]newLeaf, logEnd, error) {
	last := end // without new leaves, notBefore does not move the end of the log
	end.Recorded = max(end.Recorded, notBefore)
	var leaves []newLeaf
	for i, raw := range raws {
		leaf, s, err := readLeaf(raw)
		if err != nil {
			return nil, end, err
		}

		index := from + uint64(i)
		switch {
		case leaf.Position < end.Position:
			return nil, end, trust.Refuse(trust.Malformed, "leaf %d of %s says position %d, want at least %d",
				index, l.code, leaf.Position, end.Position)
		case leaf.Recorded < end.Recorded:
			return nil, end, trust.Refuse(trust.Rollback, "leaf %d of %s recorded %s, want not before %s",
				index, l.code, leaf.Recorded, end.Recorded)
		case leaf.Recorded > until:
			return nil, end, trust.Refuse(trust.FromFuture, "leaf %d of %s recorded %s, after its head (%s)",
				index, l.code, leaf.Recorded, until)
		}

		end = endAfter(leaf)
		last = end
		leaves = append(leaves, newLeaf{Leaf: leaf, index: index, raw: raw, signed: s})
	}

	return leaves, last, nil
}

// extend stores a checked tail. The caller counts the new leaves.
func (l *statusLog) extend(b *store.Batch, tail *tail, unverified []uint64) {
	l.putLeaves(b, tail.store, unverified)
	for _, n := range tail.nodes {
		l.db().putNodes(b)(n)
	}

	l.tree = tail.tree
	l.end = tail.end
	l.diverged = false // a recovered log is the one that peers have
	if !tail.stays {
		l.staged = nil
		l.stagedEnd = logEnd{}
		l.stagedList = trust.Digest{}
	}
}
