package cryptfs

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/trust/crypto/sm4/atrest"
)

// ExplainError turns an error from package atrest about the file at path into an error for the
// operator. Only altered data counts as corruption.
func ExplainError(path string, err error) error {
	switch {
	case errors.Is(err, atrest.ErrMissingKey):
		return fmt.Errorf("reading %s: %w; restore the key and keep the data", path, err)
	case errors.Is(err, atrest.ErrNotEncrypted):
		return fmt.Errorf("reading %s: %w; if you have just configured the storage key, run `hutong node encrypt --from-plain`; otherwise somebody replaced the file",
			path, err)
	}

	return wrapCorruption(path, err)
}

// walkHeaders calls f with the start of each file below dir that has data. It skips files that
// vanish.
func (d Database) walkHeaders(dir string, f func(path string, header []byte) error) error {
	names, err := d.BaseFS.List(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}

	slices.Sort(names)
	for _, name := range names {
		if err := d.walkPath(d.BaseFS.PathJoin(dir, name), f); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}

	return err
}

func (d Database) walkPath(path string, f func(path string, header []byte) error) error {
	if !d.isDataFile(path) {
		info, err := d.BaseFS.Stat(path)
		if err != nil {
			return err
		}

		if !info.IsDir() {
			return nil // neither a data file nor a directory that could contain one
		}

		return d.walkHeaders(path, f)
	}

	file, err := d.BaseFS.Open(path)
	if err != nil {
		return err
	}

	header, err := io.ReadAll(io.LimitReader(file, int64(atrest.HeaderSize)))
	if err = errors.Join(err, file.Close()); err != nil {
		return err
	}

	return f(path, header)
}

// CheckKeys returns an error that satisfies IsKeyMismatch if the keys do not match a file below
// dir. It reads only headers, so the database may be open. It leaves corruption to Pebble, which
// knows whether the file matters.
func (d Database) CheckKeys(dir string) error {
	return d.walkHeaders(dir, func(path string, header []byte) error {
		if err := d.Keys.CheckHeader(header); IsKeyMismatch(err) && !atrest.IsUnfinishedFile(header) {
			return ExplainError(path, err)
		}

		return nil
	})
}

// KeyCounts counts files or entries by the id of their storage key, or under PlainKeyID.
type KeyCounts map[string]int

// PlainKeyID is the key of a KeyCounts for data without a valid header.
const PlainKeyID = "plain"

// Add counts the item that starts with header.
func (c KeyCounts) Add(header []byte) {
	id, _ := atrest.KeyIDFromHeader(header)
	c[cmp.Or(id, PlainKeyID)]++
}

// CountByKey counts the files below dir by their headers. It needs no keys, and the database may be
// open.
func (d Database) CountByKey(dir string) (KeyCounts, error) {
	counts := KeyCounts{}
	return counts, d.walkHeaders(dir, func(_ string, header []byte) error {
		if !atrest.IsUnfinishedFile(header) {
			counts.Add(header)
		}

		return nil
	})
}

// Verify authenticates all data below dir. It needs keys, and a database that was closed: a crash
// may leave an unfinished table.
func (d Database) Verify(dir string) error {
	if err := d.CheckKeys(dir); err != nil {
		return err
	}

	return d.walkHeaders(dir, func(path string, _ []byte) error { return copyFileTo(d.FS(), path, io.Discard) })
}

// Encrypt rewrites the files below dir under the current key. It accepts plain files only with
// allowPlain, because nothing authenticates them. It replaces each file atomically and durably, so
// a second call finishes an interrupted one. It has the same requirements as Verify.
func (d Database) Encrypt(dir string, allowPlain bool) error {
	return d.walkHeaders(dir, func(path string, header []byte) error {
		id, _ := atrest.KeyIDFromHeader(header)
		switch err := d.Keys.CheckHeader(header); {
		case atrest.IsUnfinishedFile(header), err == nil && id == d.Keys.CurrentKeyID():
			return nil
		case err == nil:
			return d.rewriteFile(d.FS(), path)
		case allowPlain && errors.Is(err, atrest.ErrNotEncrypted):
			return d.rewriteFile(d.BaseFS, path)
		default:
			return ExplainError(path, err)
		}
	})
}

func (d Database) rewriteFile(srcFS vfs.FS, path string) error {
	dir := d.BaseFS.PathDir(path)
	tmpPath := d.BaseFS.PathJoin(dir, "temporary.000000.dbtmp") // Pebble removes a leftover of this name
	f, err := d.BaseFS.Create(tmpPath, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}

	if f, err = d.newWriter(f, path); err != nil {
		return err
	}

	if err := errors.Join(copyFileTo(srcFS, path, f), f.Sync(), f.Close()); err != nil {
		return errors.Join(err, d.BaseFS.Remove(tmpPath))
	}

	if err := d.BaseFS.Rename(tmpPath, path); err != nil {
		return err
	}

	if f, err = d.BaseFS.OpenDir(dir); err != nil {
		return err
	}

	return errors.Join(f.Sync(), f.Close())
}

func copyFileTo(srcFS vfs.FS, path string, dst io.Writer) error {
	f, err := srcFS.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()

	_, err = io.Copy(dst, f)
	return err
}
