package store

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"syscall"

	"github.com/cockroachdb/pebble/v2"

	"github.com/hutong-project/hutong/consensus/disk"
	"github.com/hutong-project/hutong/trust/sm3"
)

// An Incoming is an archive on its way into a database of its own beside the live one. It is written to, then
// finished, then adopted; at any moment before it can be dropped, and a crash leaves nothing of it. Progress may be
// called by any goroutine, the rest by one. A Store takes one at a time.
type Incoming struct {
	store  *Store
	number uint64 // of its directory
	pipe   *io.PipeWriter
	done   chan struct{} // closed when the unpacking has ended

	head Header     // once done is closed
	err  error      // once done is closed
	db   *pebble.DB // once finished

	received, expected atomic.Uint64
}

// Receive begins to take in an archive. Memory does not grow with it.
func (s *Store) Receive() *Incoming {
	s.mu.Lock()
	number := s.number + 1
	s.mu.Unlock()
	r, w := io.Pipe()
	in := &Incoming{store: s, number: number, pipe: w, done: make(chan struct{})}
	go func() {
		defer close(in.done)
		in.err = in.unpack(bufio.NewReaderSize(r, 1<<20))
		r.CloseWithError(cmp.Or(in.err, errTrailing))
	}()
	return in
}

var errTrailing = errors.New("the archive goes on after its digest")

// Write takes the next bytes of the archive. An error says what is wrong with it, or with the disk.
func (in *Incoming) Write(b []byte) (int, error) {
	n, err := in.pipe.Write(b)
	in.received.Add(uint64(n))
	return n, err
}

// Progress returns how many bytes came and how many will; the latter is 0 until the archive has said so.
func (in *Incoming) Progress() (received, expected uint64) {
	return in.received.Load(), in.expected.Load()
}

// Finish checks that the archive is complete and that its database opens and stands where the archive says. All of it
// is durable then. On an error the archive is dropped.
func (in *Incoming) Finish() (Header, error) {
	in.pipe.Close()
	<-in.done
	err := in.err
	if err == nil && in.received.Load() != in.head.Size {
		err = fmt.Errorf("%d bytes, the archive says %d", in.received.Load(), in.head.Size)
	}
	if err == nil {
		in.db, err = in.store.open(in.number, true)
	}
	if err == nil {
		err = checkRestored(in.db, in.head)
	}
	if err != nil {
		in.Drop()
		return in.head, fmt.Errorf("restoring the state: %w", err)
	}
	return in.head, nil
}

// Drop removes what was taken in. After Adopt it does nothing.
func (in *Incoming) Drop() {
	in.pipe.CloseWithError(errors.New("the archive was dropped"))
	<-in.done
	in.store.mu.Lock()
	adopted := in.store.number >= in.number
	in.store.mu.Unlock()
	if adopted {
		return
	}
	if in.db != nil {
		in.db.Close()
		in.db = nil
	}
	in.store.cfg.FS.RemoveAll(in.store.path(in.number))
}

// Adopt makes a finished archive the state: CURRENT is moved to it. Views of the old database stay good until they are
// closed. An error is fatal.
func (s *Store) Adopt(in *Incoming) error {
	if err := s.writePointer(in.number); err != nil {
		// Which of the two databases the pointer names is found out when the state is opened again.
		in.db.Close()
		err = fmt.Errorf("restoring the state at entry %d: %w", in.head.Index, err)
		s.cfg.Fatal(err)
		return err
	}
	s.mu.Lock()
	old, oldPath := s.db, s.path(s.number)
	s.db, s.number = newHandle(in.db), in.number
	s.restored++
	s.mu.Unlock()
	s.durable.Store(in.head.Index)
	old.onClose = func() { s.cfg.FS.RemoveAll(oldPath) }
	if err := old.release(); err != nil { // the new one is in force all the same
		s.cfg.Logger.Warn("the database that was replaced was not closed cleanly", "error", err)
	}
	if err := s.seal(false); err != nil { // who is told of an error would go on with the state that was replaced
		s.cfg.Fatal(err)
		return err
	}
	return nil
}

// Restore replaces the whole state by an archive. When the archive is at fault the state is what it was.
func (s *Store) Restore(r io.Reader) error {
	in := s.Receive()
	if _, err := io.Copy(in, r); err != nil {
		in.Drop()
		return fmt.Errorf("restoring the state: %w", err)
	}
	if _, err := in.Finish(); err != nil {
		return err
	}
	return s.Adopt(in)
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
		err = fmt.Errorf("the archive says entry %d of term %d, its database %d of %d", head.Index, head.Term, index, term)
	}
	return err
}

// unpack reads the archive to its end; all that it wrote is then durable, and nothing names it yet.
func (in *Incoming) unpack(r io.Reader) error {
	fs, dir := in.store.cfg.FS, in.store.path(in.number)
	archive := &digestReader{r: r, h: sm3.New()}
	head, err := ReadHeader(archive)
	if err != nil {
		return err
	}
	in.head = head
	in.expected.Store(head.Size)
	if own := in.store.cfg.Cluster; head.Cluster != own {
		return fmt.Errorf("the archive is of cluster %s, this is cluster %s", head.Cluster.Short(), own.Short())
	}
	if usage, err := fs.GetDiskUsage(in.store.cfg.Dir); err == nil && usage.AvailBytes < head.Size {
		return fmt.Errorf("an archive of %d bytes, and room for %d: %w", head.Size, usage.AvailBytes, syscall.ENOSPC)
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
