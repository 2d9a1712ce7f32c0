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

// An IncomingArchive extracts an archive into a new database next to the live one. Call Write,
// Finish and Store.Install in that order. Until Install, a crash or a call of Discard removes the
// new database. Only Progress may be called concurrently. A Store supports one IncomingArchive at a
// time.
type IncomingArchive struct {
	store    *Store
	dbNumber uint64 // of its directory
	pipe     *io.PipeWriter
	done     chan struct{} // closed when extraction ends

	header ArchiveHeader // valid once done is closed
	err    error         // valid once done is closed
	db     *dbHandle     // set by Finish

	receivedBytes, totalBytes atomic.Uint64
}

// ReceiveArchive starts receiving an archive, in constant memory.
func (s *Store) ReceiveArchive() *IncomingArchive {
	s.mu.Lock()
	dbNumber := s.dbNumber + 1
	s.mu.Unlock()
	r, w := io.Pipe()
	incoming := &IncomingArchive{store: s, dbNumber: dbNumber, pipe: w, done: make(chan struct{})}
	go func() {
		defer close(incoming.done)
		incoming.err = incoming.unpack(bufio.NewReaderSize(r, 1<<20))
		if incoming.err != nil {
			r.CloseWithError(incoming.err)
			return
		}

		r.CloseWithError(errTrailingData)
	}()

	return incoming
}

var errTrailingData = errors.New("the archive has unexpected data after its digest")

// Write consumes the next bytes of the archive. An error concerns the archive or the disk.
func (in *IncomingArchive) Write(b []byte) (int, error) {
	n, err := in.pipe.Write(b)
	in.receivedBytes.Add(uint64(n))
	return n, err
}

// Progress returns the received and the total bytes. The total is 0 until the header arrives.
func (in *IncomingArchive) Progress() (received, total uint64) {
	return in.receivedBytes.Load(), in.totalBytes.Load()
}

// Finish verifies that the archive is complete and that its database opens at the stated entry. On
// success the data is durable. On error the archive is dropped.
func (in *IncomingArchive) Finish() (ArchiveHeader, error) {
	_ = in.pipe.Close()
	<-in.done
	if err := in.openAndCheck(); err != nil {
		in.Discard()
		return in.header, fmt.Errorf("restoring the state: %w", err)
	}

	return in.header, nil
}

// openAndCheck opens the database of an archive that has been unpacked, and compares it with the
// header.
func (in *IncomingArchive) openAndCheck() (err error) {
	if in.err != nil {
		return in.err
	}

	if receivedBytes := in.receivedBytes.Load(); receivedBytes != in.header.Size {
		return fmt.Errorf("received %d bytes, but the archive header states %d", receivedBytes, in.header.Size)
	}

	if in.db, err = openDB(in.store, in.dbNumber, true); err != nil {
		return err
	}

	return checkRestored(dbOf(in.db), in.header)
}

// Discard removes the received data. It does nothing after Install.
func (in *IncomingArchive) Discard() {
	in.pipe.CloseWithError(errors.New("the archive was dropped"))
	<-in.done
	in.store.mu.Lock()
	installed := in.store.dbNumber >= in.dbNumber
	in.store.mu.Unlock()
	if installed {
		return
	}

	if in.db != nil {
		_ = in.db.release()
		in.db = nil
	}

	_ = in.store.cfg.FS.RemoveAll(in.store.dbPath(in.dbNumber))
}

// Install points CURRENT to a finished archive. Views of the old database remain valid until they
// are closed. An error is fatal.
func (s *Store) Install(incoming *IncomingArchive) error {
	if err := s.writeCurrentDBNumber(incoming.dbNumber); err != nil {
		// The next Open finds out which database CURRENT names.
		_ = incoming.db.release()
		err = fmt.Errorf("restoring the state at entry %d: %w", incoming.header.Index, err)
		s.cfg.OnFatal(err)
		return err
	}

	s.mu.Lock()
	oldDB := s.db
	oldPath := s.dbPath(s.dbNumber)
	s.db = incoming.db
	s.dbNumber = incoming.dbNumber
	s.restoreCount++
	s.mu.Unlock()
	s.durableIndex.Store(incoming.header.Index)
	oldDB.onClose = func() { _ = s.cfg.FS.RemoveAll(oldPath) }
	if err := oldDB.release(); err != nil { // the new database is in use regardless
		s.cfg.Logger.Warn("the replaced database was not closed cleanly", "error", err)
	}

	// This failure is fatal, because after an ordinary error the caller would assume that the old
	// state is still in place.
	if err := s.recordChecksums(false); err != nil {
		s.cfg.OnFatal(err)
		return err
	}

	return nil
}

// Restore replaces the whole state with an archive. An invalid archive leaves the state unchanged.
func (s *Store) Restore(r io.Reader) error {
	incoming := s.ReceiveArchive()
	if _, err := io.CopyBuffer(incoming, r, make([]byte, 1<<20)); err != nil { // each write wakes a goroutine
		incoming.Discard()
		return fmt.Errorf("restoring the state: %w", err)
	}

	if _, err := incoming.Finish(); err != nil {
		return err
	}

	return s.Install(incoming)
}

// RestoreCount returns how often the state was replaced since it was opened.
func (s *Store) RestoreCount() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.restoreCount
}

func checkRestored(db *pebble.DB, header ArchiveHeader) error {
	index, term, err := loadLastApplied(db)
	if err != nil {
		return err
	}

	if index != header.Index || term != header.Term {
		return fmt.Errorf("the archive header states entry %d of term %d, but its database is at entry %d of term %d",
			header.Index, header.Term, index, term)
	}

	return nil
}

// unpack extracts the archive and syncs its files. It does not change CURRENT.
func (in *IncomingArchive) unpack(r io.Reader) error {
	fs := in.store.cfg.FS
	dir := in.store.dbPath(in.dbNumber)
	header, archive, err := openArchive(r)
	if err != nil {
		return err
	}

	in.header = header
	in.totalBytes.Store(header.Size)
	if localCluster := in.store.cfg.Cluster; header.Cluster != localCluster {
		return fmt.Errorf("the archive belongs to cluster %s, but this is cluster %s",
			header.Cluster.Short(), localCluster.Short())
	}

	if usage, err := fs.GetDiskUsage(in.store.cfg.Dir); err == nil && usage.AvailBytes < header.Size {
		return fmt.Errorf("the archive needs %d bytes, but only %d are free: %w",
			header.Size, usage.AvailBytes, syscall.ENOSPC)
	}

	if err := fs.RemoveAll(dir); err != nil {
		return err
	}

	if err := fs.MkdirAll(dir, dirMode); err != nil {
		return err
	}

	err = archive.eachFile(func(name string, content io.Reader) error {
		if !isValidFileName(name) {
			return errors.New("invalid file name")
		}

		return disk.WriteSynced(fs, fs.PathJoin(dir, name), content)
	})
	if err != nil {
		return err
	}

	return syncDirAndParent(fs, dir)
}
