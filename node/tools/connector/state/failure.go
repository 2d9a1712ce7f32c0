package state

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/storage/disk"
)

// Pebble cannot recover from a failed write. Depending on the file, it calls Fatalf, retries for ever while writers
// wait, or crashes in a way that recover cannot stop. So it never learns of one: the write does not return, the
// connector abandons the database and the goroutines that use it, as a crash would, and the process must exit.

// A stateFailure records the first failed write to a state directory. It is safe for concurrent use.
type stateFailure struct {
	dir    string
	ctx    context.Context // is done after a failure, which is its cause
	cancel context.CancelCauseFunc
}

func newStateFailure(dir string) *stateFailure {
	ctx, cancel := context.WithCancelCause(context.Background())
	return &stateFailure{dir: dir, ctx: ctx, cancel: cancel}
}

// err returns nil until a write has failed.
func (f *stateFailure) err() error { return context.Cause(f.ctx) }

func (f *stateFailure) record(cause error) {
	if disk.IsFull(cause) {
		f.cancel(fmt.Errorf("the disk of the state directory %s is full; free some space, and start the connector again",
			f.dir))
		return
	}

	if pathErr, ok := errors.AsType[*fs.PathError](cause); ok {
		cause = pathErr.Err
	}

	f.cancel(fmt.Errorf("cannot write to the state directory %s: %v; check its disk, and start the connector again",
		f.dir, cause))
}

// haltOnError records err and never returns, unless err is nil.
func (f *stateFailure) haltOnError(err error) {
	if err != nil {
		f.record(err)
		select {}
	}
}

// runUntilFailure returns the result of run. If a write fails first, it cancels run's context, which ends any
// statement on the source, and returns without waiting.
func runUntilFailure[T any](ctx context.Context, f *stateFailure, run func(context.Context) (T, error)) (T, error) {
	var result T
	errCh := make(chan error, 1)
	ctx, cancel := context.WithCancel(ctx)
	context.AfterFunc(f.ctx, cancel) // not when run returns, because a comparison may continue in the background

	go func() {
		var err error
		result, err = run(ctx)
		errCh <- err
	}()

	select {
	case err := <-errCh:
		if f.err() == nil {
			return result, err
		}
	case <-f.ctx.Done():
	}

	var zero T
	return zero, f.err()
}

// guard is runUntilFailure for a function without a result.
func (f *stateFailure) guard(ctx context.Context, run func(context.Context) error) error {
	_, err := runUntilFailure(ctx, f, func(ctx context.Context) (struct{}, error) { return struct{}{}, run(ctx) })
	return err
}

// A haltingFS is a file system whose failed writes never return.
type haltingFS struct {
	vfs.FS
	failure *stateFailure
}

func (h haltingFS) wrap(file vfs.File, err error) (vfs.File, error) {
	h.failure.haltOnError(err)
	return haltingFile{File: file, failure: h.failure}, nil
}

func (h haltingFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	return h.wrap(h.FS.Create(name, category))
}

func (h haltingFS) ReuseForWrite(oldName, newName string, category vfs.DiskWriteCategory) (vfs.File, error) {
	return h.wrap(h.FS.ReuseForWrite(oldName, newName, category))
}

func (h haltingFS) OpenDir(name string) (vfs.File, error) {
	dir, err := h.FS.OpenDir(name)
	if err != nil {
		return nil, err // Pebble also looks for directories that need not exist
	}

	return h.wrap(dir, nil)
}

// A haltingFile is a file whose failed writes never return.
type haltingFile struct {
	vfs.File
	failure *stateFailure
}

func (h haltingFile) Write(p []byte) (int, error) {
	n, err := h.File.Write(p)
	h.failure.haltOnError(err)
	return n, nil
}

func (h haltingFile) Sync() error {
	h.failure.haltOnError(h.File.Sync())
	return nil
}

func (h haltingFile) SyncData() error {
	h.failure.haltOnError(h.File.SyncData())
	return nil
}

func (h haltingFile) SyncTo(length int64) (isFullSync bool, _ error) {
	isFullSync, err := h.File.SyncTo(length)
	h.failure.haltOnError(err)
	return isFullSync, nil
}
