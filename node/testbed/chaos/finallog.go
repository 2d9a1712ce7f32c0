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
	batches          []batch        // by position
	roots            []trust.Digest // roots[n] is the root of the first n batches
	receiptsByHandle map[handle]receipt
}

// A batch is one entry of the log.
type batch struct {
	authority        string
	number           uint64
	isOperatorSigned bool // signed by the cluster
	recordedAt       trust.Time
	digest           trust.Digest
	handles          []handle // one per event; zero if no client sent the event
}

func (l *finalLog) size() uint64 { return uint64(len(l.batches)) }

// indexHandles fills receiptsByHandle with the first occurrence of each handle.
func (l *finalLog) indexHandles() {
	l.receiptsByHandle = map[handle]receipt{}
	for position, b := range l.batches {
		for _, eventHandle := range b.handles {
			if _, isDuplicate := l.receiptsByHandle[eventHandle]; !isDuplicate {
				l.receiptsByHandle[eventHandle] = receipt{
					number:     b.number,
					position:   uint64(position),
					recordedAt: b.recordedAt,
					digest:     b.digest,
				}
			}
		}
	}
}

// readFinalLog reads the log from the disks of the stopped nodes. A write with an unknown outcome
// can take effect after the nodes agreed, so the lengths may differ. Each log must be a prefix of
// the longest one and at least as long as agreed.
func (c *cluster) readFinalLog(h *history, agreed agreedState) (finalLog, error) {
	var longestLog [][]byte
	logs := make([][][]byte, len(c.nodes))
	for i, n := range c.nodes {
		leaves, err := readLeaves(filepath.Join(n.DataDir(), "state"))
		if err != nil {
			return finalLog{}, fmt.Errorf("reading the log of node %s from its disk: %w", n.Name, err)
		}

		logs[i] = leaves
		if len(leaves) > len(longestLog) {
			longestLog = leaves
		}
	}

	var violations []error
	for i, leaves := range logs {
		if uint64(len(leaves)) < agreed.log.Size {
			violations = append(
				violations,
				fmt.Errorf("node %d has %d batches on disk, but all nodes had agreed on %d",
					i+1, len(leaves), agreed.log.Size),
			)
		}

		for position, leaf := range leaves {
			if !bytes.Equal(leaf, longestLog[position]) {
				violations = append(
					violations,
					fmt.Errorf("node %d has a different leaf at position %d", i+1, position),
				)
				break
			}
		}
	}

	if len(violations) > 0 {
		return finalLog{}, fmt.Errorf("%w: %w", ErrViolation, errors.Join(violations...))
	}

	final, err := parseFinalLog(longestLog, h)
	if err != nil {
		return final, err
	}

	if final.roots[agreed.log.Size] != agreed.log.Root {
		return final, fmt.Errorf("%w: the root of %d batches is %s, but all nodes had reported %s",
			ErrViolation, agreed.log.Size, final.roots[agreed.log.Size], agreed.log.Root)
	}

	return final, nil
}

func parseFinalLog(leaves [][]byte, h *history) (final finalLog, err error) {
	handlesBySubject := h.handlesBySubject()
	tree := statuslog.NewTree()
	final.roots = append(final.roots, tree.Root())
	for _, raw := range leaves {
		tree.Append(raw)
		final.roots = append(final.roots, tree.Root())
		leaf, err := statuslog.ReadLeaf(raw)
		if err != nil {
			return final, err
		}

		parsedBatch, err := statuslog.ReadBatch(leaf.RawBatch)
		if err != nil {
			return final, err
		}

		b := batch{
			authority:        parsedBatch.Authority,
			number:           parsedBatch.Number,
			isOperatorSigned: parsedBatch.Operator,
			recordedAt:       leaf.Recorded,
			digest:           parsedBatch.Digest,
		}
		for _, event := range parsedBatch.Events {
			b.handles = append(b.handles, handlesBySubject[event.Subject])
		}

		final.batches = append(final.batches, b)
	}

	final.indexHandles()
	return final, nil
}

// readLeaves returns the leaves of the province's log in the database in dir.
func readLeaves(dir string) (leaves [][]byte, err error) {
	stateStore, err := store.Open(store.Config{Dir: dir, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return nil, err
	}

	defer func() { err = errors.Join(err, stateStore.Close()) }()

	view, err := stateStore.View()
	if err != nil {
		return nil, err
	}
	defer view.Close()

	statusLog, found, err := state.LoadLog(view, localProvince)
	if err != nil {
		return nil, fmt.Errorf("reading the log of %s: %w", localProvince, err)
	}

	if !found {
		return nil, fmt.Errorf("the log of %s is missing", localProvince)
	}

	size := statusLog.Tree.Size()
	err = state.EachLeaf(view, localProvince, 0, size, func(raw []byte) error {
		leaves = append(leaves, bytes.Clone(raw))
		return nil
	})
	if err != nil {
		return leaves, err
	}

	if uint64(len(leaves)) != size {
		return leaves, fmt.Errorf("the database has %d leaves, expected %d", len(leaves), size)
	}

	return leaves, nil
}
