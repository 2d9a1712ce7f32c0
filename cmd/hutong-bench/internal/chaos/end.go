package chaos

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/statuslog"
)

// An end is the log as the nodes hold it when all is over.
type end struct {
	batches   []batch        // by position
	roots     []trust.Digest // of the first n batches, at n
	positions map[handle]receipt
}

// A batch is one entry of the log.
type batch struct {
	authority string
	number    uint64
	operator  bool // signed by the cluster
	recorded  trust.Time
	digest    trust.Digest
	handles   []handle // of its events; the zero handle for one that no client ever spoke of
}

func (e *end) size() uint64 { return uint64(len(e.batches)) }

// locate notes where each handle stands; one that is there twice, where it stands first.
func (e *end) locate() {
	e.positions = map[handle]receipt{}
	for position, b := range e.batches {
		for _, one := range b.handles {
			if _, twice := e.positions[one]; !twice {
				e.positions[one] = receipt{number: b.number, position: uint64(position), recorded: b.recorded, digest: b.digest}
			}
		}
	}
}

// end reads the log from the disks of all nodes, which must have ended. A write of unknown outcome may have taken effect
// after the nodes agreed, so one may hold more than another; none holds anything else, nor less than was agreed.
func (c *cluster) end(h *history, a agreement) (end, error) {
	var longest [][]byte
	logs := make([][][]byte, len(c.nodes))
	for i, n := range c.nodes {
		leaves, err := readLeaves(filepath.Join(n.data, "state"))
		if err != nil {
			return end{}, fmt.Errorf("reading the log of node %s from its disk: %w", n.id, err)
		}
		if logs[i] = leaves; len(leaves) > len(longest) {
			longest = leaves
		}
	}
	var wrong []error
	for i, leaves := range logs {
		if uint64(len(leaves)) < a.log.Size {
			wrong = append(wrong, fmt.Errorf("node %d holds %d batches on its disk, all nodes had agreed on %d", i+1, len(leaves), a.log.Size))
		}
		for position, leaf := range leaves {
			if !bytes.Equal(leaf, longest[position]) {
				wrong = append(wrong, fmt.Errorf("node %d holds another leaf at position %d than others", i+1, position))
				break
			}
		}
	}
	if len(wrong) > 0 {
		return end{}, fmt.Errorf("%w: %w", ErrWrong, errors.Join(wrong...))
	}
	e, err := endOf(longest, h)
	if err == nil && e.roots[a.log.Size] != a.log.Root {
		err = fmt.Errorf("%w: the root of %d batches is %s, all nodes had said %s", ErrWrong, a.log.Size, e.roots[a.log.Size], a.log.Root)
	}
	return e, err
}

// endOf makes an end of the leaves of a log.
func endOf(leaves [][]byte, h *history) (e end, err error) {
	known := map[trust.Subject]handle{}
	for _, w := range h.writes {
		for _, one := range w.handles() {
			known[statuslog.HandleSubject(one[:])] = one
		}
	}
	tree := statuslog.NewTree()
	e.roots = append(e.roots, tree.Root())
	for _, raw := range leaves {
		tree.Append(raw)
		e.roots = append(e.roots, tree.Root())
		leaf, err := statuslog.ReadLeaf(raw)
		if err != nil {
			return e, err
		}
		signed, err := statuslog.ReadBatch(leaf.Signed)
		if err != nil {
			return e, err
		}
		b := batch{authority: signed.Authority, number: signed.Number, operator: signed.Operator, recorded: leaf.Recorded, digest: signed.Digest}
		for _, event := range signed.Events {
			b.handles = append(b.handles, known[event.Subject])
		}
		e.batches = append(e.batches, b)
	}
	e.locate()
	return e, nil
}

// readLeaves returns the leaves of the province's log in the database in dir.
func readLeaves(dir string) (leaves [][]byte, err error) {
	s, err := store.Open(store.Config{Dir: dir, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	v, err := s.View()
	if err != nil {
		return nil, err
	}
	defer v.Close()
	l, there, err := state.LogOf(v, code)
	if err != nil || !there {
		return nil, fmt.Errorf("the database has a log of %s: %v: %w", code, there, err)
	}
	size := l.Tree.Size()
	err = v.Scan(store.LeafKey(code, l.Generation, 0), store.LeafKey(code, l.Generation, size), func(_, raw []byte) error {
		leaves = append(leaves, bytes.Clone(raw))
		return nil
	})
	if err == nil && uint64(len(leaves)) != size {
		err = fmt.Errorf("the database holds %d leaves, want %d", len(leaves), size)
	}
	return leaves, err
}
