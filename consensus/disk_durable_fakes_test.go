package consensus

import (
	"fmt"
	"regexp"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/internal/replica"
)

// An injector fails one durable step of a node's file system, Raft log or snapshots. It ignores
// steps after the simulated exit, when the files have been copied.
type injector struct {
	mu    sync.Mutex
	steps map[string]int // count by kind
	kind  string         // of the step that fails; empty: none
	at    int            // which of its kind, from 1
	fault consensustest.Fault
	hit   string // the step that failed
	ended bool
	watch func() // called before each step; may be nil
}

// next returns the fault for a step. The caller holds mu.
func (i *injector) next(kind string) consensustest.Fault {
	if i.ended {
		return consensustest.NoFault
	}

	if i.watch != nil {
		i.watch()
	}

	if i.steps == nil {
		i.steps = map[string]int{}
	}

	i.steps[kind]++
	if kind != i.kind || i.steps[kind] != i.at {
		return consensustest.NoFault
	}

	i.hit = kind
	return i.fault
}

// do performs a step on the Raft log, one at a time.
func (i *injector) do(kind string, step func() error) error {
	i.mu.Lock()
	defer i.mu.Unlock()

	fault := i.next(kind)
	if fault == consensustest.FailBefore {
		return fmt.Errorf("%s: %w", kind, consensustest.ErrInjected)
	}

	err := step()
	if err == nil && fault == consensustest.FailAfter {
		err = fmt.Errorf("%s: %w", kind, consensustest.ErrInjected)
	}

	return err
}

var numbers_ = regexp.MustCompile(`\d+`)

// inDatabase are the files of package store, whose tests fail their steps one by one.
var inDatabase = regexp.MustCompile(`^data/state(/|$)`)

// files wraps a file system. Steps inside the databases never fail here.
func (i *injector) files(fs vfs.FS) vfs.FS {
	return consensustest.NewFaultyFS(fs, func(op consensustest.Op) consensustest.Fault {
		i.mu.Lock()
		defer i.mu.Unlock()

		if inDatabase.MatchString(op.Path) || i.ended {
			if i.watch != nil && !i.ended {
				i.watch()
			}

			return consensustest.NoFault
		}

		return i.next(op.Kind + " " + numbers_.ReplaceAllString(op.Path, "N"))
	})
}

// stepLogs is a Raft log whose steps fail.
type stepLogs struct {
	replica.LogStore
	i *injector
}

func (l stepLogs) StoreLog(e *raft.Log) error { return l.StoreLogs([]*raft.Log{e}) }

func (l stepLogs) StoreLogs(e []*raft.Log) error {
	return l.i.do("store logs", func() error { return l.LogStore.StoreLogs(e) })
}

func (l stepLogs) DeleteRange(low, high uint64) error {
	return l.i.do("truncate log", func() error { return l.LogStore.DeleteRange(low, high) })
}

func (l stepLogs) Set(key, value []byte) error {
	return l.i.do("set "+string(key), func() error { return l.LogStore.Set(key, value) })
}

func (l stepLogs) SetUint64(key []byte, value uint64) error {
	if had, err := l.LogStore.GetUint64(key); err == nil && had == value {
		return nil // Raft writes its term again when it starts
	}

	return l.i.do("set "+string(key), func() error { return l.LogStore.SetUint64(key, value) })
}
