package backup

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/storage/store"
)

// Save stores the output of writeBackup as a backup file and returns its label and size. It syncs
// and verifies a temporary file before linking it to path, so a file at path is always complete. On
// success the file is durable; if the last step fails, it may exist anyway. Save never overwrites:
// the error wraps fs.ErrExist if path exists.
//
// If onProgress is not nil, it is called during verification with the number of bytes read so far.
func Save(
	fsys vfs.FS,
	path string,
	writeBackup func(io.Writer) (int64, error),
	onProgress func(read, total uint64),
) (label Label, size int64, err error) {
	fail := func(err error) (Label, int64, error) { return label, size, fmt.Errorf("saving a backup: %w", err) }
	if _, err := fsys.Stat(path); err == nil {
		return fail(fmt.Errorf("%w: %s; specify a new file", fs.ErrExist, path))
	}

	tempPath := path + "." + rand.Text()
	f, err := fsys.Create(tempPath, vfs.WriteCategoryUnspecified)
	if err != nil {
		return fail(err)
	}

	size, err = writeAndClose(f, writeBackup)
	if err != nil {
		return fail(errors.Join(err, fsys.Remove(tempPath)))
	}

	label, err = verifyFile(fsys, tempPath, uint64(size), onProgress)
	if err != nil {
		return fail(errors.Join(err, fsys.Remove(tempPath)))
	}

	if err := renameToNew(fsys, tempPath, path); err != nil {
		return fail(err)
	}

	if err := store.SyncDir(fsys, store.ParentDir(fsys, path)); err != nil {
		return fail(err)
	}

	return label, size, nil
}

// renameToNew renames tempPath to path, unless path exists. After an error, it removes tempPath.
func renameToNew(fsys vfs.FS, tempPath, path string) error {
	// Unlike a rename, a link never replaces a file.
	linkErr := fsys.Link(tempPath, path)
	if linkErr == nil {
		return fsys.Remove(tempPath)
	}

	if _, err := fsys.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return errors.Join(linkErr, fsys.Remove(tempPath))
	}

	// FAT, exFAT and some network shares have no hard links.
	if err := fsys.Rename(tempPath, path); err != nil {
		return errors.Join(err, fsys.Remove(tempPath))
	}

	return nil
}

// writeAndClose fills f with write and syncs it. It closes f even after an error.
func writeAndClose(f vfs.File, write func(io.Writer) (int64, error)) (int64, error) {
	size, err := write(f)
	if err != nil {
		return size, errors.Join(err, f.Close())
	}

	return size, errors.Join(f.Sync(), f.Close())
}

func verifyFile(fsys vfs.FS, path string, size uint64, onProgress func(read, total uint64)) (Label, error) {
	f, err := fsys.Open(path)
	if err != nil {
		return Label{}, err
	}
	defer f.Close()

	return Verify(&progressReader{src: f, totalBytes: size, onProgress: onProgress})
}

// A progressReader reports how many bytes have been read, unless onProgress is nil.
type progressReader struct {
	src                   io.Reader
	bytesRead, totalBytes uint64
	onProgress            func(read, total uint64)
}

func (r *progressReader) Read(b []byte) (int, error) {
	n, err := r.src.Read(b)
	r.bytesRead += uint64(n)

	if r.onProgress != nil {
		r.onProgress(r.bytesRead, r.totalBytes)
	}

	return n, err
}
