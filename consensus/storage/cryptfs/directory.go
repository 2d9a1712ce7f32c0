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

// Refusal turns an error of package atrest about the file at path into one for the operator. Only
// altered data counts as damage.
func Refusal(path string, err error) error {
	switch {
	case errors.Is(err, atrest.ErrMissingKey):
		return fmt.Errorf("reading %s: %w; restore the key and keep the data", path, err)
	case errors.Is(err, atrest.ErrNotEncrypted):
		return fmt.Errorf(
			"reading %s: %w; if you have just set it, run `hutong node encrypt --from-plain`; otherwise somebody replaced the file",
			path,
			err,
		)
	}

	return damage(path, err)
}

// walk calls f with the start of each file below dir that has data. It skips files that vanish.
func (d Database) walk(dir string, f func(path string, header []byte) error) error {
	names, err := d.Disk.List(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}

	slices.Sort(names)
	for _, name := range names {
		if err := d.visit(d.Disk.PathJoin(dir, name), f); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}

	return err
}

func (d Database) visit(path string, f func(path string, header []byte) error) error {
	if !d.hasData(path) {
		if info, err := d.Disk.Stat(path); err != nil || !info.IsDir() {
			return err
		}

		return d.walk(path, f)
	}

	file, err := d.Disk.Open(path)
	if err != nil {
		return err
	}

	header, err := io.ReadAll(io.LimitReader(file, int64(atrest.HeaderSize)))
	if err = errors.Join(err, file.Close()); err != nil {
		return err
	}

	return f(path, header)
}

// Check returns an error that satisfies IsMismatch if the keys do not fit a file below dir. It
// reads only headers, and the database may be open. It leaves damage to Pebble, which knows whether
// the file matters.
func (d Database) Check(dir string) error {
	return d.walk(dir, func(path string, header []byte) error {
		if err := d.Keys.CheckHeader(header); IsMismatch(err) && !atrest.IsUnfinished(header) {
			return Refusal(path, err)
		}

		return nil
	})
}

// KeyCounts counts files or entries by the id of their storage key, or under Plain.
type KeyCounts map[string]int

// Plain is the key of a KeyCounts for data without a valid header.
const Plain = "plain"

// Add counts the item that starts with header.
func (c KeyCounts) Add(header []byte) {
	id, _ := atrest.KeyIDFromHeader(header)
	c[cmp.Or(id, Plain)]++
}

// Count counts the files below dir by their headers. It needs no keys, and the database may be open.
func (d Database) Count(dir string) (KeyCounts, error) {
	c := KeyCounts{}
	return c, d.walk(dir, func(_ string, header []byte) error {
		if !atrest.IsUnfinished(header) {
			c.Add(header)
		}

		return nil
	})
}

// Verify authenticates all data below dir. It needs keys, and a database that was closed: a crash
// may leave an unfinished table.
func (d Database) Verify(dir string) error {
	if err := d.Check(dir); err != nil {
		return err
	}

	return d.walk(dir, func(path string, _ []byte) error { return copyFrom(d.FS(), path, io.Discard) })
}

// Encrypt rewrites the files below dir under the current key. It accepts plain files only with
// fromPlain, because nothing authenticates them. It replaces each file atomically and durably, so a
// second call finishes an interrupted one. Its needs are those of Verify.
func (d Database) Encrypt(dir string, fromPlain bool) error {
	return d.walk(dir, func(path string, header []byte) error {
		id, _ := atrest.KeyIDFromHeader(header)
		switch err := d.Keys.CheckHeader(header); {
		case atrest.IsUnfinished(header), err == nil && id == d.Keys.CurrentKeyID():
			return nil
		case err == nil:
			return d.rewrite(d.FS(), path)
		case fromPlain && errors.Is(err, atrest.ErrNotEncrypted):
			return d.rewrite(d.Disk, path)
		default:
			return Refusal(path, err)
		}
	})
}

func (d Database) rewrite(from vfs.FS, path string) error {
	dir := d.Disk.PathDir(path)
	part := d.Disk.PathJoin(dir, "temporary.000000.dbtmp") // Pebble removes a leftover of this name
	f, err := d.Disk.Create(part, vfs.WriteCategoryUnspecified)
	if err == nil {
		f, err = d.encrypt(f, path)
	}

	if err != nil {
		return err
	}

	if err := errors.Join(copyFrom(from, path, f), f.Sync(), f.Close()); err != nil {
		return errors.Join(err, d.Disk.Remove(part))
	}

	if err := d.Disk.Rename(part, path); err != nil {
		return err
	}

	if f, err = d.Disk.OpenDir(dir); err != nil {
		return err
	}

	return errors.Join(f.Sync(), f.Close())
}

func copyFrom(files vfs.FS, path string, to io.Writer) error {
	f, err := files.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()

	_, err = io.Copy(to, f)
	return err
}
