package store

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// OpenReadOnly opens the database as it is now, also while another process writes to it. It takes
// no lock and writes nothing, so the Store supports only View, Size and Close. The error wraps
// fs.ErrNotExist if there is no database; others are those of Open.
func OpenReadOnly(cfg Config) (*Store, error) {
	if cfg.FS == nil {
		cfg.FS = Disk
	}

	frozen, err := freeze(cfg.FS, cfg.Dir)
	if err != nil {
		return nil, fmt.Errorf("reading the state in %s: %w", cfg.Dir, err)
	}

	cfg.FS = frozen
	s := newStore(cfg)
	s.frozen = frozen
	if err := s.loadFrozen(); err != nil {
		s.unwatch.Close()
		frozen.close()
		return nil, fmt.Errorf("reading the state in %s: %w", cfg.Dir, err)
	}

	return s, nil
}

func (s *Store) loadFrozen() (err error) {
	if s.number, err = s.readPointer(); err != nil {
		return err
	}

	if s.number == 0 {
		return fs.ErrNotExist
	}

	if err := s.files.CheckKeys(s.path(s.number)); err != nil {
		return err
	}

	db, err := openDB(s, s.number, true)
	if err != nil {
		return err
	}

	s.db = db
	s.db.onClose = s.frozen.close
	return nil
}

// A frozenFS shows a directory tree as a crash of its writer would have left it. It keeps every
// file open, so that the writer may delete it, and ignores what is appended. It is read-only once
// freeze has returned it.
type frozenFS struct {
	vfs.FS
	dirs  map[string][]string
	files map[string]heldFile
}

// A heldFile is an open file with the size that it had then.
type heldFile struct {
	vfs.File
	info vfs.FileInfo
}

// The writer changes its set of files a few times a second at most, and freezing takes milliseconds.
const (
	freezeAttempts = 200
	freezePause    = 5 * time.Millisecond
)

// errChanging is returned if every attempt to freeze met a change.
var errChanging = errors.New("its files change too fast; try again")

func freeze(disk vfs.FS, dir string) (*frozenFS, error) {
	if _, err := disk.Stat(dir); err != nil {
		return nil, err
	}

	for range freezeAttempts {
		f := &frozenFS{FS: disk, dirs: map[string][]string{}, files: map[string]heldFile{}}
		err := f.hold(dir)
		if err == nil {
			err = f.checkUnchanged()
		}

		if err == nil {
			return f, nil
		}

		f.close()
		if err != errChanging && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}

		time.Sleep(freezePause)
	}

	return nil, errChanging
}

// hold opens the files below dir. Checksum files come before the manifests that they cover, and
// manifests before the tables that they name.
func (f *frozenFS) hold(dir string) error {
	names, err := f.FS.List(dir)
	if err != nil {
		return err
	}

	slices.Sort(names)
	f.dirs[dir] = names
	for _, name := range slices.Backward(names) { // letters before numbers
		path := f.PathJoin(dir, name)
		info, err := f.FS.Stat(path)
		switch {
		case err != nil:
		case info.IsDir():
			err = f.hold(path)
		case name != "LOCK": // closing it would release the lock of a writer in this process
			err = f.holdFile(path)
		}

		if err != nil {
			return err
		}
	}

	return nil
}

func (f *frozenFS) holdFile(path string) error {
	file, err := f.FS.Open(path)
	if err != nil {
		return err
	}

	info, err := file.Stat()
	if err != nil {
		return errors.Join(err, file.Close())
	}

	f.files[path] = heldFile{file, info}
	return nil
}

// checkUnchanged returns errChanging if a file has come or gone since hold, or if a file has grown
// whose end Pebble must not miss: a manifest, or a write-ahead log other than the last.
func (f *frozenFS) checkUnchanged() error {
	for dir, held := range f.dirs {
		names, err := f.FS.List(dir)
		if err != nil {
			return err
		}

		slices.Sort(names)
		if !slices.Equal(names, held) {
			return errChanging
		}

		logs := slices.DeleteFunc(slices.Clone(names), func(name string) bool {
			return !strings.HasSuffix(name, ".log")
		})

		for _, name := range append(coveredFiles(names, false), logs[:max(0, len(logs)-1)]...) {
			path := f.PathJoin(dir, name)
			if info, err := f.FS.Stat(path); err != nil {
				return err
			} else if info.Size() != f.files[path].info.Size() {
				return errChanging
			}
		}
	}

	return nil
}

func (f *frozenFS) close() {
	for _, file := range f.files {
		file.Close()
	}
}

// List implements vfs.FS.
func (f *frozenFS) List(dir string) ([]string, error) {
	names, held := f.dirs[dir]
	if !held {
		return nil, &fs.PathError{Op: "list", Path: dir, Err: fs.ErrNotExist}
	}

	return slices.Clone(names), nil
}

// Stat implements vfs.FS.
func (f *frozenFS) Stat(path string) (vfs.FileInfo, error) {
	if file, held := f.files[path]; held {
		return file.info, nil
	}

	return f.FS.Stat(path)
}

// Open implements vfs.FS.
func (f *frozenFS) Open(path string, _ ...vfs.OpenOption) (vfs.File, error) {
	file, held := f.files[path]
	if !held {
		return nil, &fs.PathError{Op: "open", Path: path, Err: fs.ErrNotExist}
	}

	return frozenFile{file, io.NewSectionReader(file, 0, file.info.Size())}, nil
}

// Lock implements vfs.FS. It locks nothing.
func (f *frozenFS) Lock(string) (io.Closer, error) { return io.NopCloser(nil), nil }

// A frozenFile is one reader of a heldFile.
type frozenFile struct {
	heldFile
	content *io.SectionReader
}

func (f frozenFile) Read(p []byte) (int, error)              { return f.content.Read(p) }
func (f frozenFile) ReadAt(p []byte, off int64) (int, error) { return f.content.ReadAt(p, off) }
func (f frozenFile) Stat() (vfs.FileInfo, error)             { return f.info, nil }
func (f frozenFile) Close() error                            { return nil }
