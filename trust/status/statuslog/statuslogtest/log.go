// Package statuslogtest builds status logs in memory from given leaves, for tests that need a
// Merkle tree but no cluster. Only tests import it.
package statuslogtest

import (
	"fmt"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// NewSide returns the log that has exactly these leaves, to be compared with another log.
func NewSide(t testing.TB, leaves [][]byte) statuslog.LogSide {
	t.Helper()
	type nodeID struct {
		level uint
		index uint64
	}
	nodes := map[nodeID]trust.Digest{}
	tree := statuslog.NewTree()
	for _, leaf := range leaves {
		tree.AppendWithVisitor(leaf, func(n statuslog.Node) { nodes[nodeID{n.Level, n.Index}] = n.Hash })
	}

	return statuslog.LogSide{
		Log: national.LogState{Size: tree.Size(), Root: tree.Root()},
		FetchLeaf: func(index uint64) (statuslog.Inclusion, error) {
			path, err := statuslog.SubtreePath(
				0,
				index,
				tree.Size(),
				func(level uint, index uint64) (trust.Digest, error) {
					d, ok := nodes[nodeID{level, index}]
					if !ok {
						return d, fmt.Errorf("no node %d of level %d in a log of %d leaves", index, level, tree.Size())
					}

					return d, nil
				},
			)
			if err != nil {
				return statuslog.Inclusion{}, err
			}

			return statuslog.Inclusion{Leaf: leaves[index], Path: path}, nil
		},
	}
}

// FindFork returns the first place where two logs differ.
func FindFork(t testing.TB, a, b [][]byte) *statuslog.Fork {
	t.Helper()
	fork, err := statuslog.FindFork(NewSide(t, a), NewSide(t, b))
	if err != nil || fork == nil {
		t.Fatalf("FindFork() = %v, %v, want a fork", fork, err)
	}

	return fork
}
