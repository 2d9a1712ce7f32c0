package store

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"syscall"

	"github.com/cockroachdb/pebble/v2"

	"github.com/hutong-project/hutong/consensus/storage/disk"
)

// An Incoming extracts an archive into a new database next to the live one. Call Write, Finish and
// Store.Install in order. Before Install, Drop or a crash discards it. Only Progress may be called
// concurrently. A Store supports one Incoming at a time.
type Incoming struct {
	store  *Store
	number uint64 // of its directory
	pipe   *io.PipeWriter
	done   chan struct{} // closed when extraction ends

	head Header  // once done is closed
	err  error   // once done is closed
	db   *handle // once finished

	received, expected atomic.Uint64
}

// Receive starts receiving an archive, in constant memory.
func (s *Store) Receive() *Incoming {
	s.mu.Lock()
	number := s.number + 1
	s.mu.Unlock()
	r, w := io.Pipe()
	in := &Incoming{store: s, number: number, pipe: w, done: make(chan struct{})}
	go func() {
		defer close(in.done)
		in.err = in.unpack(bufio.NewReaderSize(r, 1<<20))
		if in.err != nil {
			r.CloseWithError(in.err)
			return
		}

		r.CloseWithError(errTrailing)
	}()

	return in
}

var errTrailing = errors.New("the archive has data after its digest")

// Write consumes the next bytes of the archive. An error concerns the archive or the disk.
func (in *Incoming) Write(b []byte) (int, error) {
	n, err := in.pipe.Write(b)
	in.received.Add(uint64(n))
	return n, err
}

// Progress returns the received and the total bytes. The total is 0 until the header arrives.
func (in *Incoming) Progress() (received, expected uint64) {
	return in.received.Load(), in.expected.Load()
}

// Finish verifies that the archive is complete and that its database opens at the stated entry. On
// success the data is durable. On error the archive is dropped.
func (in *Incoming) Finish() (Header, error) {
	in.pipe.Close()
	<-in.done
	err := in.err
	if err == nil && in.received.Load() != in.head.Size {
		err = fmt.Errorf("%d bytes, the archive says %d", in.received.Load(), in.head.Size)
	}

	if err == nil {
		in.db, err = openDB(in.store, in.number, true)
	}

	if err == nil {
		err = checkRestored(dbOf(in.db), in.head)
	}

	if err != nil {
		in.Drop()
		return in.head, fmt.Errorf("restoring the state: %w", err)
	}

	return in.head, nil
}

// Drop removes the received data. It does nothing after Install.
func (in *Incoming) Drop() {
	in.pipe.CloseWithError(errors.New("the archive was dropped"))
	<-in.done
	in.store.mu.Lock()
	installed := in.store.number >= in.number
	in.store.mu.Unlock()
	if installed {
		return
	}

	if in.db != nil {
		in.db.release()
		in.db = nil
	}

	in.store.cfg.FS.RemoveAll(in.store.path(in.number))
}

// Install points CURRENT to a finished archive. Views of the old database remain valid until they
// are closed. An error is fatal.
func (s *Store) Install(in *Incoming) error {
	if err := s.writePointer(in.number); err != nil {
		// The next Open finds out which database CURRENT names.
		in.db.release()
		err = fmt.Errorf("restoring the state at entry %d: %w", in.head.Index, err)
		s.cfg.Fatal(err)
		return err
	}

	s.mu.Lock()
	old := s.db
	oldPath := s.path(s.number)
	s.db = in.db
	s.number = in.number
	s.restored++
	s.mu.Unlock()
	s.durable.Store(in.head.Index)
	old.onClose = func() { s.cfg.FS.RemoveAll(oldPath) }
	if err := old.release(); err != nil { // the new database is in use regardless
		s.cfg.Logger.Warn("the replaced database was not closed cleanly", "error", err)
	}

	// fatal, because after a plain error the caller would assume the old state
	if err := s.recordChecksums(false); err != nil {
		s.cfg.Fatal(err)
		return err
	}

	return nil
}

// Restore replaces the whole state with an archive. An invalid archive leaves the state unchanged.
func (s *Store) Restore(r io.Reader) error {
	in := s.Receive()
	if _, err := io.CopyBuffer(in, r, make([]byte, 1<<20)); err != nil { // each write wakes a goroutine
		in.Drop()
		return fmt.Errorf("restoring the state: %w", err)
	}

	if _, err := in.Finish(); err != nil {
		return err
	}

	return s.Install(in)
}

// Restored returns how often the state was replaced since it was opened.
func (s *Store) Restored() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.restored
}

func checkRestored(db *pebble.DB, head Header) error {
	index, term, err := loadApplied(db)
	if err == nil && (index != head.Index || term != head.Term) {
		err = fmt.Errorf("the archive says entry %d of term %d, its database %d of %d",
			head.Index, head.Term, index, term)
	}

	return err
}

// unpack extracts the archive and syncs its files. It does not change CURRENT.
func (in *Incoming) unpack(r io.Reader) error {
	fs := in.store.cfg.FS
	dir := in.store.path(in.number)
	head, archive, err := openArchive(r)
	if err != nil {
		return err
	}

	in.head = head
	in.expected.Store(head.Size)
	if own := in.store.cfg.Cluster; head.Cluster != own {
		return fmt.Errorf("the archive is of cluster %s, this is cluster %s", head.Cluster.Short(), own.Short())
	}

	if usage, err := fs.GetDiskUsage(in.store.cfg.Dir); err == nil && usage.AvailBytes < head.Size {
		return fmt.Errorf("the archive has %d bytes, but only %d are free: %w",
			head.Size, usage.AvailBytes, syscall.ENOSPC)
	}

	if err := fs.RemoveAll(dir); err != nil {
		return err
	}

	if err := fs.MkdirAll(dir, dirMode); err != nil {
		return err
	}

	err = archive.eachFile(func(name string, content io.Reader) error {
		if !validName(name) {
			return errors.New("invalid file name")
		}

		return disk.WriteSynced(fs, fs.PathJoin(dir, name), content)
	})
	if err != nil {
		return err
	}

	return syncDirAndParent(fs, dir)
}
