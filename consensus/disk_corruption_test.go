//go:build integration

package consensus

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// stoppedNode has the files, Raft log and state digest of a stopped node.
type stoppedNode struct {
	fs      *vfs.MemFS
	logs    *raft.InmemStore
	digest  string
	applied uint64
}

// runAndStopNode runs a node twice, so that it has tables, a Pebble log and a truncated Raft log. If
// crashed is set, the node is not closed.
func runAndStopNode(t *testing.T, c *cluster, crashed bool) *stoppedNode {
	m := c.leader()
	const first = 2
	for number := range uint64(first) {
		c.revokeHandleInBatch(fmt.Sprint(number), number+1)
	}

	c.waitForPublication()
	if err := m.replica.Raft().Snapshot().Error(); err != nil {
		t.Fatal(err)
	}

	c.stop(m)
	c.start(m)
	c.leader() // waits for the election
	c.revokeHandleInBatch("second", first+1)
	c.waitForPublication()
	if err := m.replica.Raft().Snapshot().Error(); err != nil {
		t.Fatal(err)
	}

	c.revokeHandleInBatch("third", first+2)
	c.waitForPublication()
	m.cancelRun() // nothing is proposed any more
	<-m.runErr
	m.runErr <- nil
	synctest.Wait()
	stopped := &stoppedNode{digest: m.stateDigest(t), applied: m.View().AppliedIndex}
	if !crashed {
		c.stop(m)
	}

	stopped.fs = m.fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(1, 1))})
	stopped.logs = copyLogs(m.logs)
	c.stop(m) // or it would audit its state in every second that the test waits
	return stopped
}

// listFilesRecursively lists the files below a directory.
func listFilesRecursively(t *testing.T, fs vfs.FS, dir string) []string {
	var files []string
	for _, name := range mustList(t, fs.List, dir) {
		path := fs.PathJoin(dir, name)
		info, err := fs.Stat(path)
		if err != nil {
			t.Fatal(err)
		}

		if info.IsDir() {
			files = append(files, listFilesRecursively(t, fs, path)...)
		} else {
			files = append(files, path)
		}
	}

	return files
}

func readFile(t *testing.T, fs vfs.FS, path string) []byte {
	t.Helper()
	f, err := fs.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()

	b, err := io.ReadAll(f)
	if err != nil {
		t.Fatal(err)
	}

	return b
}

// corruptVariants returns corrupt variants of a file: removed, truncated, one bit flipped.
func corruptVariants(content []byte) map[string][]byte {
	all := map[string][]byte{"missing": nil}
	cuts := 4
	flips := 8
	if len(content) < 1024 {
		flips = 24
	}

	if tier.Long {
		cuts = 100
		flips = 4000
	}

	for i := range min(cuts, len(content)) {
		size := len(content) * i / cuts
		all[fmt.Sprintf("cut to %d of %d bytes", size, len(content))] = content[:size:size]
	}

	random := rand.New(rand.NewPCG(3, uint64(len(content))))
	for i := range min(flips, len(content)) {
		at := len(content) * i / min(flips, len(content))
		bad := bytes.Clone(content)
		bad[at] ^= 1 << random.IntN(8)
		all[fmt.Sprintf("a bit flipped in byte %d of %d", at, len(content))] = bad
	}

	return all
}

// Each file of a stopped or crashed node is removed, truncated or has a bit flipped, and the node
// is started. It must refuse to open and name a remedy ("refused"), exit as corrupt at the first
// read ("stopped"), or have exactly its former state ("unaffected").
func TestCorruptFiles(t *testing.T) {
	for _, crashed := range []bool{false, true} {
		t.Run(fmt.Sprintf("crashed=%v", crashed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := startCluster(t, 1, func(cfg *Config) {
					cfg.TrailingLogs = 1
					cfg.AuditInterval = time.Second
				})

				c.publishInitialLists()
				stopped := runAndStopNode(t, c, crashed)
				outcomes := map[string]int{}
				for _, path := range listFilesRecursively(t, stopped.fs, "data") {
					switch name := stopped.fs.PathBase(path); {
					case name == "LOCK", name == "canary", name == "reserve":
						continue // they are empty
					}

					for what, content := range corruptVariants(readFile(t, stopped.fs, path)) {
						outcome := c.assertCorruptionIsHandled(stopped, path, what, content)
						outcomes[outcome]++
						if testing.Verbose() {
							t.Log(path, what, outcome)
						}
					}
				}

				if outcomes["refused"] < 50 || outcomes["unaffected"] < 10 {
					t.Errorf("outcomes = %v, want some of each: the test shows nothing", outcomes)
				}

				t.Log(outcomes)
			})
		})
	}
}

// assertCorruptionIsHandled starts a node with one corrupt file, and returns the outcome:
// "refused", "stopped" or "unaffected".
func (c *cluster) assertCorruptionIsHandled(stopped *stoppedNode, path, what string, content []byte) string {
	t := c.t
	fs := stopped.fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(1, 1))})
	if content == nil {
		if err := fs.Remove(path); err != nil {
			t.Fatal(err)
		}
	} else if err := overwriteFile(fs, path, content); err != nil {
		t.Fatal(err)
	}

	m := &node{id: "n1", members: c.nodes[0].members, fs: fs, logs: copyLogs(stopped.logs)}
	_, m.transport = raft.NewInmemTransport(m.address())
	cfg := c.config(m)
	cfg.AuditRate = auditDisabled
	var exit atomic.Int32
	cfg.Exit = func(code int) { exit.CompareAndSwap(0, int32(code)) }
	r, err := Open(cfg)
	if err != nil {
		var stopErr *StopError
		if !errors.Is(err, ErrWrongDir) && (!errors.As(err, &stopErr) || stopErr.Code != ExitCorruptState) {
			t.Errorf("Open(%s %s) = %v, want exit code %d, or ErrWrongDir", path, what, err, ExitCorruptState)
		}

		if !strings.Contains(err.Error(), "data") ||
			(!strings.Contains(err.Error(), "new id") &&
				!strings.Contains(err.Error(), "correct the configuration") &&
				!strings.Contains(err.Error(), "a different directory") &&
				!strings.Contains(err.Error(), "empty directory") &&
				!strings.Contains(err.Error(), "version of hutong") &&
				!strings.Contains(err.Error(), "a newer release")) {
			t.Errorf("Open(%s %s) = %v, want the place and the remedy", path, what, err)
		}

		// a pending timer keeps the refused database in memory, and thousands of them fill gigabytes
		time.Sleep(10 * time.Second)
		return "refused"
	}

	m.Registry = r
	defer r.Close()

	deadline := time.Now().Add(time.Minute)
	for m.View().AppliedIndex < stopped.applied && exit.Load() == 0 && time.Now().Before(deadline) {
		time.Sleep(20 * time.Millisecond)
	}

	v, err := r.replica.Store().View()
	if err != nil {
		t.Fatal(err)
	}
	defer v.Close()

	digest, err := v.Digest()
	synctest.Wait()
	time.Sleep(10 * time.Second)
	switch {
	case exit.Load() != 0:
		if exit.Load() != ExitCorruptState || !strings.Contains(r.replica.Supervisor().Failure().Error(), "state") {
			t.Errorf("with %s %s the process ended with code %d for %v, want %d",
				path, what, exit.Load(), r.replica.Supervisor().Failure(), ExitCorruptState)
		}

		return "stopped" // the block is only read after the start; see TestCorruptBlock in package store
	case err != nil:
		t.Errorf("with %s %s reading gave %v, and the process did not end", path, what, err)
	case digest.String() != stopped.digest:
		t.Errorf("with %s %s the state is %s at %d, want %s at %d or a refusal",
			path, what, digest, m.View().AppliedIndex, stopped.digest, stopped.applied)
	}

	return "unaffected"
}

func overwriteFile(fs vfs.FS, path string, content []byte) error {
	f, err := fs.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}

	_, err = f.Write(content)
	return errors.Join(err, f.Sync(), f.Close())
}
