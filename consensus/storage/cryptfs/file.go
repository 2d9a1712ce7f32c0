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
	encryptor *atrest.Writer
	isJournal bool
	size      int64 // of the plaintext
}

func (w *writer) Write(b []byte) (int, error) {
	n, err := w.encryptor.Write(b)
	w.size += int64(n)
	if err == nil && w.isJournal {
		err = w.encryptor.Flush()
	}

	return n, err
}

func (w *writer) WriteAt([]byte, int64) (int, error) { return 0, errors.ErrUnsupported }
func (w *writer) Stat() (vfs.FileInfo, error)        { return statWithSize(w.File, w.size) }
func (w *writer) Sync() error                        { return w.syncJournal(w.File.Sync) }
func (w *writer) SyncData() error                    { return w.syncJournal(w.File.SyncData) }

// SyncTo only starts the write-back.
func (w *writer) SyncTo(length int64) (fullSync bool, err error) {
	_, err = w.File.SyncTo(length)
	return false, err
}

// syncJournal flushes and syncs a journal. A table is not synced until Close, because only its last
// frame may be short.
func (w *writer) syncJournal(syncFile func() error) error {
	if !w.isJournal {
		return nil
	}

	if err := w.encryptor.Flush(); err != nil {
		return err
	}

	if err := syncFile(); err != nil {
		return err
	}

	return w.encryptor.WriteMarker()
}

func (w *writer) Close() error {
	if w.isJournal {
		return w.File.Close()
	}

	return errors.Join(w.encryptor.Close(), w.File.Sync(), w.File.Close())
}

// A reader shows the plaintext that a file had when it was opened.
type reader struct {
	vfs.File
	plaintext *io.SectionReader
	path      string
}

func (r *reader) Read(b []byte) (int, error) {
	n, err := r.plaintext.Read(b)
	return n, wrapCorruption(r.path, err)
}

func (r *reader) ReadAt(b []byte, offset int64) (int, error) {
	n, err := r.plaintext.ReadAt(b, offset)
	return n, wrapCorruption(r.path, err)
}

func (r *reader) Prefetch(offset, length int64) error {
	return r.File.Prefetch(atrest.FrameOffset(offset), length)
}

func (r *reader) Stat() (vfs.FileInfo, error) { return statWithSize(r.File, r.plaintext.Size()) }

func statWithSize(f vfs.File, size int64) (vfs.FileInfo, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}

	return sizedFileInfo{info, size}, nil
}

type sizedFileInfo struct {
	vfs.FileInfo
	size int64
}

func (s sizedFileInfo) Size() int64 { return s.size }
