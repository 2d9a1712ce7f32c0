package consensustest

import (
	"fmt"
	"os"
	"sync"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// A Fault is the outcome of an operation that changes a file system.
type Fault int

// The possible faults. A caller cannot distinguish FailBefore from FailAfter.
const (
	NoFault    Fault = iota
	FailBefore       // the operation has no effect and returns an error
	FailAfter        // the operation takes effect but returns an error
)

// String returns the name of the fault.
func (f Fault) String() string {
	return [...]string{"none", "failed", "failed but took effect"}[f]
}

// An Op is one operation that changes a file system.
type Op struct {
	Sequence int // starts at 1
	Kind     string
	Path     string
}

// String describes the operation.
func (o Op) String() string { return fmt.Sprintf("operation %d (%s %s)", o.Sequence, o.Kind, o.Path) }

// ErrInjected is wrapped by every error that a FaultyFS injects.
var ErrInjected = fmt.Errorf("injected fault: %w", syscall.EIO)

// A FaultyFS lets a callback choose the outcome of each operation that changes the file system. It
// is safe for concurrent use. The callback runs for one operation at a time.
type FaultyFS struct {
	vfs.FS

	mu          sync.Mutex
	opCount     int
	chooseFault func(Op) Fault
}

// NewFaultyFS wraps fs. chooseFault may use fs, but must not use the returned FaultyFS.
func NewFaultyFS(fs vfs.FS, chooseFault func(Op) Fault) *FaultyFS {
	return &FaultyFS{FS: fs, chooseFault: chooseFault}
}

func (fs *FaultyFS) runOp(kind, path string, apply func() error) error {
	fs.mu.Lock()
	fs.opCount++
	op := Op{Sequence: fs.opCount, Kind: kind, Path: path}
	fault := fs.chooseFault(op)
	fs.mu.Unlock()
	if fault == FailBefore {
		return fmt.Errorf("%s: %w", op, ErrInjected)
	}

	if err := apply(); err != nil {
		return err
	}

	if fault == FailAfter {
		return fmt.Errorf("%s: %w", op, ErrInjected)
	}

	return nil
}

func (fs *FaultyFS) openFile(kind, path string, open func() (vfs.File, error)) (vfs.File, error) {
	var f vfs.File
	err := fs.runOp(kind, path, func() (err error) {
		f, err = open()
		return err
	})
	if err != nil {
		if f != nil {
			_ = f.Close()
		}

		return nil, err
	}

	return &faultyFile{File: f, fs: fs, path: path}, nil
}

// Create implements vfs.FS.
func (fs *FaultyFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return fs.openFile("create", name, func() (vfs.File, error) { return fs.FS.Create(name, c) })
}

// OpenReadWrite implements vfs.FS.
func (fs *FaultyFS) OpenReadWrite(name string, c vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	return fs.openFile("open", name, func() (vfs.File, error) { return fs.FS.OpenReadWrite(name, c, opts...) })
}

// ReuseForWrite implements vfs.FS.
func (fs *FaultyFS) ReuseForWrite(oldname, newname string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return fs.openFile("reuse", newname, func() (vfs.File, error) { return fs.FS.ReuseForWrite(oldname, newname, c) })
}

// OpenDir implements vfs.FS. Only syncing the directory can fail.
func (fs *FaultyFS) OpenDir(name string) (vfs.File, error) {
	f, err := fs.FS.OpenDir(name)
	if err != nil {
		return nil, err
	}

	return &faultyFile{File: f, fs: fs, path: name + "/"}, nil
}

// Link implements vfs.FS.
func (fs *FaultyFS) Link(oldname, newname string) error {
	return fs.runOp("link", newname, func() error { return fs.FS.Link(oldname, newname) })
}

// Rename implements vfs.FS.
func (fs *FaultyFS) Rename(oldname, newname string) error {
	return fs.runOp("rename", newname, func() error { return fs.FS.Rename(oldname, newname) })
}

// Remove implements vfs.FS.
func (fs *FaultyFS) Remove(name string) error {
	return fs.runOp("remove", name, func() error { return fs.FS.Remove(name) })
}

// RemoveAll implements vfs.FS.
func (fs *FaultyFS) RemoveAll(name string) error {
	return fs.runOp("remove all", name, func() error { return fs.FS.RemoveAll(name) })
}

// MkdirAll implements vfs.FS.
func (fs *FaultyFS) MkdirAll(dir string, perm os.FileMode) error {
	return fs.runOp("mkdir", dir, func() error { return fs.FS.MkdirAll(dir, perm) })
}

// Unwrap implements vfs.FS.
func (fs *FaultyFS) Unwrap() vfs.FS { return fs.FS }

type faultyFile struct {
	vfs.File
	fs   *FaultyFS
	path string
}

// Write implements vfs.File.
func (f *faultyFile) Write(p []byte) (n int, err error) {
	err = f.fs.runOp("write", f.path, func() (err error) {
		n, err = f.File.Write(p)
		return err
	})

	return n, err
}

// WriteAt implements vfs.File.
func (f *faultyFile) WriteAt(p []byte, off int64) (n int, err error) {
	err = f.fs.runOp("write", f.path, func() (err error) {
		n, err = f.File.WriteAt(p, off)
		return err
	})

	return n, err
}

// Sync implements vfs.File.
func (f *faultyFile) Sync() error { return f.fs.runOp("sync", f.path, f.File.Sync) }

// SyncData implements vfs.File.
func (f *faultyFile) SyncData() error { return f.fs.runOp("sync", f.path, f.File.SyncData) }

// SyncTo implements vfs.File.
func (f *faultyFile) SyncTo(length int64) (fullSync bool, err error) {
	err = f.fs.runOp("sync", f.path, func() (err error) {
		fullSync, err = f.File.SyncTo(length)
		return err
	})

	return fullSync, err
}

// CompactionBlockingFS is a file system on which Pebble's compactions cannot create tables until
// Unblock is closed.
type CompactionBlockingFS struct {
	vfs.FS
	Unblock chan struct{}
}

// BlockCompactions wraps fs in a CompactionBlockingFS.
func BlockCompactions(fs vfs.FS) CompactionBlockingFS {
	return CompactionBlockingFS{fs, make(chan struct{})}
}

// Create implements vfs.FS.
func (fs CompactionBlockingFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if category == "pebble-compaction" {
		<-fs.Unblock
	}

	return fs.FS.Create(name, category)
}

// NewMemFS returns an empty file system in memory, for tests that must not import Pebble.
func NewMemFS() vfs.FS { return vfs.NewMem() }
