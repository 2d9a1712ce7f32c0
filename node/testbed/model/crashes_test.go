package model_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/node/testbed/memnet"
)

// A crash leaves a data directory as it is while the node runs, except that each open file of a
// database loses all that was written since its last sync. The Raft log needs no such treatment,
// because bbolt syncs before a write returns.

// openFiles holds a *trackedFile for each file that a database has created and not closed, by path.
var openFiles sync.Map

// trackSyncs makes the databases of all nodes and mirrors report to openFiles.
func trackSyncs() {
	store.DiskFS = &trackingFS{store.DiskFS}
	store.GroupReadableFS = &trackingFS{store.GroupReadableFS}
}

type trackingFS struct{ vfs.FS }

func (t *trackingFS) Create(path string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := t.FS.Create(path, category)
	if err != nil {
		return nil, err
	}

	tracked := &trackedFile{File: f, path: path}
	openFiles.Store(path, tracked)
	return tracked, nil
}

// A trackedFile is a file that only grows, with the number of its bytes that are durable.
type trackedFile struct {
	vfs.File
	path       string
	syncedSize atomic.Int64
}

func (f *trackedFile) Sync() error     { return f.recordSync(f.File.Sync) }
func (f *trackedFile) SyncData() error { return f.recordSync(f.File.SyncData) }

func (f *trackedFile) recordSync(sync func() error) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}

	if err := sync(); err != nil {
		return err
	}

	f.syncedSize.Store(info.Size())
	return nil
}

func (f *trackedFile) Close() error {
	openFiles.CompareAndDelete(f.path, f)
	return f.File.Close()
}

// copyDurableData copies what a crash would leave of a directory. It returns the number of bytes
// that are lost. Nothing may write to the directory meanwhile.
func copyDurableData(from, to string) (lostBytes int64, _ error) {
	err := filepath.WalkDir(from, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}

		info, err := entry.Info()
		if err != nil {
			return err
		}

		target := filepath.Join(to, must(filepath.Rel(from, path)))
		if entry.IsDir() {
			return os.Mkdir(target, info.Mode().Perm())
		}

		data, err := os.ReadFile(path)
		if err != nil {
			return err
		}

		if f, isOpen := openFiles.Load(path); isOpen {
			syncedSize := f.(*trackedFile).syncedSize.Load()
			lostBytes += int64(len(data)) - syncedSize
			data = data[:syncedSize]
		}

		return os.WriteFile(target, data, info.Mode().Perm())
	})

	return lostBytes, err
}

var crashesWithLoss = [3]string{"operations", "crash that loses writes", "run"}

// crash ends running nodes or mirrors at the same moment, as a power failure would.
func (w *world) crash(nodes ...*member) {
	// They must tell nobody anything while they stop.
	sides := map[*memnet.Host]int{}
	for _, n := range nodes {
		sides[n.host] = n.host.Side()
		w.isolate(n)
	}

	synctest.Wait()
	for _, n := range nodes {
		lostBytes := must(copyDurableData(n.cfg.DataDir, n.cfg.DataDir+".crashed"))
		w.notef("%s crashes and loses %d bytes", n.name, lostBytes)
		if lostBytes > 0 {
			w.outcomes.add(crashesWithLoss[0], crashesWithLoss[1], crashesWithLoss[2])
		}
	}

	w.stop(nodes...)
	for _, n := range nodes {
		check(errors.Join(os.RemoveAll(n.cfg.DataDir), os.Rename(n.cfg.DataDir+".crashed", n.cfg.DataDir)))
	}

	w.network.Partition(sides)
}

// crashNodes crashes one node or a whole cluster, often just after it has acknowledged an event.
func (w *world) crashNodes() bool {
	p := w.someProvince()
	nodes := running(p.nodes)
	if len(nodes) == 0 {
		return false
	}

	if w.chance("one node", 50) {
		nodes = []*member{pick(w, "node", nodes)}
	}

	w.maybeSubmitEvent(p)
	w.crash(nodes...)
	w.start(nodes[1:]...)
	w.restart(nodes[0])
	return true
}

func (w *world) crashMirror() bool {
	mirrors := running(w.mirrors)
	if len(mirrors) == 0 {
		return false
	}

	n := pick(w, "mirror", mirrors)
	w.maybeSubmitEvent(n.home)
	w.wait()
	w.crashMirrorAfterAnswer(n, w.recent[0])
	return true
}

// crashMirrorAfterAnswer checks that a mirror that is cut off after a crash still knows all that it
// has shown about l.
func (w *world) crashMirrorAfterAnswer(n *member, l *licence) {
	w.askAndCheck(l, cheapEndpoints)
	w.crash(n)
	w.isolate(n)
	w.start(n)
	w.askAndCheck(l, endpoints)
}
