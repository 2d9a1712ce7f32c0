package store

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"sort"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/trust"
)

// A Checkpoint is a hard-linked copy of the database at one entry. It is not safe for concurrent use.
type Checkpoint struct {
	store  *Store
	dir    string
	names  []string // of its files, in order
	head   Header
	values map[string][]byte
}

// Checkpoint syncs the database and links its files into a new directory, which takes about 10 ms
// for each GiB. It may run concurrently with Commit, because the applied index and the values of
// keys are read from the checkpoint. The caller must call Remove.
func (s *Store) Checkpoint(keys ...[]byte) (*Checkpoint, error) {
	v, err := s.View() // keeps the database open if it is replaced meanwhile
	if err != nil {
		return nil, err
	}
	defer v.Close()

	s.mu.Lock()
	s.checkpoints++
	dir := s.cfg.FS.PathJoin(s.cfg.Dir, fmt.Sprintf("checkpoint-%d", s.checkpoints))
	s.mu.Unlock()
	c := &Checkpoint{
		store:  s,
		dir:    dir,
		head:   Header{Cluster: s.cfg.Cluster, crc: s.cfg.Keys != nil},
		values: map[string][]byte{},
	}
	if err := s.cfg.FS.RemoveAll(dir); err != nil {
		return nil, fmt.Errorf("making a checkpoint: %w", err)
	}

	if err = dbOf(v.handle).Checkpoint(dir, pebble.WithFlushedWAL()); err == nil {
		err = c.inspect(keys)
	}

	if err != nil {
		c.Remove()
		return nil, fmt.Errorf("making a checkpoint: %w", err)
	}

	return c, nil
}

// inspect reads the applied index and the values of keys without modifying the checkpoint.
func (c *Checkpoint) inspect(keys [][]byte) error {
	o := optionsOf(c.store)
	o.ReadOnly = true
	o.CacheSize = 1 << 20
	db, err := pebble.Open(c.dir, o)
	if err != nil {
		return err
	}

	c.head.Index, c.head.Term, err = loadApplied(db)
	for _, key := range keys {
		if err == nil {
			c.values[string(key)], err = load(db, key)
		}
	}

	closeErr := db.Close()
	if err == nil {
		err = closeErr
	}

	if err == nil {
		err = c.measure()
	}

	return err
}

// measure lists the files and computes the size of the archive.
func (c *Checkpoint) measure() error {
	fs := c.store.cfg.FS
	names, err := fs.List(c.dir)
	if err != nil {
		return err
	}

	sort.Strings(names)
	size := uint64(headerSize + 2 + trust.HashSize)
	for _, name := range names {
		info, err := fs.Stat(fs.PathJoin(c.dir, name))
		if err != nil {
			return err
		}

		size += uint64(2+len(name)+8) + uint64(info.Size())
	}

	c.names = names
	c.head.Size = size
	return nil
}

// Header returns the header of the checkpoint's archive.
func (c *Checkpoint) Header() Header { return c.head }

// Load returns the value of a key that was passed to Store.Checkpoint, or nil if it is absent.
func (c *Checkpoint) Load(key []byte) []byte { return c.values[string(key)] }

// Remove deletes the links.
func (c *Checkpoint) Remove() error { return c.store.cfg.FS.RemoveAll(c.dir) }

// WriteTo writes the checkpoint as an archive.
func (c *Checkpoint) WriteTo(w io.Writer) (int64, error) {
	out := &digestWriter{w: bufio.NewWriterSize(w, 1<<20), h: c.head.newHash()}
	out.Write(c.head.bytes())
	for _, name := range c.names {
		if err := c.writeFile(out, name); err != nil {
			return out.n, fmt.Errorf("writing %s to an archive: %w", name, err)
		}
	}

	out.Write([]byte{0, 0})
	var sum trust.Digest
	out.h.Sum(sum[:0])
	out.Write(sum[:])
	if out.err == nil && out.n != int64(c.head.Size) {
		out.err = fmt.Errorf("%d bytes, want %d", out.n, c.head.Size)
	}

	if out.err == nil {
		out.err = out.w.Flush()
	}

	if out.err != nil {
		return out.n, fmt.Errorf("writing an archive: %w", out.err)
	}

	return out.n, nil
}

func (c *Checkpoint) writeFile(out *digestWriter, name string) error {
	fs := c.store.cfg.FS
	f, err := fs.Open(fs.PathJoin(c.dir, name), vfs.SequentialReadsOption)
	if err != nil {
		return err
	}
	defer f.Close()

	info, err := f.Stat()
	if err != nil {
		return err
	}

	head := binary.BigEndian.AppendUint16(nil, uint16(len(name)))
	head = append(head, name...)
	out.Write(binary.BigEndian.AppendUint64(head, uint64(info.Size())))
	n, err := io.Copy(out, f)
	if err == nil && n != info.Size() {
		err = fmt.Errorf("%d bytes, want %d", n, info.Size())
	}

	return err
}

// Reader returns the archive as a stream. Closing it removes the checkpoint.
func (c *Checkpoint) Reader() io.ReadCloser {
	r, w := io.Pipe()
	done := make(chan struct{})
	go func() {
		defer close(done)
		_, err := c.WriteTo(w)
		w.CloseWithError(err)
	}()

	return &archiveReader{PipeReader: r, checkpoint: c, done: done}
}

type archiveReader struct {
	*io.PipeReader
	checkpoint *Checkpoint
	done       chan struct{}
}

// Close may be called more than once.
func (a *archiveReader) Close() error {
	a.PipeReader.Close()
	<-a.done
	return a.checkpoint.Remove()
}
