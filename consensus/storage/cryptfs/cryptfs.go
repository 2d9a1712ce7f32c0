// Package cryptfs encrypts a Pebble database at rest. Pebble has no encryption of its own, so the
// package wraps the file system that Pebble uses, and callers see plain contents and sizes.
//
// Tables, write-ahead logs and manifests, and thereby all keys and values, are stored in the
// SM4-GCM format of package atrest. Other files contain no data and stay plain. Each file is bound
// to its name and to its database, so an altered or renamed file is reported as corrupt. The names
// and approximate sizes of files remain visible, and a replacement of the whole database by an
// older copy is not detected here.
package cryptfs

import (
	"bytes"
	"errors"
	"io"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/storage/disk"
	"github.com/hutong-project/hutong/trust/crypto/sm4/atrest"
)

// A Database describes how the files of one database are stored.
type Database struct {
	BaseFS vfs.FS
	Keys   *atrest.Keys // nil disables encryption
	// Name identifies the database. Each file is bound to this name and to its file name, so it can
	// be moved to another directory but not renamed.
	Name string
}

// FS returns the file system for Pebble. A table is durable only after Close; Pebble closes a table
// before it refers to it. Reading a file that is not authentic fails with a disk.CorruptionError,
// so call CheckKeys first to tell a missing key from corruption.
func (d Database) FS() vfs.FS {
	if d.Keys == nil {
		return d.BaseFS
	}

	return &encryptedFS{d.BaseFS, d}
}

func (d Database) encryptionPurpose(path string) string {
	return d.Name + "/" + d.BaseFS.PathBase(path)
}

func (d Database) isJournal(path string) bool {
	return strings.HasSuffix(path, ".log") || strings.HasPrefix(d.BaseFS.PathBase(path), "MANIFEST-")
}

func (d Database) isDataFile(path string) bool {
	return d.isJournal(path) || strings.HasSuffix(path, ".sst") || strings.HasSuffix(path, ".blob")
}

// newWriter takes ownership of the new file f, which is or will be at path, and encrypts what is
// written to it.
func (d Database) newWriter(f vfs.File, path string) (vfs.File, error) {
	w := &encryptingFile{
		File:      f,
		encryptor: d.Keys.NewWriter(f, d.encryptionPurpose(path)),
		isJournal: d.isJournal(path),
	}
	if w.isJournal { // a crash must not leave frames behind a torn header
		if err := w.Sync(); err != nil {
			return nil, errors.Join(err, f.Close())
		}
	}

	return w, nil
}

// openPlaintext returns a reader for the plaintext of f. A journal is read into memory in full:
// Pebble replaces a log along with its memtable, and a manifest at 128 MiB.
func (d Database) openPlaintext(f vfs.File, path string) (*io.SectionReader, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}

	if !d.isJournal(path) {
		return d.Keys.NewReaderAt(f, info.Size(), d.encryptionPurpose(path))
	}

	data := make([]byte, info.Size())
	if _, err := io.ReadFull(f, data); err != nil {
		return nil, err
	}

	if len(data) <= atrest.HeaderSize && atrest.IsUnfinishedFile(data) {
		data = nil
	} else {
		data, err = d.Keys.DecryptJournal(data, d.encryptionPurpose(path))
	}

	return io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data))), err
}

type encryptedFS struct {
	vfs.FS
	db Database
}

func (e *encryptedFS) Unwrap() vfs.FS { return e.FS }

func (e *encryptedFS) Create(path string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := e.FS.Create(path, c)
	if err != nil {
		return f, err
	}

	if !e.db.isDataFile(path) {
		return f, nil // only data files are encrypted
	}

	return e.db.newWriter(f, path)
}

// ReuseForWrite starts a new file, because overwriting would repeat nonces.
func (e *encryptedFS) ReuseForWrite(oldPath, path string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if err := e.Remove(oldPath); err != nil {
		return nil, err
	}

	return e.Create(path, c)
}

func (e *encryptedFS) OpenReadWrite(string, vfs.DiskWriteCategory, ...vfs.OpenOption) (vfs.File, error) {
	return nil, errors.ErrUnsupported
}

func (e *encryptedFS) Open(path string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := e.FS.Open(path, opts...)
	if err != nil {
		return f, err
	}

	if !e.db.isDataFile(path) {
		return f, nil // only data files are encrypted
	}

	plaintext, err := e.db.openPlaintext(f, path)
	if err != nil {
		_ = f.Close()
		return nil, wrapCorruption(path, err)
	}

	return &decryptingFile{f, plaintext, path}, nil
}

func (e *encryptedFS) Stat(path string) (vfs.FileInfo, error) {
	info, err := e.FS.Stat(path)
	if err != nil {
		return info, err
	}

	if info.IsDir() || !e.db.isDataFile(path) {
		return info, nil
	}

	if !e.db.isJournal(path) {
		return sizedFileInfo{info, atrest.PlaintextSize(info.Size())}, nil
	}

	f, err := e.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()

	return f.Stat()
}

// IsKeyMismatch reports whether err means that the storage keys do not match the data, which may
// well be intact.
func IsKeyMismatch(err error) bool {
	return errors.Is(err, atrest.ErrMissingKey) || errors.Is(err, atrest.ErrNotEncrypted)
}

// wrapCorruption reports a file that fails authentication as corrupt. It returns other errors
// unchanged.
func wrapCorruption(path string, err error) error {
	if errors.Is(err, atrest.ErrAltered) || IsKeyMismatch(err) {
		return disk.NewCorruptionError(path, pebbleCorruptionError{err})
	}

	return err
}

// A pebbleCorruptionError makes Pebble treat an error like one of its own checksum mismatches.
type pebbleCorruptionError struct{ error }

func (c pebbleCorruptionError) Unwrap() error        { return c.error }
func (c pebbleCorruptionError) Is(target error) bool { return target == pebble.ErrCorruption }
