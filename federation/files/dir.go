package files

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/mirrorfile"
)

const (
	// copyPrefix starts the name of a file that is sent again. It is followed by a number, a hyphen
	// and the original name.
	copyPrefix = "again-"
	// maxListedFiles bounds the files that a Directory keeps track of. A billion events fill about
	// 100,000.
	maxListedFiles = 1 << 19
	// baseHoldTime is how long a base takes precedence over bases that arrive later but claim to be
	// older. It bounds the effect of a forged base.
	baseHoldTime = time.Minute
)

// A Directory is a Source that reads what a Writer has written, perhaps through a one-way gate
// (docs/formats/directory.md). It trusts nothing in the directory, and reads only regular files. It
// is safe for concurrent use.
type Directory struct {
	path string

	mu                  sync.Mutex // held while the directory is listed
	files               map[string]*listedFile
	copiesByContentName map[string][]*listedFile // in order of arrival
	scanCount           uint64
	lastArrivalAt       time.Time            // zero if no file has arrived since the first scan
	currentBase         *mirrorfile.Manifest // the base that the pointer names
	baseChosenAt        time.Time
	// unsupportedVersionErr is the refusal of the last base that had a different format version. A
	// base is read only once, so the error is kept for later calls.
	unsupportedVersionErr error
}

// A listedFile is a file in the directory.
type listedFile struct {
	fileName, contentName string // contentName is fileName without the copy prefix
	arrivedAt             time.Time
	lastSeenScan          uint64

	// Only for bases:
	isUnreadBase  bool        // the base has not yet been read intact
	infoAtFailure fs.FileInfo // the file's state when reading it last failed
}

// NewDirectory returns a Source that reads the directory at path, which need not exist yet. Only
// RunCleanup changes the directory.
func NewDirectory(path string) *Directory {
	return &Directory{path: path, files: map[string]*listedFile{}, copiesByContentName: map[string][]*listedFile{}}
}

// String implements Source.
func (d *Directory) String() string { return d.path }

// Fetch implements Source. It never waits. It returns any intact copy of the file, and otherwise
// ErrMissing or the read error. It builds the pointer from the bases that have arrived, because a
// gate might not overwrite files.
func (d *Directory) Fetch(ctx context.Context, name string) ([]byte, error) {
	parsedName, err := mirrorfile.ParseName(name)
	if err != nil {
		return nil, err
	}

	if parsedName.Kind == mirrorfile.KindPointer {
		base, err := d.newestBase(ctx)
		if err != nil {
			return nil, err
		}

		pointer := &mirrorfile.Pointer{Series: base.Series, BaseNumber: base.Number, WrittenAt: base.WrittenAt}
		return pointer.Marshal(), nil
	}

	raw, err := d.readIntact(name, name)
	if err == nil {
		return raw, nil
	}

	if parsedName.Kind == mirrorfile.KindDelta {
		return raw, err // a delta has no copies
	}

	d.mu.Lock()
	scanErr := d.scan(ctx)
	copies := slices.Clone(d.copiesByContentName[name])
	d.mu.Unlock()
	for _, c := range slices.Backward(copies) {
		raw, err := d.readIntact(c.fileName, name)
		if ctx.Err() != nil {
			return raw, ctx.Err()
		}

		if err == nil {
			return raw, nil
		}
	}

	if scanErr != nil {
		return nil, scanErr
	}

	return nil, err
}

// readIntact returns the content of the file fileName if it is an intact copy of contentName.
func (d *Directory) readIntact(fileName, contentName string) ([]byte, error) {
	parsedName, err := mirrorfile.ParseName(contentName)
	if err != nil {
		return nil, err
	}

	raw, err := readRegularFile(filepath.Join(d.path, fileName), parsedName.MaxBytes())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, ErrMissing
	} else if err != nil {
		return nil, err
	}

	// A file with a different format version counts as intact. Its parser will report both versions
	// and the remedy.
	if err := mirrorfile.CheckFile(contentName, raw); err != nil && !trust.IsUnsupportedVersion(err) {
		return nil, fmt.Errorf("%w: the file is incomplete or corrupt", ErrMissing)
	}

	return raw, nil
}

// readRegularFile reads a regular file of at most limit bytes. It returns ErrMissing for anything
// else. It does not follow links, and a FIFO cannot block it.
func readRegularFile(path string, limit int) ([]byte, error) {
	info, err := os.Lstat(path)
	if err != nil {
		return nil, err
	}

	if !info.Mode().IsRegular() || info.Size() > int64(limit) {
		return nil, fmt.Errorf("%w: expected a regular file of at most %d bytes", ErrMissing, limit)
	}

	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()

	openedInfo, err := f.Stat()
	if err != nil {
		return nil, err
	}

	if !openedInfo.Mode().IsRegular() || !os.SameFile(info, openedInfo) {
		return nil, ErrMissing
	}

	raw := make([]byte, info.Size())
	n, err := io.ReadFull(f, raw)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = nil // the content check detects a short file
	}

	return raw[:n], err
}

// parseContentName parses fileName after removing any copy prefix. ok is false for the pointer and
// for names that do not belong to the format.
func parseContentName(fileName string) (n mirrorfile.FileName, ok bool) {
	if rest, isCopy := strings.CutPrefix(fileName, copyPrefix); isCopy {
		number, name, _ := strings.Cut(rest, "-")
		fileName = name
		if number == "" || len(number) > 20 || strings.Trim(number, "0123456789") != "" {
			return n, false
		}
	}

	n, err := mirrorfile.ParseName(fileName)
	return n, err == nil && n.Kind != mirrorfile.KindPointer && n.Kind != mirrorfile.KindPatch
}

// scan lists the directory and brings files and copiesByContentName up to date. The caller holds
// mu.
func (d *Directory) scan(ctx context.Context) error {
	dir, err := os.OpenFile(d.path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	defer dir.Close()

	d.scanCount++
	now := time.Now()
	for {
		entries, err := dir.ReadDir(1024)
		for _, e := range entries {
			if e.Type().IsRegular() {
				d.recordFile(e.Name(), now)
			}
		}

		if errors.Is(err, io.EOF) {
			break
		}

		if err != nil {
			return err
		}

		if err := ctx.Err(); err != nil {
			return err
		}
	}

	for fileName, f := range d.files {
		if f.lastSeenScan == d.scanCount {
			continue
		}

		delete(d.files, fileName)
		d.copiesByContentName[f.contentName] = slices.DeleteFunc(
			d.copiesByContentName[f.contentName],
			func(c *listedFile) bool { return c == f },
		)
		if len(d.copiesByContentName[f.contentName]) == 0 {
			delete(d.copiesByContentName, f.contentName)
		}
	}

	return nil
}

// recordFile records that the directory has a file.
func (d *Directory) recordFile(fileName string, now time.Time) {
	if f := d.files[fileName]; f != nil {
		f.lastSeenScan = d.scanCount
		return
	}

	n, ok := parseContentName(fileName)
	if !ok || len(d.files) >= maxListedFiles {
		return
	}

	f := &listedFile{
		fileName:     fileName,
		contentName:  n.String(),
		arrivedAt:    now,
		lastSeenScan: d.scanCount,
		isUnreadBase: n.Kind == mirrorfile.KindBase,
	}
	d.files[fileName] = f
	d.copiesByContentName[f.contentName] = append(d.copiesByContentName[f.contentName], f)
	if d.scanCount > 1 {
		d.lastArrivalAt = now
	}
}

// newestBase returns the base to start from.
func (d *Directory) newestBase(ctx context.Context) (*mirrorfile.Manifest, error) {
	d.mu.Lock()
	defer d.mu.Unlock()

	if err := d.scan(ctx); err != nil {
		return nil, err
	}

	// The base has gone, for example because the memory stick was swapped.
	if d.currentBase != nil && d.copiesByContentName[d.currentBase.FileName()] == nil {
		d.currentBase = nil
		for _, f := range d.files {
			f.isUnreadBase = strings.HasSuffix(f.contentName, ".base")
		}
	}

	var newest *mirrorfile.Manifest
	var readErr error
	for _, f := range d.files {
		if !f.isUnreadBase || ctx.Err() != nil {
			continue
		}

		if m, err := d.readBase(f); m != nil && isNewerBase(m, newest) {
			newest = m
		} else if trust.IsUnsupportedVersion(err) {
			d.unsupportedVersionErr = err
		} else if err != nil && !errors.Is(err, ErrMissing) {
			readErr = err
		}
	}

	if newest != nil && (isNewerBase(newest, d.currentBase) || time.Since(d.baseChosenAt) >= baseHoldTime) {
		d.currentBase = newest
		d.unsupportedVersionErr = nil
		d.baseChosenAt = time.Now()
	}

	if d.currentBase == nil {
		if err := ctx.Err(); err != nil {
			return nil, err
		}

		if readErr != nil {
			return nil, readErr
		}

		if d.unsupportedVersionErr != nil {
			return nil, d.unsupportedVersionErr
		}

		return nil, fmt.Errorf("%w: the directory has no intact base", ErrMissing)
	}

	return d.currentBase, nil
}

// readBase reads an unread base, unless it was corrupt and has not changed since.
func (d *Directory) readBase(f *listedFile) (*mirrorfile.Manifest, error) {
	info, err := os.Lstat(filepath.Join(d.path, f.fileName))
	if err != nil {
		return nil, ErrMissing
	}

	failed := f.infoAtFailure
	if failed != nil && info.Size() == failed.Size() && info.ModTime().Equal(failed.ModTime()) {
		return nil, ErrMissing // still corrupt
	}

	raw, err := d.readIntact(f.fileName, f.contentName)
	if errors.Is(err, ErrMissing) {
		f.infoAtFailure = info
	}

	if err != nil {
		return nil, err
	}

	f.isUnreadBase = false
	f.infoAtFailure = nil
	return mirrorfile.ReadManifest(raw)
}

// isNewerBase reports whether base a claims to be newer than b, which may be nil.
func isNewerBase(a, b *mirrorfile.Manifest) bool {
	switch {
	case b == nil:
		return true
	case a.Series == b.Series:
		return a.Number > b.Number
	}

	return a.WrittenAt >= b.WrittenAt
}
