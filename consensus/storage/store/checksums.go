package store

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/storage/disk"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// A checksums value covers the files that Pebble reads only at startup. Pebble treats the first
// invalid record of its manifest or last log as a torn write and stops there. Damage in the middle
// would therefore silently lose tables or entries. Tables need none, because each block's checksum
// is verified on read.
type checksums struct {
	Directory string         `json:"directory"`
	Closed    bool           `json:"closed"` // nothing was written afterwards
	Files     []fileChecksum `json:"files"`
}

type fileChecksum struct {
	Name string `json:"name"`
	Size int64  `json:"size"` // length of the covered prefix; the whole file if Closed
	Sum  uint32 `json:"crc32c"`
}

const (
	checksumFile     = "CHECKSUMS"
	maxChecksumBytes = 1 << 20
)

// recordChecksums writes the checksum of the current manifest. If closed is set, it covers all
// files except tables.
func (s *Store) recordChecksums(closed bool) error {
	s.checksumMu.Lock()
	defer s.checksumMu.Unlock()

	s.mu.Lock()
	number := s.number
	s.mu.Unlock()
	names, err := s.cfg.FS.List(s.path(number))
	if err != nil {
		return fmt.Errorf("recording the checksums of the state: %w", err)
	}

	now := checksums{Directory: directory(number), Closed: closed}
	for _, name := range coveredFiles(names, closed) {
		f, err := s.fileChecksum(number, name)
		if errors.Is(err, fs.ErrNotExist) && !closed {
			continue // a manifest that was replaced just now
		}

		if err != nil {
			return fmt.Errorf("computing the checksum of %s: %w", name, err)
		}

		now.Files = append(now.Files, f)
	}

	return s.writeChecksums(now)
}

func (s *Store) writeChecksums(content checksums) error {
	raw, err := strictjson.Marshal(content)
	if err != nil {
		return fmt.Errorf("recording the checksums of the state: %w", err)
	}

	return WriteChecked(s.cfg.FS, s.cfg.Dir, checksumFile, raw)
}

// coveredFiles returns the newest manifest, which only grows; with closed, all files that are not
// tables.
func coveredFiles(names []string, closed bool) []string {
	var files []string
	for _, name := range names {
		manifest := strings.HasPrefix(name, "MANIFEST-")
		if manifest ||
			(closed &&
				(strings.HasSuffix(name, ".log") ||
					strings.HasPrefix(name, "OPTIONS-") ||
					strings.HasPrefix(name, "marker."))) {
			files = append(files, name)
		}
	}

	slices.Sort(files)
	if !closed && len(files) > 1 {
		files = files[len(files)-1:]
	}

	return files
}

// fileChecksum syncs a file and computes its checksum.
func (s *Store) fileChecksum(number uint64, name string) (fileChecksum, error) {
	covered := fileChecksum{Name: name}
	path := s.cfg.FS.PathJoin(s.path(number), name)
	f, err := s.cfg.FS.Open(path) // never creates the file
	if err != nil {
		return covered, err
	}
	defer f.Close()

	info, err := f.Stat()
	if err != nil {
		return covered, err
	}

	if err := f.Sync(); err != nil {
		return covered, err
	}

	covered.Size = info.Size()
	covered.Sum, err = checksum(f, covered.Size)
	return covered, err
}

func checksum(r io.Reader, size int64) (uint32, error) {
	h := crc32.New(castagnoli)
	n, err := io.Copy(h, io.LimitReader(r, size))
	if err == nil && n != size {
		err = fmt.Errorf("%d bytes, want %d", n, size)
	}

	return h.Sum32(), err
}

// verifyChecksums compares the database with the last checksums. It accepts a missing file or that
// of another database, because checksums are recorded only after it opens.
func (s *Store) verifyChecksums(number uint64) error {
	path := s.cfg.FS.PathJoin(s.cfg.Dir, checksumFile)
	raw, err := ReadChecked(s.cfg.FS, path, maxChecksumBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}

	if err != nil {
		return err
	}

	var was checksums
	if err := strictjson.Unmarshal(raw, &was); err != nil {
		return disk.NewCorruptionError(path, err)
	}

	if was.Directory != directory(number) {
		return nil
	}

	names, err := s.cfg.FS.List(s.path(number))
	if err != nil {
		return disk.NewCorruptionError(s.path(number), err)
	}

	for _, f := range was.Files {
		path := s.cfg.FS.PathJoin(s.path(number), f.Name)
		if !slices.Contains(names, f.Name) {
			if newest := coveredFiles(names, false); !was.Closed && len(newest) == 1 && newest[0] > f.Name {
				continue // Pebble has started a newer manifest
			}

			return disk.NewCorruptionError(path, os.ErrNotExist)
		}

		if err := compareChecksum(s.cfg.FS, path, f, was.Closed); err != nil {
			return disk.NewCorruptionError(path, err)
		}
	}

	if was.Closed && s.frozen == nil {
		return s.clearClosed(was)
	}

	return nil
}

// clearClosed clears the Closed flag before Pebble changes anything. Opening removes log files and
// may fail before the next checksums are written.
func (s *Store) clearClosed(was checksums) error {
	was.Closed = false
	was.Files = slices.DeleteFunc(was.Files, func(f fileChecksum) bool {
		return !strings.HasPrefix(f.Name, "MANIFEST-")
	})

	return s.writeChecksums(was)
}

func compareChecksum(fs vfs.FS, path string, want fileChecksum, closed bool) error {
	f, err := fs.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()

	info, err := f.Stat()
	if err != nil {
		return err
	}

	if size := info.Size(); size < want.Size || (closed && size != want.Size) {
		return fmt.Errorf("it has %d bytes, want %d", size, want.Size)
	}

	sum, err := checksum(f, want.Size)
	if err == nil && sum != want.Sum {
		err = fmt.Errorf("its first %d bytes have the checksum %08x, want %08x", want.Size, sum, want.Sum)
	}

	return err
}
