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
	store     *Store
	dir       string
	fileNames []string // sorted
	header    ArchiveHeader
	values    map[string][]byte
}

// Checkpoint syncs the database and links its files into a new directory, which takes about 10 ms
// for each GiB. It may run concurrently with Commit, because the applied index and the values of
// keys are read from the checkpoint. The caller must call Remove.
func (s *Store) Checkpoint(keys ...[]byte) (*Checkpoint, error) {
	view, err := s.View() // keeps the database open if it is replaced meanwhile
	if err != nil {
		return nil, err
	}
	defer view.Close()

	s.mu.Lock()
	s.checkpointCount++
	dir := s.cfg.FS.PathJoin(s.cfg.Dir, fmt.Sprintf("checkpoint-%d", s.checkpointCount))
	s.mu.Unlock()
	checkpoint := &Checkpoint{
		store:  s,
		dir:    dir,
		header: ArchiveHeader{Cluster: s.cfg.Cluster, usesCRC: s.cfg.Keys != nil},
		values: map[string][]byte{},
	}
	if err := s.cfg.FS.RemoveAll(dir); err != nil {
		return nil, fmt.Errorf("creating a checkpoint: %w", err)
	}

	if err := dbOf(view.handle).Checkpoint(dir, pebble.WithFlushedWAL()); err != nil {
		_ = checkpoint.Remove()
		return nil, fmt.Errorf("creating a checkpoint: %w", err)
	}

	if err := checkpoint.loadMetadata(keys); err != nil {
		_ = checkpoint.Remove()
		return nil, fmt.Errorf("creating a checkpoint: %w", err)
	}

	return checkpoint, nil
}

// loadMetadata reads the applied index and the values of keys without modifying the checkpoint.
func (c *Checkpoint) loadMetadata(keys [][]byte) error {
	opts := newPebbleOptions(c.store)
	opts.ReadOnly = true
	opts.CacheSize = 1 << 20
	db, err := pebble.Open(c.dir, opts)
	if err != nil {
		return err
	}

	if err := loadCheckpointValues(c, db, keys); err != nil {
		_ = db.Close()
		return err
	}

	if err := db.Close(); err != nil {
		return err
	}

	return c.measureArchive()
}

// loadCheckpointValues is not a method, because that would expose a type of Pebble to every importer.
func loadCheckpointValues(c *Checkpoint, db *pebble.DB, keys [][]byte) (err error) {
	if c.header.Index, c.header.Term, err = loadLastApplied(db); err != nil {
		return err
	}

	for _, key := range keys {
		if c.values[string(key)], err = load(db, key); err != nil {
			return err
		}
	}

	return nil
}

// measureArchive lists the files and computes the size of the archive.
func (c *Checkpoint) measureArchive() error {
	fs := c.store.cfg.FS
	names, err := fs.List(c.dir)
	if err != nil {
		return err
	}

	sort.Strings(names)
	size := uint64(archiveHeaderSize + 2 + trust.HashSize)
	for _, name := range names {
		info, err := fs.Stat(fs.PathJoin(c.dir, name))
		if err != nil {
			return err
		}

		size += uint64(2+len(name)+8) + uint64(info.Size())
	}

	c.fileNames = names
	c.header.Size = size
	return nil
}

// Header returns the header of the checkpoint's archive.
func (c *Checkpoint) Header() ArchiveHeader { return c.header }

// Load returns the value of a key that was passed to Store.Checkpoint, or nil if it is absent.
func (c *Checkpoint) Load(key []byte) []byte { return c.values[string(key)] }

// Remove deletes the links.
func (c *Checkpoint) Remove() error { return c.store.cfg.FS.RemoveAll(c.dir) }

// WriteTo writes the checkpoint as an archive.
func (c *Checkpoint) WriteTo(w io.Writer) (int64, error) {
	out := &digestWriter{w: bufio.NewWriterSize(w, 1<<20), hasher: c.header.newHash()}
	_, _ = out.Write(c.header.encode()) // finish returns the first error of any write
	for _, name := range c.fileNames {
		if err := c.writeFile(out, name); err != nil {
			return out.bytesWritten, fmt.Errorf("writing %s to an archive: %w", name, err)
		}
	}

	_, _ = out.Write([]byte{0, 0})
	var sum trust.Digest
	out.hasher.Sum(sum[:0])
	_, _ = out.Write(sum[:])
	if err := out.finish(int64(c.header.Size)); err != nil {
		return out.bytesWritten, fmt.Errorf("writing an archive: %w", err)
	}

	return out.bytesWritten, nil
}

// finish flushes the archive, unless a write has failed or the size differs from wantSize.
func (d *digestWriter) finish(wantSize int64) error {
	if d.err != nil {
		return d.err
	}

	if d.bytesWritten != wantSize {
		return fmt.Errorf("size is %d bytes, expected %d", d.bytesWritten, wantSize)
	}

	return d.w.Flush()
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

	fileHeader := binary.BigEndian.AppendUint16(nil, uint16(len(name)))
	fileHeader = append(fileHeader, name...)
	_, _ = out.Write(binary.BigEndian.AppendUint64(fileHeader, uint64(info.Size())))
	n, err := io.Copy(out, f)
	if err != nil {
		return err
	}

	if n != info.Size() {
		return fmt.Errorf("size is %d bytes, expected %d", n, info.Size())
	}

	return nil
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
	_ = a.PipeReader.Close()
	<-a.done
	return a.checkpoint.Remove()
}
