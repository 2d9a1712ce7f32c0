package state

import (
	"context"
	"fmt"
	"io/fs"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/hutong-project/hutong/trust/trusttest"
)

// Pebble reacts differently to a failed write to each of its files.
func TestFailedWriteEndsTheRun(t *testing.T) {
	const fullDisk = "the disk of the state directory state is full"
	for name, c := range map[string]struct {
		file     string
		isSynced bool
		errno    syscall.Errno
		want     string
	}{
		"the log":           {file: ".log", errno: syscall.ENOSPC, want: fullDisk},
		"the log with sync": {file: ".log", isSynced: true, errno: syscall.ENOSPC, want: fullDisk},
		"a table":           {file: ".sst", errno: syscall.ENOSPC, want: fullDisk},
		"the manifest":      {file: "MANIFEST", errno: syscall.ENOSPC, want: fullDisk},
		"a broken disk":     {file: ".log", errno: syscall.EIO, want: "cannot write to the state directory state"},
	} {
		t.Run(name, func(t *testing.T) {
			var isFailing atomic.Bool
			failure := newStateFailure("state")
			disk := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
				if isFailing.Load() && op.Kind == errorfs.OpFileWrite && strings.Contains(op.Path, c.file) {
					return &fs.PathError{Op: "write", Path: op.Path, Err: c.errno}
				}

				return nil
			}))

			options := newPebbleOptions(disk, failure)
			options.MemTableSize = 256 << 10
			db := trusttest.Must(pebble.Open("db", options))
			isFailing.Store(true)
			runCtxCh := make(chan context.Context, 1)
			err := failure.guard(t.Context(), func(ctx context.Context) error {
				runCtxCh <- ctx
				for i := 0; ctx.Err() == nil; i++ {
					err := db.Set(fmt.Append(nil, i), make([]byte, 10<<10), &pebble.WriteOptions{Sync: c.isSynced})
					if err != nil {
						return err
					}
				}

				return nil
			})
			if !strings.HasPrefix(fmt.Sprint(err), c.want) {
				t.Errorf("guard() = %v, want %q", err, c.want)
			}

			<-(<-runCtxCh).Done() // this ends a statement on the source
		})
	}
}
