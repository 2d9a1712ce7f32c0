//go:build integration && unix

package main

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// killPointVariable tells a child process of TestNodeIsKilledDuringMigration when to die.
const killPointVariable = "HUTONG_TEST_KILL_POINT"

// Kill points other than this one are messages of the node's log.
const killAtVersionMark = "the mark of the new version"

// The node runs in a child process, which needs the frozen clock too, and so is this test's binary.
// Package consensus has a test that cuts the power at each entry of the conversion.
func TestNodeIsKilledDuringMigration(t *testing.T) {
	if killPoint := os.Getenv(killPointVariable); killPoint != "" {
		runNodeUntilKilled(t, killPoint)
		return
	}

	program := trusttest.Must(os.Executable())
	for _, killPoint := range []string{killAtVersionMark, "converting the stored trust lists"} {
		t.Run(killPoint, func(t *testing.T) {
			nodetest.RunInBubble(t, func(t *testing.T, _ context.Context) {
				f := thaw(t, frozenReleases[0])
				child := exec.Command(program, "-test.run=^TestNodeIsKilledDuringMigration$")
				child.Env = append(os.Environ(), killPointVariable+"="+killPoint)
				out, err := child.CombinedOutput()
				if status, _ := child.ProcessState.Sys().(syscall.WaitStatus); status.Signal() != syscall.SIGKILL {
					t.Fatalf("the child ended with %v, want SIGKILL:\n%s", err, out)
				}

				time.Sleep(time.Minute) // beyond the child's clock
				f.assertOpensWhole()
			})
		})
	}
}

func runNodeUntilKilled(t *testing.T, killPoint string) {
	if killPoint == killAtVersionMark {
		const path = "node/data/identity.json"
		identityBefore := trusttest.Must(os.ReadFile(path))
		go func() {
			for bytes.Equal(trusttest.Must(os.ReadFile(path)), identityBefore) {
				time.Sleep(50 * time.Microsecond)
			}

			killSelf()
		}()
	}

	nodetest.RunInBubble(t, func(t *testing.T, _ context.Context) {
		f := &thawedRelease{t: t}
		f.enterFrozenTime()
		f.log = slog.New(slog.NewTextHandler(killingWriter(killPoint), nil))
		f.startNode("node")
	})
}

func killSelf() { trusttest.Must(0, syscall.Kill(os.Getpid(), syscall.SIGKILL)) }

// A killingWriter kills the process when its text is written.
type killingWriter string

func (w killingWriter) Write(line []byte) (int, error) {
	if strings.Contains(string(line), string(w)) {
		killSelf()
	}

	return len(line), nil
}

// The mirror's folder is copied before each write of the migration, as a killed process would leave it.
func TestMirrorIsKilledDuringMigration(t *testing.T) {
	nodetest.RunInBubble(t, func(t *testing.T, _ context.Context) {
		f := thaw(t, frozenReleases[0])
		disk := vfs.NewCrashableMem()
		trusttest.Must(vfs.Clone(vfs.Default, disk, "mirror", "/mirror", vfs.CloneSync))

		var mu sync.Mutex
		var copies []*vfs.MemFS
		var isMigrating bool
		r := f.openMirror(consensustest.NewFaultyFS(disk, func(consensustest.Op) consensustest.Fault {
			mu.Lock()
			defer mu.Unlock()

			if isMigrating {
				keepAll := vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(1, 1))}
				copies = append(copies, disk.CrashClone(keepAll))
			}

			return consensustest.NoFault
		}), "/mirror")

		mu.Lock()
		isMigrating = true
		mu.Unlock()
		trusttest.Must(0, r.Migrate(t.Context()))
		trusttest.Must(0, r.Close())
		if len(copies) < 3 {
			t.Fatalf("the migration made %d writes, want one for each of its three entries", len(copies))
		}

		t.Logf("%d kill points", len(copies))
		for i, killed := range copies {
			dir := fmt.Sprint("mirror-", i)
			trusttest.Must(vfs.Clone(killed, vfs.Default, "/mirror", dir))
			f.assertResults("before the restart", f.results, "--registry "+dir)
			f.assertMirrorConvertsItself(dir)
		}
	})
}
