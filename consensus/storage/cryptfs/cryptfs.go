// Package cryptfs encrypts a Pebble database at rest. Pebble has no encryption of its own, so the
// package wraps the file system that Pebble uses, and callers see plain contents and sizes.
//
// Tables, write-ahead logs and manifests, and thereby all keys and values, are stored in the
// SM4-GCM format of package atrest. Other files contain no data and stay plain. Each file is bound
// to its name and to its database, so one that was altered or renamed reads as damaged. The names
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
	Disk vfs.FS
	Keys *atrest.Keys // nil: plain
	Name string       // a file is bound to this name and to its own, so it can only be moved to another directory
}

// FS returns the file system for Pebble. A table is durable only after Close; Pebble closes a table
// before it refers to it. Reading a file that is not authentic fails with a disk.DamagedError, so
// call Check first to tell a missing key from damage.
func (d Database) FS() vfs.FS {
	if d.Keys == nil {
		return d.Disk
	}

	return &encrypted{d.Disk, d}
}

func (d Database) purpose(path string) string { return d.Name + "/" + d.Disk.PathBase(path) }

func (d Database) isJournal(path string) bool {
	return strings.HasSuffix(path, ".log") || strings.HasPrefix(d.Disk.PathBase(path), "MANIFEST-")
}

func (d Database) hasData(path string) bool {
	return d.isJournal(path) || strings.HasSuffix(path, ".sst") || strings.HasSuffix(path, ".blob")
}

// encrypt takes over the new file f, which is or will be at path.
func (d Database) encrypt(f vfs.File, path string) (vfs.File, error) {
	w := &writer{File: f, to: d.Keys.NewWriter(f, d.purpose(path)), journal: d.isJournal(path)}
	if w.journal { // a crash must not leave frames behind a torn header
		if err := w.Sync(); err != nil {
			return nil, errors.Join(err, f.Close())
		}
	}

	return w, nil
}

// decrypt reads a journal whole. Pebble replaces a log with its memtable, and a manifest at 128 MiB.
func (d Database) decrypt(f vfs.File, path string) (*io.SectionReader, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}

	if !d.isJournal(path) {
		return d.Keys.NewReaderAt(f, info.Size(), d.purpose(path))
	}

	data := make([]byte, info.Size())
	if _, err := io.ReadFull(f, data); err != nil {
		return nil, err
	}

	if len(data) <= atrest.HeaderSize && atrest.IsUnfinished(data) {
		data = nil
	} else {
		data, err = d.Keys.DecryptJournal(data, d.purpose(path))
	}

	return io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data))), err
}

type encrypted struct {
	vfs.FS
	of Database
}

func (e *encrypted) Unwrap() vfs.FS { return e.FS }

func (e *encrypted) Create(path string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := e.FS.Create(path, c)
	if err != nil || !e.of.hasData(path) {
		return f, err
	}

	return e.of.encrypt(f, path)
}

// ReuseForWrite starts a new file, because overwriting would repeat nonces.
func (e *encrypted) ReuseForWrite(old, path string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if err := e.Remove(old); err != nil {
		return nil, err
	}

	return e.Create(path, c)
}

func (e *encrypted) OpenReadWrite(string, vfs.DiskWriteCategory, ...vfs.OpenOption) (vfs.File, error) {
	return nil, errors.ErrUnsupported
}

func (e *encrypted) Open(path string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := e.FS.Open(path, opts...)
	if err != nil || !e.of.hasData(path) {
		return f, err
	}

	plain, err := e.of.decrypt(f, path)
	if err != nil {
		f.Close()
		return nil, damage(path, err)
	}

	return &reader{f, plain, path}, nil
}

func (e *encrypted) Stat(path string) (vfs.FileInfo, error) {
	info, err := e.FS.Stat(path)
	if err != nil || info.IsDir() || !e.of.hasData(path) {
		return info, err
	}

	if !e.of.isJournal(path) {
		return sized{info, atrest.PlaintextSize(info.Size())}, nil
	}

	f, err := e.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()

	return f.Stat()
}

// IsMismatch reports whether err means that the storage keys do not fit data that may well be intact.
func IsMismatch(err error) bool {
	return errors.Is(err, atrest.ErrMissingKey) || errors.Is(err, atrest.ErrNotEncrypted)
}

// damage names a file that is not authentic. It returns other errors unchanged.
func damage(path string, err error) error {
	if errors.Is(err, atrest.ErrAltered) || IsMismatch(err) {
		return disk.Damaged(path, corruption{err})
	}

	return err
}

// Pebble reports a corruption like a wrong checksum of its own.
type corruption struct{ error }

func (c corruption) Unwrap() error        { return c.error }
func (c corruption) Is(target error) bool { return target == pebble.ErrCorruption }
