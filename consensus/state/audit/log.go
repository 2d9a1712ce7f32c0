package audit

import (
	"context"
	"fmt"
	"time"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A view pins files, so it is replaced after a number of leaves or a time. With the pauses, a
// single large leaf may take seconds.
const (
	chunk     = 64
	chunkTime = 5 * time.Second
)

// log audits a province's leaves from the saved progress on and then checks their root. It calls
// report, unless that is nil, between two chunks.
func (a *Auditor) log(ctx context.Context, code trust.Province, report func(done, total uint64)) error {
	var keys map[trust.KeyID]*sm2sig.PublicKey
	for {
		v, err := a.cfg.View()
		if err != nil {
			return err
		}

		done, err := a.leaves(ctx, v, code, &keys)
		v.Close()
		if err != nil || done {
			return err
		}

		if report != nil {
			report(a.at.tree.Size(), a.at.total)
		}
	}
}

// leaves audits the next chunk and reports whether it was the last.
func (a *Auditor) leaves(
	ctx context.Context,
	v *store.View,
	code trust.Province,
	keys *map[trust.KeyID]*sm2sig.PublicKey,
) (done bool, err error) {
	log, ok, err := state.LoadLog(v, code)
	if err != nil {
		return false, faulty(err, "the record of %s", code)
	}

	if !ok {
		return true, nil
	}

	a.at.follow(log)
	if *keys == nil {
		if *keys, err = statusKeys(v, code); err != nil {
			return false, err
		}
	}

	opened := time.Now()
	end := min(log.Tree.Size(), a.at.tree.Size()+chunk)
	for index := a.at.tree.Size(); index < end && time.Since(opened) < chunkTime; index++ {
		begun := time.Now()
		if err := a.leaf(v, code, index, keys); err != nil {
			return false, err
		}

		if err := a.throttle(ctx, time.Since(begun)); err != nil {
			return false, err
		}

		if err := a.wait(ctx, 1); err != nil {
			return false, err
		}
	}

	if a.at.tree.Size() < log.Tree.Size() {
		return false, nil
	}

	return true, a.checkRoot(v, code, log)
}

// leaf verifies one leaf and adds it to the tree, with the stored roots above it.
func (a *Auditor) leaf(
	v *store.View,
	code trust.Province,
	index uint64,
	keys *map[trust.KeyID]*sm2sig.PublicKey,
) error {
	entry := fmt.Sprintf("leaf %d of the log of %s", index, code)
	raw, err := state.RawLeaf(v, code, index)
	if err != nil {
		return faulty(err, "%s", entry)
	}

	s, verified, err := state.CheckStoredLeaf(v, code, index, raw)
	if err != nil {
		return faulty(err, "%s", entry)
	}

	if verified {
		key := (*keys)[s.KeyID]
		if key == nil { // a new list may have been accepted since the keys were read
			if *keys, err = statusKeys(v, code); err != nil {
				return err
			}

			key = (*keys)[s.KeyID]
		}

		switch {
		case key == nil:
			return faulty(fmt.Errorf("no trust list of %s ever named its key %s", code, s.KeyID.Short()), "%s", entry)
		case !s.Verify(key):
			return faulty(fmt.Errorf("the signature of key %s does not verify", s.KeyID.Short()), "%s", entry)
		}

		a.signatures.Add(1)
	}

	return a.grow(v, code, raw)
}

// grow appends a leaf to the tree and compares the completed subtrees with their stored roots. A new
// epoch may have replaced leaves during the pass, so grow rereads them before it reports a fault.
func (a *Auditor) grow(v *store.View, code trust.Province, raw []byte) error {
	var completed []statuslog.Node
	a.at.tree.AppendWithVisitor(raw, func(n statuslog.Node) { completed = append(completed, n) })
	for _, n := range completed {
		if state.CheckStoredNode(v, code, n) == nil {
			continue
		}

		again, err := treeOver(v, code, n.Start(), n.Start()+1<<n.Level)
		if err == nil {
			n.Hash = again.Root()
			err = state.CheckStoredNode(v, code, n)
		}

		if err != nil {
			return faulty(err, "root %d of level %d of the log of %s", n.Index, n.Level, code)
		}
	}

	return nil
}

// treeOver returns the tree of the leaves at [from, to) alone.
func treeOver(v *store.View, code trust.Province, from, to uint64) (*statuslog.Tree, error) {
	tree := statuslog.NewTree()
	err := state.EachLeaf(v, code, from, to, func(raw []byte) error {
		tree.Append(raw)
		return nil
	})
	if err == nil && tree.Size() != to-from {
		err = fmt.Errorf("the database has %d leaves from %d on, want %d", tree.Size(), from, to-from)
	}

	return tree, err
}

// checkRoot compares the computed root with the tree that heads are made from. A new epoch may have
// replaced leaves during the pass, so checkRoot rereads all leaves from one view before it reports
// a fault.
func (a *Auditor) checkRoot(v *store.View, code trust.Province, log state.StoredLog) error {
	if a.at.tree.Root() == log.Tree.Root() {
		return nil
	}

	again, err := treeOver(v, code, 0, log.Tree.Size())
	if err == nil && again.Root() != log.Tree.Root() {
		err = fmt.Errorf("%d leaves have root %s, want %s", again.Size(), again.Root().Short(), log.Tree.Root().Short())
	}

	if err != nil {
		return faulty(err, "the tree of the log of %s", code)
	}

	return nil
}
