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

// Save stores the output of write as a backup file and returns its label and size. It syncs and
// verifies a temporary file before linking it to path, so a file at path is always complete. On
// success the file is durable; if the last step fails, it may exist anyway. Save never overwrites:
// the error wraps fs.ErrExist if path exists.
//
// If progress is not nil, it is called during verification with the number of bytes read so far.
func Save(
	disk vfs.FS,
	path string,
	write func(io.Writer) (int64, error),
	progress func(read, total uint64),
) (label Label, size int64, err error) {
	fail := func(err error) (Label, int64, error) { return label, size, fmt.Errorf("saving a backup: %w", err) }
	if _, err := disk.Stat(path); err == nil {
		return fail(fmt.Errorf("%w: %s; specify a new file", fs.ErrExist, path))
	}

	tempPath := path + "." + rand.Text()
	f, err := disk.Create(tempPath, vfs.WriteCategoryUnspecified)
	if err != nil {
		return fail(err)
	}

	size, err = write(f)
	if err == nil {
		err = f.Sync()
	}

	if err = errors.Join(err, f.Close()); err == nil {
		label, err = verifyFile(disk, tempPath, uint64(size), progress)
	}

	if err == nil {
		err = disk.Link(tempPath, path)
	}

	err = errors.Join(err, disk.Remove(tempPath))
	if err == nil {
		err = store.SyncDir(disk, store.ParentDir(disk, path))
	}

	if err != nil {
		return fail(err)
	}

	return label, size, nil
}

func verifyFile(disk vfs.FS, path string, size uint64, progress func(read, total uint64)) (Label, error) {
	f, err := disk.Open(path)
	if err != nil {
		return Label{}, err
	}
	defer f.Close()

	return Verify(&progressReader{src: f, totalBytes: size, progress: progress})
}

// A progressReader reports how many bytes have been read, unless progress is nil.
type progressReader struct {
	src                   io.Reader
	bytesRead, totalBytes uint64
	progress              func(read, total uint64)
}

func (r *progressReader) Read(b []byte) (int, error) {
	n, err := r.src.Read(b)
	r.bytesRead += uint64(n)

	if r.progress != nil {
		r.progress(r.bytesRead, r.totalBytes)
	}

	return n, err
}
