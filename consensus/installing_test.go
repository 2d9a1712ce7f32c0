package consensus

import (
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// An incoming snapshot reports its progress and changes nothing until it is adopted. A truncated or corrupt one changes nothing at all.
func TestInstalling(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, nil)
		c.begin()
		m := c.leader()
		c.push(1, "first")
		c.published()
		meta, stream, err := m.core.Snapshots().Open("state")
		if err != nil {
			t.Fatal(err)
		}
		archive, err := io.ReadAll(stream)
		if err != nil || int64(len(archive)) != meta.Size {
			t.Fatalf("the archive has %d bytes, %v, want %d", len(archive), err, meta.Size)
		}
		stream.Close()
		want, files := m.digest(t), len(must(t, m.fs.List, "data/state"))
		create := func() raft.SnapshotSink {
			s, err := m.core.Snapshots().Create(1, meta.Index, meta.Term, meta.Configuration, meta.ConfigurationIndex, nil)
			if err != nil {
				t.Fatal(err)
			}
			return s
		}
		for at := 0; at < len(archive); at += 1 + len(archive)/60 {
			for _, spoil := range []bool{true, false} {
				bad := append([]byte(nil), archive...)
				if spoil {
					bad[at] ^= 4
				} else {
					bad = bad[:at]
				}
				s := create()
				if _, err := s.Write(bad); err != nil || spoil && at%2 == 0 {
					s.Cancel()
				} else if err := s.Close(); err == nil && at > 0 {
					t.Errorf("Close() with byte %d spoilt=%v = nil, want an error", at, spoil)
				}
				if m.Health().Installing != nil {
					t.Errorf("after byte %d spoilt=%v a snapshot is still on its way", at, spoil)
				}
			}
		}
		if got, n := m.digest(t), len(must(t, m.fs.List, "data/state")); got != want || n != files {
			t.Errorf("after spoilt snapshots the state is %s in %d files, want %s in %d", got, n, want, files)
		}
		s := create()
		if _, err := s.Write(archive[:len(archive)/2]); err != nil {
			t.Fatal(err)
		}
		synctest.Wait() // the header is read
		now := m.Health().Installing
		if now == nil || now.Phase != "receiving" || now.Received != uint64(len(archive)/2) || now.Expected != uint64(len(archive)) || now.Entry != meta.Index {
			t.Errorf("Installing() half way = %+v, want %d of %d bytes up to entry %d", now, len(archive)/2, len(archive), meta.Index)
		}
		if _, err := s.Write(archive[len(archive)/2:]); err != nil {
			t.Fatal(err)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		if now := m.Health().Installing; now.Phase != "installing" {
			t.Errorf("phase of a whole snapshot = %q, want %q", now.Phase, "installing")
		}
		if got := m.digest(t); got != want {
			t.Errorf("the state before the snapshot is adopted = %s, want %s", got, want)
		}
	})
}

// After a power loss at any point of an installation, the node has the old or the new state and catches up.
func TestCrashWhileInstalling(t *testing.T) {
	tier.Integration.Require(t)
	outcomes := map[string]int{}
	// The stride is small enough to reach writes after the switch.
	for stop, whole := 1, false; !whole; stop += 1 + min(stop, 20)/10 {
		synctest.Test(t, func(t *testing.T) {
			crash := &crashing{t: t, at: stop}
			c := startCluster(t, 3, func(cfg *Config) {
				cfg.SnapshotThreshold, cfg.SnapshotInterval, cfg.TrailingLogs = 10, time.Second, 2
				cfg.FS = errorfs.Wrap(cfg.FS, errorfs.InjectorFunc(crash.inject))
			})
			c.begin()
			m := c.follower()
			c.settle()
			c.cut(m)
			if err := m.core.Store().Sync(); err != nil { // or the old state would be the empty one until the log is replayed
				t.Fatal(err)
			}
			for number := range uint64(30) {
				if _, err := c.leader().AppendBatch(t.Context(), c.world.Provinces[own].Batch(number+1, consensustest.Revoked(fmt.Sprint(number)))); err != nil {
					t.Fatal(err)
				}
				time.Sleep(200 * time.Millisecond)
			}
			crash.snapshots = m.core.Snapshots()
			crash.node.Store(m)
			c.join(m)
			c.eventually("the end of the installation", func() bool { return m.core.Store().Restored() > 0 })
			crash.node.Store(nil)
			c.cut(m)
			c.stop(m)
			if crash.fs != nil {
				m.fs, m.logs = crash.fs, crash.logs
			}
			c.start(m)
			before := m.View().Provinces[own].Log.Size
			outcomes[fmt.Sprintf("crashed=%v new=%v", crash.fs != nil, before >= 28)]++
			c.checkEqual()
			whole = crash.fs == nil // it makes fewer changes than that
		})
	}
	if outcomes["crashed=true new=false"] == 0 || outcomes["crashed=true new=true"] == 0 {
		t.Errorf("after crashes %v, want the old state and the new one, each seen", outcomes)
	}
}

// crashing copies the files and the log of a node before its at-th change of a file.
type crashing struct {
	t    *testing.T
	node atomic.Pointer[node] // nil: none
	at   int

	snapshots *replica.Snapshots // of node; the other nodes read it while that one stops

	mu   sync.Mutex
	seen int
	fs   *vfs.MemFS
	logs *raft.InmemStore
}

func (c *crashing) inject(op errorfs.Op) error {
	m := c.node.Load()
	if m == nil || op.Kind.ReadOrWrite() != errorfs.OpIsWrite || strings.HasSuffix(op.Path, "canary") {
		return nil
	}
	if c.snapshots.Installing() == nil { // the other nodes write too, but receive no snapshot
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.seen++; c.seen == c.at {
		c.logs = copyLogs(m.logs)
		c.fs = m.fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50, RNG: rand.New(rand.NewPCG(uint64(c.at), 1))})
	}
	return nil
}
