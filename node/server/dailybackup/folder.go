// Package dailybackup keeps a node's two newest daily backups in a folder.
//
// The folder may be shared with other nodes and with the operator's own files. A node therefore deletes
// only files whose names have its own prefix and a time, and only after it has saved and verified a newer
// backup. It never fills the disk: a backup that would leave less than a fifth free is abandoned.
package dailybackup

import (
	"bufio"
	"context"
	"errors"
	"io"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/backup"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
)

const (
	backupInterval = 24 * time.Hour
	// minFreeDivisor is the share of the disk that a backup must leave free: a fifth.
	minFreeDivisor = 5
	// writeBufferBytes is also how often the free space is checked during a backup.
	writeBufferBytes = 1 << 20

	timeLayout    = "20060102T150405Z"
	backupSuffix  = ".backup"
	partialSuffix = "partial"
)

// ErrNoSpace is returned when a backup would leave less than a fifth of the disk free.
var ErrNoSpace = errors.New("the backup would leave less than a fifth of the disk free")

// A Folder holds the daily backups of one node. Calls must not overlap.
type Folder struct {
	FS     vfs.FS
	Dir    string
	Prefix string // of the names of this node's files
}

func (f *Folder) path(savedAt time.Time) string {
	return f.FS.PathJoin(f.Dir, f.Prefix+savedAt.UTC().Format(timeLayout)+backupSuffix)
}

// list returns the times of the node's backups, the newest first. Those that are dated after now come
// last, because they were saved with a wrong clock.
func (f *Folder) list(now time.Time) (times []time.Time, _ error) {
	names, err := f.FS.List(f.Dir)
	for _, name := range names {
		text := strings.TrimSuffix(strings.TrimPrefix(name, f.Prefix), backupSuffix)
		if savedAt, err := time.Parse(timeLayout, text); err == nil && name == f.FS.PathBase(f.path(savedAt)) {
			times = append(times, savedAt)
		}
	}

	slices.SortFunc(times, func(a, b time.Time) int { return b.Compare(a) })
	if firstPast := slices.IndexFunc(times, func(t time.Time) bool { return !t.After(now) }); firstPast > 0 {
		times = slices.Concat(times[firstPast:], times[:firstPast])
	}

	return times, err
}

// IsDue reports whether the folder has no backup from the last 24 hours that a node with the given
// national pin can restore.
func (f *Folder) IsDue(now time.Time, pin trust.Digest) bool {
	times, _ := f.list(now) // Save reports the error
	if len(times) == 0 || times[0].After(now) || now.Sub(times[0]) >= backupInterval {
		return true
	}

	file, err := f.FS.Open(f.path(times[0]))
	if err != nil {
		return true
	}
	defer file.Close()

	label, err := backup.ReadLabel(file)
	return err != nil || label.Pin != pin
}

// Save stores what write produces as the backup of now, and then deletes all earlier backups but one. It
// returns the size. After an error, which may be ErrNoSpace, the earlier backups are unchanged.
func (f *Folder) Save(ctx context.Context, now time.Time, write func(io.Writer) error) (size int64, _ error) {
	if err := f.FS.MkdirAll(f.Dir, 0o700); err != nil {
		return 0, err
	}

	partialPath := f.FS.PathJoin(f.Dir, f.Prefix+partialSuffix)
	if err := f.FS.Remove(partialPath); err != nil && !errors.Is(err, fs.ErrNotExist) { // left by a crash
		return 0, err
	}

	earlierTimes, err := f.list(now)
	if err != nil {
		return 0, err
	}

	// The last backup is the best estimate of the size.
	if len(earlierTimes) > 0 {
		if info, err := f.FS.Stat(f.path(earlierTimes[0])); err == nil && !f.hasRoomFor(info.Size()) {
			return 0, ErrNoSpace
		}
	}

	size, err = f.writeFile(ctx, partialPath, write)
	if err == nil {
		err = f.verifyFile(partialPath)
	}

	if err == nil {
		err = f.FS.Rename(partialPath, f.path(now))
	}

	if err != nil {
		_ = f.FS.Remove(partialPath) // otherwise the next attempt removes it
		return 0, err
	}

	if err := store.SyncDir(f.FS, f.Dir); err != nil {
		return 0, err
	}

	earlierTimes = slices.DeleteFunc(earlierTimes, func(t time.Time) bool { return f.path(t) == f.path(now) })
	for _, savedAt := range earlierTimes[min(1, len(earlierTimes)):] {
		err = errors.Join(err, f.FS.Remove(f.path(savedAt)))
	}

	return size, err
}

// hasRoomFor is true if the file system does not report its space.
func (f *Folder) hasRoomFor(size int64) bool {
	usage, err := f.FS.GetDiskUsage(f.Dir)
	return err != nil || usage.TotalBytes == 0 || usage.AvailBytes >= usage.TotalBytes/minFreeDivisor+uint64(size)
}

func (f *Folder) writeFile(ctx context.Context, path string, write func(io.Writer) error) (size int64, err error) {
	file, err := f.FS.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return 0, err
	}

	defer func() { err = errors.Join(err, file.Close()) }()

	buffer := bufio.NewWriterSize(writerFunc(func(b []byte) (int, error) {
		if err := ctx.Err(); err != nil {
			return 0, err
		}

		if !f.hasRoomFor(int64(len(b))) {
			return 0, ErrNoSpace
		}

		size += int64(len(b))
		return file.Write(slices.Clone(b)) // a vfs.File may modify its argument
	}), writeBufferBytes)
	if err := write(buffer); err != nil {
		return 0, errors.Join(err, buffer.Flush()) // Flush repeats ErrNoSpace, which write may not have wrapped
	}

	if err := buffer.Flush(); err != nil {
		return 0, err
	}

	return size, file.Sync()
}

func (f *Folder) verifyFile(path string) error {
	file, err := f.FS.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()

	_, err = backup.Verify(bufio.NewReader(file))
	return err
}

type writerFunc func([]byte) (int, error)

func (w writerFunc) Write(b []byte) (int, error) { return w(b) }
