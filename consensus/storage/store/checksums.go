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

// A checksumRecord covers the files that Pebble reads only at startup. Pebble treats the first
// invalid record of its manifest or last log as a torn write and stops there. Corruption in the
// middle would therefore silently lose tables or entries. Tables need no additional checksum,
// because each block's checksum is verified on read.
type checksumRecord struct {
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

// recordChecksums writes the checksum of the current manifest. If isDBClosed is set, it covers all
// files except tables.
func (s *Store) recordChecksums(isDBClosed bool) error {
	s.checksumMu.Lock()
	defer s.checksumMu.Unlock()

	s.mu.Lock()
	dbNumber := s.dbNumber
	s.mu.Unlock()
	names, err := s.cfg.FS.List(s.dbPath(dbNumber))
	if err != nil {
		return fmt.Errorf("recording the checksums of the state: %w", err)
	}

	record := checksumRecord{Directory: dbDirName(dbNumber), Closed: isDBClosed}
	for _, name := range checksummedFiles(names, isDBClosed) {
		f, err := s.computeFileChecksum(dbNumber, name)
		if errors.Is(err, fs.ErrNotExist) && !isDBClosed {
			continue // a manifest that was replaced just now
		}

		if err != nil {
			return fmt.Errorf("computing the checksum of %s: %w", name, err)
		}

		record.Files = append(record.Files, f)
	}

	return s.writeChecksums(record)
}

func (s *Store) writeChecksums(record checksumRecord) error {
	raw, err := strictjson.Marshal(record)
	if err != nil {
		return fmt.Errorf("recording the checksums of the state: %w", err)
	}

	return WriteChecksummed(s.cfg.FS, s.cfg.Dir, checksumFile, raw)
}

// checksummedFiles returns the newest manifest, which only grows. If isDBClosed is set, it returns
// all files that are not tables.
func checksummedFiles(names []string, isDBClosed bool) []string {
	var files []string
	for _, name := range names {
		isManifest := strings.HasPrefix(name, "MANIFEST-")
		if isManifest ||
			(isDBClosed &&
				(strings.HasSuffix(name, ".log") ||
					strings.HasPrefix(name, "OPTIONS-") ||
					strings.HasPrefix(name, "marker."))) {
			files = append(files, name)
		}
	}

	slices.Sort(files)
	if !isDBClosed && len(files) > 1 {
		files = files[len(files)-1:]
	}

	return files
}

// computeFileChecksum syncs a file and computes its checksum.
func (s *Store) computeFileChecksum(dbNumber uint64, name string) (fileChecksum, error) {
	result := fileChecksum{Name: name}
	path := s.cfg.FS.PathJoin(s.dbPath(dbNumber), name)
	f, err := s.cfg.FS.Open(path) // never creates the file
	if err != nil {
		return result, err
	}
	defer f.Close()

	info, err := f.Stat()
	if err != nil {
		return result, err
	}

	if err := f.Sync(); err != nil {
		return result, err
	}

	result.Size = info.Size()
	result.Sum, err = checksum(f, result.Size)
	return result, err
}

func checksum(r io.Reader, size int64) (uint32, error) {
	h := crc32.New(castagnoli)
	n, err := io.Copy(h, io.LimitReader(r, size))
	if err != nil {
		return h.Sum32(), err
	}

	if n != size {
		return h.Sum32(), fmt.Errorf("size is %d bytes, expected %d", n, size)
	}

	return h.Sum32(), nil
}

// verifyChecksums compares the database with the last checksums. It accepts a checksum file that is
// missing or belongs to a different database, because checksums are recorded only after a database
// opens.
func (s *Store) verifyChecksums(dbNumber uint64) error {
	path := s.cfg.FS.PathJoin(s.cfg.Dir, checksumFile)
	raw, err := ReadChecksummed(s.cfg.FS, path, maxChecksumBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}

	if err != nil {
		return err
	}

	var record checksumRecord
	if err := strictjson.Unmarshal(raw, &record); err != nil {
		return disk.NewCorruptionError(path, err)
	}

	if record.Directory != dbDirName(dbNumber) {
		return nil
	}

	names, err := s.cfg.FS.List(s.dbPath(dbNumber))
	if err != nil {
		return disk.NewCorruptionError(s.dbPath(dbNumber), err)
	}

	for _, f := range record.Files {
		path := s.cfg.FS.PathJoin(s.dbPath(dbNumber), f.Name)
		if !slices.Contains(names, f.Name) {
			manifests := checksummedFiles(names, false)
			if !record.Closed && len(manifests) == 1 && manifests[0] > f.Name {
				continue // Pebble has started a newer manifest
			}

			return disk.NewCorruptionError(path, os.ErrNotExist)
		}

		if err := verifyFileChecksum(s.cfg.FS, path, f, record.Closed); err != nil {
			return disk.NewCorruptionError(path, err)
		}
	}

	if record.Closed && s.frozenFS == nil {
		return s.clearClosedFlag(record)
	}

	return nil
}

// clearClosedFlag clears the Closed flag before Pebble changes anything. Opening removes log files
// and may fail before the next checksums are written.
func (s *Store) clearClosedFlag(record checksumRecord) error {
	record.Closed = false
	record.Files = slices.DeleteFunc(record.Files, func(f fileChecksum) bool {
		return !strings.HasPrefix(f.Name, "MANIFEST-")
	})

	return s.writeChecksums(record)
}

func verifyFileChecksum(fs vfs.FS, path string, want fileChecksum, isDBClosed bool) error {
	f, err := fs.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()

	info, err := f.Stat()
	if err != nil {
		return err
	}

	if size := info.Size(); size < want.Size || (isDBClosed && size != want.Size) {
		return fmt.Errorf("file size is %d bytes, expected %d", size, want.Size)
	}

	sum, err := checksum(f, want.Size)
	if err != nil {
		return err
	}

	if sum != want.Sum {
		return fmt.Errorf("checksum mismatch in the first %d bytes: got %08x, expected %08x", want.Size, sum, want.Sum)
	}

	return nil
}
