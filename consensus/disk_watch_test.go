package consensus

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/internal/replica"
)

// diskFaults injects disk faults into nodes and records their exit codes.
type diskFaults struct {
	mu        sync.Mutex
	hung      map[string]chan struct{} // by node: syncs of the canary wait for it
	full      map[string]bool          // by node: writes to the Raft log fail
	exitCodes map[string]int
}

func newDiskFaults() *diskFaults {
	return &diskFaults{hung: map[string]chan struct{}{}, full: map[string]bool{}, exitCodes: map[string]int{}}
}

func (faults *diskFaults) configure(cfg *Config) {
	id := cfg.NodeID
	cfg.FS = errorfs.Wrap(cfg.FS, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileSync && strings.HasSuffix(op.Path, "canary") {
			faults.mu.Lock()
			hung := faults.hung[id]
			faults.mu.Unlock()
			if hung != nil {
				<-hung
			}
		}

		return nil
	}))

	cfg.LogStore = fullDiskLogStore{cfg.LogStore, func() bool {
		faults.mu.Lock()
		defer faults.mu.Unlock()
		return faults.full[id]
	}}

	cfg.Exit = func(code int) {
		faults.mu.Lock()
		defer faults.mu.Unlock()
		if _, hasExited := faults.exitCodes[id]; !hasExited {
			faults.exitCodes[id] = code
		}
	}
}

func (faults *diskFaults) exitCode(id string) int {
	faults.mu.Lock()
	defer faults.mu.Unlock()
	return faults.exitCodes[id]
}

// fullDiskLogStore is a Raft log on a disk that may be full.
type fullDiskLogStore struct {
	replica.LogStore
	isFull func() bool
}

// StoreLogs implements raft.LogStore.
func (f fullDiskLogStore) StoreLogs(l []*raft.Log) error {
	if f.isFull() {
		return fmt.Errorf("write log.db: %w", syscall.ENOSPC)
	}

	return f.LogStore.StoreLogs(l)
}

// A leader with a hung disk would keep sending heartbeats (hashicorp/raft#503, #666). It steps down
// and exits within seconds.
func TestHungDisk(t *testing.T) {
	for _, leading := range []bool{true, false} {
		t.Run(fmt.Sprintf("leading=%v", leading), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				faults := newDiskFaults()
				c := startCluster(t, 3, faults.configure)
				m := c.leader()
				if !leading {
					m = c.follower()
				}

				release := make(chan struct{})
				defer close(release)

				faults.mu.Lock()
				faults.hung[m.id] = release
				faults.mu.Unlock()
				start := time.Now()
				c.waitFor("a disk problem", func() bool { return m.Health().DiskProblem != "" })
				c.waitFor("the process to exit", func() bool { return faults.exitCode(m.id) != 0 })
				if got := faults.exitCode(m.id); got != ExitDiskHung {
					t.Errorf("exit code %d, want %d", got, ExitDiskHung)
				}

				if took := time.Since(start); took > 10*time.Second {
					t.Errorf("the process ended after %s, want 10 s at most", took)
				}

				if _, _, self := m.Leader(); self {
					t.Error("it led until its process ended, want another leader before")
				}

				if _, err := m.AppendBatch(t.Context(), nil); err == nil {
					t.Error("AppendBatch() on the stopped node succeeded")
				}

				if err := m.replica.Supervisor().Failure(); err == nil || !strings.Contains(err.Error(), "dmesg") {
					t.Errorf("it stopped for %v, want the remedy in it", err)
				}
			})
		})
	}
}

// A full disk exits the process before the write is acknowledged, and the cluster continues.
func TestFullRaftLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		faults := newDiskFaults()
		c := startCluster(t, 3, faults.configure)
		c.publishInitialLists()
		m := c.leader()
		faults.mu.Lock()
		faults.full[m.id] = true
		faults.mu.Unlock()
		signed := c.world.Provinces[local].SignBatch(1, consensustest.Revocation("a"))
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()

		receipt, err := m.AppendBatch(ctx, signed)
		if !errors.Is(err, ErrUnknownOutcome) && !errors.Is(err, ErrStopped) && !errors.Is(err, ErrNoLeader) {
			t.Errorf("AppendBatch() on a full disk = %+v, %v, want an error that promises nothing", receipt, err)
		}

		c.waitFor("the process to exit", func() bool { return faults.exitCode(m.id) != 0 })
		if got := faults.exitCode(m.id); got != ExitDiskFull {
			t.Fatalf("exit code %d, want %d", got, ExitDiskFull)
		}

		if err := m.replica.Supervisor().Failure(); err == nil || !strings.Contains(err.Error(), "--free-reserve") {
			t.Errorf("it stopped for %v, want the remedy in it", err)
		}

		c.disconnect(m) // as its process is gone
		if _, err := c.leader().AppendBatch(t.Context(), signed); err != nil {
			t.Errorf("AppendBatch() on the others = %v", err)
		}
	})
}
