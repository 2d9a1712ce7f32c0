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
// progress, if not nil, is told during the verification how many bytes have been read.
func Save(
	disk vfs.FS,
	path string,
	write func(io.Writer) (int64, error),
	progress func(read, total uint64),
) (label Label, n int64, err error) {
	fail := func(err error) (Label, int64, error) { return label, n, fmt.Errorf("saving a backup: %w", err) }
	if _, err := disk.Stat(path); err == nil {
		return fail(fmt.Errorf("%w: %s; name a new file", fs.ErrExist, path))
	}

	part := path + "." + rand.Text()
	f, err := disk.Create(part, vfs.WriteCategoryUnspecified)
	if err != nil {
		return fail(err)
	}

	n, err = write(f)
	if err == nil {
		err = f.Sync()
	}

	if err = errors.Join(err, f.Close()); err == nil {
		label, err = verifyFile(disk, part, uint64(n), progress)
	}

	if err == nil {
		err = disk.Link(part, path)
	}

	err = errors.Join(err, disk.Remove(part))
	if err == nil {
		err = store.SyncDir(disk, store.ParentDir(disk, path))
	}

	if err != nil {
		return fail(err)
	}

	return label, n, nil
}

func verifyFile(disk vfs.FS, path string, size uint64, progress func(read, total uint64)) (Label, error) {
	f, err := disk.Open(path)
	if err != nil {
		return Label{}, err
	}
	defer f.Close()

	return Verify(&progressReader{from: f, total: size, progress: progress})
}

// A progressReader reports how many bytes have been read, unless progress is nil.
type progressReader struct {
	from        io.Reader
	read, total uint64
	progress    func(read, total uint64)
}

func (r *progressReader) Read(b []byte) (int, error) {
	n, err := r.from.Read(b)
	r.read += uint64(n)

	if r.progress != nil {
		r.progress(r.read, r.total)
	}

	return n, err
}
