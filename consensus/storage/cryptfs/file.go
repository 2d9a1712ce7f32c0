package cryptfs

import (
	"errors"
	"io"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/trust/crypto/sm4/atrest"
)

// A writer appends to a new file.
type writer struct {
	vfs.File
	to      *atrest.Writer
	journal bool
	size    int64 // of the plaintext
}

func (w *writer) Write(b []byte) (int, error) {
	n, err := w.to.Write(b)
	w.size += int64(n)
	if err == nil && w.journal {
		err = w.to.Flush()
	}

	return n, err
}

func (w *writer) WriteAt([]byte, int64) (int, error) { return 0, errors.ErrUnsupported }
func (w *writer) Stat() (vfs.FileInfo, error)        { return stat(w.File, w.size) }
func (w *writer) Sync() error                        { return w.sync(w.File.Sync) }
func (w *writer) SyncData() error                    { return w.sync(w.File.SyncData) }

// SyncTo only starts the write-back.
func (w *writer) SyncTo(length int64) (fullSync bool, err error) {
	_, err = w.File.SyncTo(length)
	return false, err
}

// sync leaves a table to Close, because only its last frame may be short.
func (w *writer) sync(sync func() error) error {
	if !w.journal {
		return nil
	}

	if err := w.to.Flush(); err != nil {
		return err
	}

	if err := sync(); err != nil {
		return err
	}

	return w.to.WriteMarker()
}

func (w *writer) Close() error {
	if w.journal {
		return w.File.Close()
	}

	return errors.Join(w.to.Close(), w.File.Sync(), w.File.Close())
}

// A reader shows the plaintext that a file had when it was opened.
type reader struct {
	vfs.File
	plain *io.SectionReader
	path  string
}

func (r *reader) Read(b []byte) (int, error) {
	n, err := r.plain.Read(b)
	return n, damage(r.path, err)
}

func (r *reader) ReadAt(b []byte, offset int64) (int, error) {
	n, err := r.plain.ReadAt(b, offset)
	return n, damage(r.path, err)
}

func (r *reader) Prefetch(offset, length int64) error {
	return r.File.Prefetch(atrest.FrameOffset(offset), length)
}

func (r *reader) Stat() (vfs.FileInfo, error) { return stat(r.File, r.plain.Size()) }

func stat(f vfs.File, size int64) (vfs.FileInfo, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}

	return sized{info, size}, nil
}

type sized struct {
	vfs.FileInfo
	size int64
}

func (s sized) Size() int64 { return s.size }
