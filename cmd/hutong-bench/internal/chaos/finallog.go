package chaos

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A finalLog is the log on the nodes' disks after a run.
type finalLog struct {
	batches   []batch        // by position
	roots     []trust.Digest // roots[n] is the root of the first n batches
	positions map[handle]receipt
}

// A batch is one entry of the log.
type batch struct {
	authority string
	number    uint64
	operator  bool // signed by the cluster
	recorded  trust.Time
	digest    trust.Digest
	handles   []handle // one per event; zero if no client sent the event
}

func (e *finalLog) size() uint64 { return uint64(len(e.batches)) }

// locate fills positions with the first occurrence of each handle.
func (e *finalLog) locate() {
	e.positions = map[handle]receipt{}
	for position, b := range e.batches {
		for _, one := range b.handles {
			if _, twice := e.positions[one]; !twice {
				e.positions[one] = receipt{
					number:   b.number,
					position: uint64(position),
					recorded: b.recorded,
					digest:   b.digest,
				}
			}
		}
	}
}

// readFinalLog reads the log from the disks of the stopped nodes. A write with an unknown outcome
// can take effect after the nodes agreed, so the lengths may differ. Each log must be a prefix of
// the longest one and at least as long as agreed.
func (c *cluster) readFinalLog(h *history, a agreement) (finalLog, error) {
	var longest [][]byte
	logs := make([][][]byte, len(c.nodes))
	for i, n := range c.nodes {
		leaves, err := readLeaves(filepath.Join(n.DataDir(), "state"))
		if err != nil {
			return finalLog{}, fmt.Errorf("reading the log of node %s from its disk: %w", n.Name, err)
		}

		logs[i] = leaves
		if len(leaves) > len(longest) {
			longest = leaves
		}
	}

	var wrong []error
	for i, leaves := range logs {
		if uint64(len(leaves)) < a.log.Size {
			wrong = append(
				wrong,
				fmt.Errorf("node %d has %d batches on disk, but all nodes had agreed on %d",
					i+1, len(leaves), a.log.Size),
			)
		}

		for position, leaf := range leaves {
			if !bytes.Equal(leaf, longest[position]) {
				wrong = append(wrong, fmt.Errorf("node %d has a different leaf at position %d", i+1, position))
				break
			}
		}
	}

	if len(wrong) > 0 {
		return finalLog{}, fmt.Errorf("%w: %w", ErrWrong, errors.Join(wrong...))
	}

	e, err := parseFinalLog(longest, h)
	if err == nil && e.roots[a.log.Size] != a.log.Root {
		err = fmt.Errorf("%w: the root of %d batches is %s, but all nodes had reported %s",
			ErrWrong, a.log.Size, e.roots[a.log.Size], a.log.Root)
	}

	return e, err
}

func parseFinalLog(leaves [][]byte, h *history) (e finalLog, err error) {
	known := h.handles()
	tree := statuslog.NewTree()
	e.roots = append(e.roots, tree.Root())
	for _, raw := range leaves {
		tree.Append(raw)
		e.roots = append(e.roots, tree.Root())
		leaf, err := statuslog.ReadLeaf(raw)
		if err != nil {
			return e, err
		}

		signed, err := statuslog.ReadBatch(leaf.RawBatch)
		if err != nil {
			return e, err
		}

		b := batch{
			authority: signed.Authority,
			number:    signed.Number,
			operator:  signed.Operator,
			recorded:  leaf.Recorded,
			digest:    signed.Digest,
		}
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

	l, found, err := state.LoadLog(v, code)
	if err != nil || !found {
		return nil, fmt.Errorf("reading the log of %s (found: %v): %w", code, found, err)
	}

	size := l.Tree.Size()
	err = state.EachLeaf(v, code, 0, size, func(raw []byte) error {
		leaves = append(leaves, bytes.Clone(raw))
		return nil
	})
	if err == nil && uint64(len(leaves)) != size {
		err = fmt.Errorf("the database has %d leaves, want %d", len(leaves), size)
	}

	return leaves, err
}
