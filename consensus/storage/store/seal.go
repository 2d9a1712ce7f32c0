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

// A seal records checksums of the files that Pebble reads only at startup. Pebble treats the first invalid record of its manifest or
// last log as a torn write and stops there. Damage in the middle would therefore silently lose tables or entries. Tables need no seal,
// because each block's checksum is verified on read.
type seal struct {
	Directory string       `json:"directory"`
	Closed    bool         `json:"closed"` // nothing was written afterwards
	Files     []sealedFile `json:"files"`
}

type sealedFile struct {
	Name string `json:"name"`
	Size int64  `json:"size"` // length of the sealed prefix; the whole file if Closed
	Sum  uint32 `json:"crc32c"`
}

const (
	sealFile = "SEAL"
	maxSeal  = 1 << 20
)

// seal writes the seal of the current manifest. If closed is set, it covers all files except tables.
func (s *Store) seal(closed bool) error {
	s.sealing.Lock()
	defer s.sealing.Unlock()
	s.mu.Lock()
	number := s.number
	s.mu.Unlock()
	names, err := s.cfg.FS.List(s.path(number))
	if err != nil {
		return fmt.Errorf("sealing the state: %w", err)
	}
	now := seal{Directory: directory(number), Closed: closed}
	for _, name := range sealable(names, closed) {
		f, err := s.sealedFile(number, name)
		if errors.Is(err, fs.ErrNotExist) && !closed {
			continue // a manifest that was replaced just now
		}
		if err != nil {
			return fmt.Errorf("sealing %s: %w", name, err)
		}
		now.Files = append(now.Files, f)
	}
	return s.writeSeal(now)
}

func (s *Store) writeSeal(content seal) error {
	raw, err := strictjson.Marshal(content)
	if err != nil {
		return fmt.Errorf("sealing the state: %w", err)
	}
	return WriteChecked(s.cfg.FS, s.cfg.Dir, sealFile, raw)
}

// sealable returns the newest manifest, which only grows; with closed, all files that are not tables.
func sealable(names []string, closed bool) []string {
	var files []string
	for _, name := range names {
		manifest := strings.HasPrefix(name, "MANIFEST-")
		if manifest || closed && (strings.HasSuffix(name, ".log") || strings.HasPrefix(name, "OPTIONS-") || strings.HasPrefix(name, "marker.")) {
			files = append(files, name)
		}
	}
	slices.Sort(files)
	if !closed && len(files) > 1 {
		files = files[len(files)-1:]
	}
	return files
}

// sealedFile syncs a file and computes its checksum.
func (s *Store) sealedFile(number uint64, name string) (sealedFile, error) {
	sealed := sealedFile{Name: name}
	path := s.cfg.FS.PathJoin(s.path(number), name)
	f, err := s.cfg.FS.Open(path) // never creates the file
	if err != nil {
		return sealed, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return sealed, err
	}
	if err := f.Sync(); err != nil {
		return sealed, err
	}
	sealed.Size = info.Size()
	sealed.Sum, err = checksum(f, sealed.Size)
	return sealed, err
}

func checksum(r io.Reader, size int64) (uint32, error) {
	h := crc32.New(castagnoli)
	n, err := io.Copy(h, io.LimitReader(r, size))
	if err == nil && n != size {
		err = fmt.Errorf("%d bytes, want %d", n, size)
	}
	return h.Sum32(), err
}

// checkSeal compares the database with the last seal. It accepts a missing seal or that of another database, because a database is
// sealed only after it opens.
func (s *Store) checkSeal(number uint64) error {
	path := s.cfg.FS.PathJoin(s.cfg.Dir, sealFile)
	raw, err := ReadChecked(s.cfg.FS, path, maxSeal)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	var was seal
	if err := strictjson.Unmarshal(raw, &was); err != nil {
		return disk.Damaged(path, err)
	}
	if was.Directory != directory(number) {
		return nil
	}
	names, err := s.cfg.FS.List(s.path(number))
	if err != nil {
		return disk.Damaged(s.path(number), err)
	}
	for _, f := range was.Files {
		path := s.cfg.FS.PathJoin(s.path(number), f.Name)
		if !slices.Contains(names, f.Name) {
			if newest := sealable(names, false); !was.Closed && len(newest) == 1 && newest[0] > f.Name {
				continue // Pebble has started a newer manifest
			}
			return disk.Damaged(path, os.ErrNotExist)
		}
		if err := compareSealed(s.cfg.FS, path, f, was.Closed); err != nil {
			return disk.Damaged(path, err)
		}
	}
	if was.Closed && s.frozen == nil {
		return s.reopenSeal(was)
	}
	return nil
}

// reopenSeal clears the Closed flag before Pebble changes anything. Opening removes log files and may fail before the next seal is
// written.
func (s *Store) reopenSeal(was seal) error {
	was.Closed = false
	was.Files = slices.DeleteFunc(was.Files, func(f sealedFile) bool { return !strings.HasPrefix(f.Name, "MANIFEST-") })
	return s.writeSeal(was)
}

func compareSealed(fs vfs.FS, path string, want sealedFile, closed bool) error {
	f, err := fs.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if size := info.Size(); size < want.Size || closed && size != want.Size {
		return fmt.Errorf("it has %d bytes, want %d", size, want.Size)
	}
	sum, err := checksum(f, want.Size)
	if err == nil && sum != want.Sum {
		err = fmt.Errorf("its first %d bytes have the checksum %08x, want %08x", want.Size, sum, want.Sum)
	}
	return err
}
