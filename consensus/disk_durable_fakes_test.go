package consensus

import (
	"bytes"
	"fmt"
	"regexp"
	"runtime/debug"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/internal/replica"
)

// A faultInjector fails one durable step of a node's file system, Raft log or snapshots. It ignores
// steps after the simulated exit, when the files have been copied.
type faultInjector struct {
	mu         sync.Mutex
	stepCounts map[string]int // count by kind
	kind       string         // of the step that fails; empty: none
	occurrence int            // which of its kind, from 1
	fault      consensustest.Fault
	failedStep string // the step that failed
	exited     bool
	beforeStep func() // called before each step; may be nil
}

// nextFault returns the fault for a step. The caller holds mu.
func (i *faultInjector) nextFault(kind string) consensustest.Fault {
	if i.exited {
		return consensustest.NoFault
	}

	if i.beforeStep != nil {
		i.beforeStep()
	}

	if i.stepCounts == nil {
		i.stepCounts = map[string]int{}
	}

	i.stepCounts[kind]++
	if kind != i.kind || i.stepCounts[kind] != i.occurrence {
		return consensustest.NoFault
	}

	i.failedStep = kind
	return i.fault
}

// runStep performs a step on the Raft log, one at a time.
func (i *faultInjector) runStep(kind string, step func() error) error {
	i.mu.Lock()
	defer i.mu.Unlock()

	fault := i.nextFault(kind)
	if fault == consensustest.FailBefore {
		return fmt.Errorf("%s: %w", kind, consensustest.ErrInjected)
	}

	err := step()
	if err == nil && fault == consensustest.FailAfter {
		err = fmt.Errorf("%s: %w", kind, consensustest.ErrInjected)
	}

	return err
}

var digitsPattern = regexp.MustCompile(`\d+`)

// databasePathPattern matches the files of package store, which has its own fault injection tests.
var databasePathPattern = regexp.MustCompile(`^data/state(/|$)`)

// wrapFS wraps a file system. Steps inside the databases never fail here.
func (i *faultInjector) wrapFS(fs vfs.FS) vfs.FS {
	return consensustest.NewFaultyFS(fs, func(op consensustest.Op) consensustest.Fault {
		i.mu.Lock()
		defer i.mu.Unlock()

		if databasePathPattern.MatchString(op.Path) || i.exited {
			if i.beforeStep != nil && !i.exited {
				i.beforeStep()
			}

			return consensustest.NoFault
		}

		kind := op.Kind + " " + digitsPattern.ReplaceAllString(op.Path, "N")
		if kind == "sync data/" && isSavingAuditProgress() {
			kind += " for audit.json"
		}

		return i.nextFault(kind)
	})
}

// isSavingAuditProgress reports whether the audit is the caller. The audit runs in the background, so its
// syncs of the data directory can come before or after the node's own.
func isSavingAuditProgress() bool {
	return bytes.Contains(debug.Stack(), []byte("audit.(*Auditor).saveProgress"))
}

// faultyLogStore is a Raft log whose steps fail.
type faultyLogStore struct {
	replica.LogStore
	injector *faultInjector
}

func (l faultyLogStore) StoreLog(e *raft.Log) error { return l.StoreLogs([]*raft.Log{e}) }

func (l faultyLogStore) StoreLogs(e []*raft.Log) error {
	return l.injector.runStep("store logs", func() error { return l.LogStore.StoreLogs(e) })
}

func (l faultyLogStore) DeleteRange(low, high uint64) error {
	return l.injector.runStep("truncate log", func() error { return l.LogStore.DeleteRange(low, high) })
}

func (l faultyLogStore) Set(key, value []byte) error {
	return l.injector.runStep("set "+string(key), func() error { return l.LogStore.Set(key, value) })
}

func (l faultyLogStore) SetUint64(key []byte, value uint64) error {
	if stored, err := l.LogStore.GetUint64(key); err == nil && stored == value {
		return nil // Raft writes its term again when it starts
	}

	return l.injector.runStep("set "+string(key), func() error { return l.LogStore.SetUint64(key, value) })
}
