package cryptfs

import (
	"errors"
	"io"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/trust/crypto/sm4/atrest"
)

// An encryptingFile appends to a new file.
type encryptingFile struct {
	vfs.File
	encryptor     *atrest.Writer
	isJournal     bool
	plaintextSize int64
}

func (f *encryptingFile) Write(b []byte) (int, error) {
	n, err := f.encryptor.Write(b)
	f.plaintextSize += int64(n)
	if err != nil {
		return n, err
	}

	if f.isJournal {
		return n, f.encryptor.Flush()
	}

	return n, nil
}

func (f *encryptingFile) WriteAt([]byte, int64) (int, error) { return 0, errors.ErrUnsupported }
func (f *encryptingFile) Stat() (vfs.FileInfo, error)        { return statWithSize(f.File, f.plaintextSize) }
func (f *encryptingFile) Sync() error                        { return f.syncJournal(f.File.Sync) }
func (f *encryptingFile) SyncData() error                    { return f.syncJournal(f.File.SyncData) }

// SyncTo only starts the write-back.
func (f *encryptingFile) SyncTo(length int64) (fullSync bool, err error) {
	_, err = f.File.SyncTo(length)
	return false, err
}

// syncJournal flushes and syncs a journal. A table is not synced until Close, because only its last
// frame may be short.
func (f *encryptingFile) syncJournal(syncFile func() error) error {
	if !f.isJournal {
		return nil
	}

	if err := f.encryptor.Flush(); err != nil {
		return err
	}

	if err := syncFile(); err != nil {
		return err
	}

	return f.encryptor.WriteMarker()
}

func (f *encryptingFile) Close() error {
	if f.isJournal {
		return f.File.Close()
	}

	return errors.Join(f.encryptor.Close(), f.File.Sync(), f.File.Close())
}

// A decryptingFile shows the plaintext that a file had when it was opened.
type decryptingFile struct {
	vfs.File
	plaintext *io.SectionReader
	path      string
}

func (f *decryptingFile) Read(b []byte) (int, error) {
	n, err := f.plaintext.Read(b)
	return n, wrapCorruption(f.path, err)
}

func (f *decryptingFile) ReadAt(b []byte, offset int64) (int, error) {
	n, err := f.plaintext.ReadAt(b, offset)
	return n, wrapCorruption(f.path, err)
}

func (f *decryptingFile) Prefetch(offset, length int64) error {
	return f.File.Prefetch(atrest.FrameOffset(offset), length)
}

func (f *decryptingFile) Stat() (vfs.FileInfo, error) {
	return statWithSize(f.File, f.plaintext.Size())
}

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
