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

// OpenReadOnly opens the database as it is now, even while another process writes to it. It takes
// no lock and writes nothing, so the Store supports only View, Usage and Close. The error wraps
// fs.ErrNotExist if there is no database. Other errors are the same as for Open.
func OpenReadOnly(cfg Config) (*Store, error) {
	if cfg.FS == nil {
		cfg.FS = DiskFS
	}

	frozen, err := newFrozenFS(cfg.FS, cfg.Dir)
	if err != nil {
		return nil, fmt.Errorf("reading the state in %s: %w", cfg.Dir, err)
	}

	cfg.FS = frozen
	s := newStore(cfg)
	s.frozenFS = frozen
	if err := s.loadFrozen(); err != nil {
		_ = s.monitorCloser.Close()
		frozen.close()
		return nil, fmt.Errorf("reading the state in %s: %w", cfg.Dir, err)
	}

	return s, nil
}

func (s *Store) loadFrozen() (err error) {
	if s.dbNumber, err = s.readCurrentDBNumber(); err != nil {
		return err
	}

	if s.dbNumber == 0 {
		return fs.ErrNotExist
	}

	if err := s.cryptDatabase.CheckKeys(s.dbPath(s.dbNumber)); err != nil {
		return err
	}

	db, err := openDB(s, s.dbNumber, true)
	if err != nil {
		return err
	}

	s.db = db
	s.db.onClose = s.frozenFS.close
	return nil
}

// A frozenFS shows a directory tree as a crash of its writer would have left it. It keeps every
// file open, so that the writer may delete it, and ignores what is appended. It is read-only once
// newFrozenFS has returned it.
type frozenFS struct {
	vfs.FS
	namesByDir map[string][]string
	files      map[string]pinnedFile
}

// A pinnedFile is an open file together with the size that it had when it was opened.
type pinnedFile struct {
	vfs.File
	info vfs.FileInfo
}

// The writer changes its set of files a few times a second at most, and freezing takes milliseconds.
const (
	freezeAttempts = 200
	freezePause    = 5 * time.Millisecond
)

// errFilesChanging is returned if the files changed during every attempt to freeze them.
var errFilesChanging = errors.New("the database files are changing too quickly; try again")

func newFrozenFS(baseFS vfs.FS, dir string) (*frozenFS, error) {
	if _, err := baseFS.Stat(dir); err != nil {
		return nil, err
	}

	for range freezeAttempts {
		f := &frozenFS{FS: baseFS, namesByDir: map[string][]string{}, files: map[string]pinnedFile{}}
		err := f.freeze(dir)
		if err == nil {
			return f, nil
		}

		f.close()
		if err != errFilesChanging && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}

		time.Sleep(freezePause)
	}

	return nil, errFilesChanging
}

// freeze pins the files below dir, and checks that none has changed meanwhile.
func (f *frozenFS) freeze(dir string) error {
	if err := f.pinDir(dir); err != nil {
		return err
	}

	return f.checkUnchanged()
}

// pinDir opens the files below dir. Checksum files come before the manifests that they cover, and
// manifests before the tables that they name.
func (f *frozenFS) pinDir(dir string) error {
	names, err := f.FS.List(dir)
	if err != nil {
		return err
	}

	slices.Sort(names)
	f.namesByDir[dir] = names
	for _, name := range slices.Backward(names) { // letters before numbers
		path := f.PathJoin(dir, name)
		info, err := f.FS.Stat(path)
		switch {
		case err != nil:
		case info.IsDir():
			err = f.pinDir(path)
		case name != "LOCK": // closing it would release the lock of a writer in this process
			err = f.pinFile(path)
		}

		if err != nil {
			return err
		}
	}

	return nil
}

func (f *frozenFS) pinFile(path string) error {
	file, err := f.FS.Open(path)
	if err != nil {
		return err
	}

	info, err := file.Stat()
	if err != nil {
		return errors.Join(err, file.Close())
	}

	f.files[path] = pinnedFile{file, info}
	return nil
}

// checkUnchanged returns errFilesChanging if a file was created or removed since pinDir, or if a
// file has grown whose end Pebble must not miss: a manifest, or a write-ahead log other than the
// last.
func (f *frozenFS) checkUnchanged() error {
	for dir, pinnedNames := range f.namesByDir {
		names, err := f.FS.List(dir)
		if err != nil {
			return err
		}

		slices.Sort(names)
		if !slices.Equal(names, pinnedNames) {
			return errFilesChanging
		}

		logs := slices.DeleteFunc(slices.Clone(names), func(name string) bool {
			return !strings.HasSuffix(name, ".log")
		})

		for _, name := range append(checksummedFiles(names, false), logs[:max(0, len(logs)-1)]...) {
			path := f.PathJoin(dir, name)
			if info, err := f.FS.Stat(path); err != nil {
				return err
			} else if info.Size() != f.files[path].info.Size() {
				return errFilesChanging
			}
		}
	}

	return nil
}

func (f *frozenFS) close() {
	for _, file := range f.files {
		_ = file.Close()
	}
}

// List implements vfs.FS.
func (f *frozenFS) List(dir string) ([]string, error) {
	names, ok := f.namesByDir[dir]
	if !ok {
		return nil, &fs.PathError{Op: "list", Path: dir, Err: fs.ErrNotExist}
	}

	return slices.Clone(names), nil
}

// Stat implements vfs.FS.
func (f *frozenFS) Stat(path string) (vfs.FileInfo, error) {
	if file, ok := f.files[path]; ok {
		return file.info, nil
	}

	return f.FS.Stat(path)
}

// Open implements vfs.FS.
func (f *frozenFS) Open(path string, _ ...vfs.OpenOption) (vfs.File, error) {
	file, ok := f.files[path]
	if !ok {
		return nil, &fs.PathError{Op: "open", Path: path, Err: fs.ErrNotExist}
	}

	return frozenFile{file, io.NewSectionReader(file, 0, file.info.Size())}, nil
}

// Lock implements vfs.FS. It locks nothing.
func (f *frozenFS) Lock(string) (io.Closer, error) { return io.NopCloser(nil), nil }

// A frozenFile is one reader of a pinnedFile.
type frozenFile struct {
	pinnedFile
	content *io.SectionReader
}

func (f frozenFile) Read(p []byte) (int, error)              { return f.content.Read(p) }
func (f frozenFile) ReadAt(p []byte, off int64) (int, error) { return f.content.ReadAt(p, off) }
func (f frozenFile) Stat() (vfs.FileInfo, error)             { return f.info, nil }
func (f frozenFile) Close() error                            { return nil }
