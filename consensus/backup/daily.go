package backup

import (
	"bufio"
	"context"
	"errors"
	"io"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/trust"
)

const (
	dailyInterval = 24 * time.Hour
	// minFreeDivisor is the share of the disk that a backup must leave free: a fifth.
	minFreeDivisor = 5
	// writeBufferBytes is also how often the free space is checked during a backup.
	writeBufferBytes = 1 << 20

	timeLayout   = "20060102T150405Z"
	backupSuffix = ".backup"
)

// ErrNoSpace is returned when a backup would leave less than a fifth of the disk free.
var ErrNoSpace = errors.New("the backup would leave less than a fifth of the disk free")

// A DailyFolder holds the two newest daily backups of one node. Calls must not overlap.
//
// The folder may be shared with other nodes and with the operator's own files. A node therefore deletes
// only files whose names have its own prefix and a time, and only after it has saved and verified a newer
// backup.
type DailyFolder struct {
	FS     vfs.FS
	Dir    string
	Prefix string // of the names of this node's files
}

func (f *DailyFolder) path(savedAt time.Time) string {
	return f.FS.PathJoin(f.Dir, f.Prefix+savedAt.UTC().Format(timeLayout)+backupSuffix)
}

func (f *DailyFolder) parseName(name string) (savedAt time.Time, isOwn bool) {
	savedAt, err := time.Parse(timeLayout, strings.TrimSuffix(strings.TrimPrefix(name, f.Prefix), backupSuffix))
	return savedAt, err == nil && name == f.FS.PathBase(f.path(savedAt))
}

// tempNamePattern matches the name of a temporary file of Save.
var tempNamePattern = regexp.MustCompile(`^(.*)\.[A-Z2-7]{26,}$`)

// removeUnfinished deletes the temporary files that a crash has left.
func (f *DailyFolder) removeUnfinished() error {
	names, err := f.FS.List(f.Dir)
	for _, name := range names {
		if match := tempNamePattern.FindStringSubmatch(name); match != nil {
			if _, isOwn := f.parseName(match[1]); isOwn {
				err = errors.Join(err, f.FS.Remove(f.FS.PathJoin(f.Dir, name)))
			}
		}
	}

	return err
}

// list returns the times of the node's backups, the newest first. Those that are dated after now come
// last, because they were saved with a wrong clock.
func (f *DailyFolder) list(now time.Time) (times []time.Time, _ error) {
	names, err := f.FS.List(f.Dir)
	for _, name := range names {
		if savedAt, isOwn := f.parseName(name); isOwn {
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
// national pin can restore. A backup from before the recovery at recoveredAt does not count.
func (f *DailyFolder) IsDue(now, recoveredAt time.Time, pin trust.Digest) bool {
	times, _ := f.list(now) // Save reports the error
	if len(times) == 0 || times[0].After(now) || now.Sub(times[0]) >= dailyInterval {
		return true
	}

	if times[0].Before(recoveredAt) && recoveredAt.Before(now) {
		return true
	}

	file, err := f.FS.Open(f.path(times[0]))
	if err != nil {
		return true
	}
	defer file.Close()

	label, err := ReadLabel(file)
	return err != nil || label.Pin != pin
}

// Save stores what write produces as the backup of now, and then deletes all earlier backups but one. It
// returns the size. After an error, which may be ErrNoSpace, the earlier backups are unchanged.
func (f *DailyFolder) Save(ctx context.Context, now time.Time, write func(io.Writer) error) (size int64, _ error) {
	if err := f.FS.MkdirAll(f.Dir, 0o700); err != nil {
		return 0, err
	}

	if err := f.removeUnfinished(); err != nil {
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

	_, size, err = Save(f.FS, f.path(now), func(w io.Writer) (int64, error) { return f.copyTo(ctx, w, write) }, nil)
	if err != nil {
		return 0, err
	}

	for _, savedAt := range earlierTimes[min(1, len(earlierTimes)):] {
		err = errors.Join(err, f.FS.Remove(f.path(savedAt)))
	}

	return size, err
}

// hasRoomFor is true if the file system does not report its space.
func (f *DailyFolder) hasRoomFor(size int64) bool {
	usage, err := f.FS.GetDiskUsage(f.Dir)
	return err != nil || usage.TotalBytes == 0 || usage.AvailBytes >= usage.TotalBytes/minFreeDivisor+uint64(size)
}

// copyTo passes what write produces to file, until ctx is done or the disk has no more room.
func (f *DailyFolder) copyTo(ctx context.Context, file io.Writer, write func(io.Writer) error) (size int64, _ error) {
	buffer := bufio.NewWriterSize(writerFunc(func(b []byte) (int, error) {
		if err := ctx.Err(); err != nil {
			return 0, err
		}

		if !f.hasRoomFor(int64(len(b))) {
			return 0, ErrNoSpace
		}

		size += int64(len(b))
		return file.Write(b)
	}), writeBufferBytes)
	if err := write(buffer); err != nil {
		return 0, errors.Join(err, buffer.Flush()) // Flush repeats ErrNoSpace, which write may not have wrapped
	}

	err := buffer.Flush()
	return size, err
}

type writerFunc func([]byte) (int, error)

func (w writerFunc) Write(b []byte) (int, error) { return w(b) }
