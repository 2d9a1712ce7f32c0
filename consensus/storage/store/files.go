package store

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/storage/disk"
)

const (
	dirMode  = 0o700
	fileMode = 0o600
)

// DiskFS is the operating system's file system. Only the owner can read the files that it creates.
var DiskFS vfs.FS = privateFS{vfs.Default, dirMode, fileMode}

// GroupReadableFS is like DiskFS, but the owner's group can read the files too.
var GroupReadableFS vfs.FS = privateFS{vfs.Default, 0o750, 0o640}

// privateFS restricts the permissions of the files that Pebble creates.
type privateFS struct {
	vfs.FS
	dirMode, fileMode os.FileMode
}

func (fs privateFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return fs.restrictMode(name)(fs.FS.Create(name, c))
}

func (fs privateFS) OpenReadWrite(name string, c vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	return fs.restrictMode(name)(fs.FS.OpenReadWrite(name, c, opts...))
}

func (fs privateFS) MkdirAll(dir string, _ os.FileMode) error { return fs.FS.MkdirAll(dir, fs.dirMode) }

func (fs privateFS) Lock(name string) (io.Closer, error) {
	l, err := fs.FS.Lock(name)
	if err != nil {
		return nil, err
	}

	if err := os.Chmod(name, fs.fileMode); err != nil {
		_ = l.Close()
		return nil, err
	}

	return l, nil
}

func (fs privateFS) restrictMode(name string) func(vfs.File, error) (vfs.File, error) {
	return func(f vfs.File, err error) (vfs.File, error) {
		if err != nil {
			return nil, err
		}

		if err := os.Chmod(name, fs.fileMode); err != nil {
			_ = f.Close()
			return nil, err
		}

		return f, nil
	}
}

// WriteFile replaces a small file atomically and durably.
func WriteFile(fs vfs.FS, dir, name string, content []byte) error {
	tmpPath := fs.PathJoin(dir, name+".new")
	if err := disk.WriteSynced(fs, tmpPath, bytes.NewReader(content)); err != nil {
		return fmt.Errorf("writing %s: %w", name, err)
	}

	if err := fs.Rename(tmpPath, fs.PathJoin(dir, name)); err != nil {
		return fmt.Errorf("writing %s: %w", name, err)
	}

	if err := SyncDir(fs, dir); err != nil {
		return fmt.Errorf("writing %s: %w", name, err)
	}

	return nil
}

// ReadFile reads a file of at most limit bytes. The error for a missing file matches fs.ErrNotExist.
func ReadFile(fs vfs.FS, name string, limit int64) ([]byte, error) {
	f, err := fs.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()

	b, err := io.ReadAll(io.LimitReader(f, limit+1))
	if err != nil {
		return b, err
	}

	if int64(len(b)) > limit {
		return b, fmt.Errorf("reading %s: the file exceeds %d bytes", name, limit)
	}

	return b, nil
}

// SyncDir makes the creation, renaming and removal of files in a directory durable.
func SyncDir(fs vfs.FS, dir string) error {
	d, err := fs.OpenDir(dir)
	if err != nil {
		return fmt.Errorf("syncing the directory %s: %w", dir, err)
	}

	if err := errors.Join(d.Sync(), d.Close()); err != nil {
		return fmt.Errorf("syncing the directory %s: %w", dir, err)
	}

	return nil
}

// ParentDir returns the parent of dir for SyncDir. An in-memory file system has no ".".
func ParentDir(fs vfs.FS, dir string) string {
	parent := fs.PathDir(dir)
	if _, inMemory := vfs.Root(fs).(*vfs.MemFS); inMemory && parent == "." {
		return ""
	}

	return parent
}

// MakeDir durably creates a directory and any missing parents.
func MakeDir(fs vfs.FS, dir string) error {
	parent := ParentDir(fs, dir)
	if _, err := fs.Stat(dir); err == nil {
		return nil // the directory exists
	}

	if parent == dir {
		return nil // a root cannot be created
	}

	if parent != "" {
		if err := MakeDir(fs, parent); err != nil {
			return err
		}
	}

	if err := fs.MkdirAll(dir, dirMode); err != nil {
		return err
	}

	return SyncDir(fs, parent)
}

// isValidFileName accepts the file names of a Pebble checkpoint and rejects path traversal.
func isValidFileName(name string) bool {
	return name != "" && len(name) <= 255 && name[0] != '.' && !strings.ContainsAny(name, "/\\\x00")
}

// MoveDir durably renames a directory within its parent.
func MoveDir(fs vfs.FS, src, dst string) error {
	if err := fs.Rename(src, dst); err != nil {
		return fmt.Errorf("moving %s to %s: %w", src, dst, err)
	}

	return SyncDir(fs, ParentDir(fs, dst))
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// checksumLineSize is the length of the checksum line that WriteChecksummed appends.
const checksumLineSize = 1 + 8 + 1

// WriteChecksummed is like WriteFile but appends a line with the content's CRC-32C in hexadecimal.
func WriteChecksummed(fs vfs.FS, dir, name string, content []byte) error {
	return WriteFile(fs, dir, name, fmt.Appendf(nil, "%s\n%08x\n", content, crc32.Checksum(content, castagnoli)))
}

// ReadChecksummed reads a file written by WriteChecksummed. A wrong checksum is a
// disk.CorruptionError. A missing file matches fs.ErrNotExist.
func ReadChecksummed(fs vfs.FS, path string, limit int64) ([]byte, error) {
	b, err := ReadFile(fs, path, limit+checksumLineSize)
	if err != nil {
		return nil, err
	}

	n := len(b) - checksumLineSize
	if n < 0 || b[n] != '\n' || b[len(b)-1] != '\n' {
		return nil, disk.NewCorruptionError(path, errors.New("the checksum at the end of the file is missing"))
	}

	content := b[:n]
	storedSum := string(b[n+1 : len(b)-1])
	if computedSum := fmt.Sprintf("%08x", crc32.Checksum(content, castagnoli)); storedSum != computedSum {
		return nil, disk.NewCorruptionError(
			path,
			fmt.Errorf("checksum mismatch: got %s, expected %q", computedSum, storedSum),
		)
	}

	return content, nil
}

// CopyDir durably copies a directory tree, except for the top-level names that skip selects. dstDir
// must not exist. Pebble's tables never change, so they are hard-linked where possible.
func CopyDir(fs vfs.FS, srcDir, dstDir string, skip func(name string) bool) error {
	if err := fs.MkdirAll(dstDir, dirMode); err != nil {
		return fmt.Errorf("copying %s: %w", srcDir, err)
	}

	names, err := fs.List(srcDir)
	if err != nil {
		return fmt.Errorf("copying %s: %w", srcDir, err)
	}

	for _, name := range names {
		if skip != nil && skip(name) {
			continue
		}

		source := fs.PathJoin(srcDir, name)
		target := fs.PathJoin(dstDir, name)
		info, err := fs.Stat(source)
		if err != nil {
			return fmt.Errorf("copying %s: %w", source, err)
		}

		if info.IsDir() {
			err = CopyDir(fs, source, target, nil)
		} else {
			err = copyFile(fs, source, target)
		}

		if err != nil {
			return err
		}
	}

	return SyncDir(fs, dstDir)
}

func copyFile(fs vfs.FS, src, dst string) error {
	if strings.HasSuffix(src, ".sst") {
		err := fs.Link(src, dst)
		if err == nil {
			return nil
		}
	}

	srcFile, err := fs.Open(src)
	if err != nil {
		return fmt.Errorf("copying %s: %w", src, err)
	}
	defer srcFile.Close()

	if err := disk.WriteSynced(fs, dst, srcFile); err != nil {
		return fmt.Errorf("copying %s: %w", src, err)
	}

	return nil
}

// syncDirAndParent makes the entries of dir durable, and its own entry in its parent.
func syncDirAndParent(fs vfs.FS, dir string) error {
	if err := SyncDir(fs, dir); err != nil {
		return err
	}

	return SyncDir(fs, ParentDir(fs, dir))
}
