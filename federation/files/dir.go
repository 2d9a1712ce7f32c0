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
	"github.com/hutong-project/hutong/trust/offline/delta"
)

const (
	// copyPrefix, a number and a hyphen precede the name of a file that is sent again.
	copyPrefix = "again-"
	// maxListed bounds the files that a Directory keeps track of. A billion events fill about 100,000.
	maxListed = 1 << 19
	// baseTenure is how long a base outranks those that arrive later but claim to be older. It
	// bounds the effect of a forged base.
	baseTenure = time.Minute
)

// A Directory is a Source that reads what a Writer has written, perhaps through a one-way gate
// (docs/formats/directory.md). It trusts nothing in the directory, and reads only regular files. It
// is safe for concurrent use.
type Directory struct {
	path string

	mu      sync.Mutex // held while the directory is listed
	files   map[string]*listed
	copies  map[string][]*listed // by the name of the content, in the order of arrival
	lists   uint64               // how often the directory was listed
	arrived time.Time            // when the last new file was seen; zero if all were there at first
	base    *delta.Manifest      // the one that the pointer names
	baseAt  time.Time
	// unsupported is the refusal of the last base with another format version. A base is read only
	// once, so this explains later calls too.
	unsupported error
}

// A listed is a file in the directory.
type listed struct {
	file, name string // name is file without the prefix of a copy
	arrived    time.Time
	seen       uint64 // the last listing that had it

	// Only for bases:
	pending bool        // it has not been read intact
	failed  fs.FileInfo // as it was when it last could not be read
}

// Dir returns the Source in a directory, which need not exist yet. Only Tidy changes the directory.
func Dir(path string) *Directory {
	return &Directory{path: path, files: map[string]*listed{}, copies: map[string][]*listed{}}
}

// String implements Source.
func (d *Directory) String() string { return d.path }

// Fetch implements Source. It never waits. It returns any intact copy of the file, and otherwise
// ErrMissing or the error of reading. It makes the pointer from the bases that have arrived,
// because a gate may not overwrite a file.
func (d *Directory) Fetch(ctx context.Context, name string) ([]byte, error) {
	n, err := delta.ParseName(name)
	if err != nil {
		return nil, err
	}

	if n.Kind == delta.KindPointer {
		base, err := d.newestBase(ctx)
		if err != nil {
			return nil, err
		}

		return (&delta.Pointer{Series: base.Series, BaseNumber: base.Number, WrittenAt: base.WrittenAt}).Marshal(), nil
	}

	raw, err := d.read(name, name)
	if err == nil || n.Kind == delta.KindDelta { // a delta has no copies
		return raw, err
	}

	d.mu.Lock()
	failed := d.list(ctx)
	copies := slices.Clone(d.copies[name])
	d.mu.Unlock()
	for _, c := range slices.Backward(copies) {
		if raw, err := d.read(c.file, name); err == nil || ctx.Err() != nil {
			return raw, ctx.Err()
		}
	}

	if failed != nil {
		return nil, failed
	}

	return nil, err
}

// read returns the content of file if it is intact for name.
func (d *Directory) read(file, name string) ([]byte, error) {
	n, err := delta.ParseName(name)
	if err != nil {
		return nil, err
	}

	raw, err := readRegular(filepath.Join(d.path, file), n.MaxBytes())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, ErrMissing
	} else if err != nil {
		return nil, err
	}

	// A file of another format version is intact. Its parser names both versions and the remedy.
	if err := delta.CheckFile(name, raw); err != nil && !trust.IsUnsupportedVersion(err) {
		return nil, fmt.Errorf("%w: it is incomplete or damaged", ErrMissing)
	}

	return raw, nil
}

// readRegular reads a regular file of at most limit bytes. Anything else is ErrMissing. It follows
// no link, and a FIFO cannot block it.
func readRegular(path string, limit int) ([]byte, error) {
	info, err := os.Lstat(path)
	if err != nil {
		return nil, err
	}

	if !info.Mode().IsRegular() || info.Size() > int64(limit) {
		return nil, fmt.Errorf("%w: want a regular file of at most %d bytes", ErrMissing, limit)
	}

	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()

	opened, err := f.Stat()
	if err != nil {
		return nil, err
	}

	if !opened.Mode().IsRegular() || !os.SameFile(info, opened) {
		return nil, ErrMissing
	}

	raw := make([]byte, info.Size())
	n, err := io.ReadFull(f, raw)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = nil // the check of the content tells
	}

	return raw[:n], err
}

// contentOf returns the name of the file that file is, or is a copy of. ok is false for the pointer
// and for foreign names.
func contentOf(file string) (n delta.Name, ok bool) {
	if rest, isCopy := strings.CutPrefix(file, copyPrefix); isCopy {
		number, name, _ := strings.Cut(rest, "-")
		file = name
		if number == "" || len(number) > 20 || strings.Trim(number, "0123456789") != "" {
			return n, false
		}
	}

	n, err := delta.ParseName(file)
	return n, err == nil && n.Kind != delta.KindPointer
}

// list brings files and copies up to date. The caller holds mu.
func (d *Directory) list(ctx context.Context) error {
	dir, err := os.OpenFile(d.path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	defer dir.Close()

	d.lists++
	now := time.Now()
	for err == nil {
		var entries []fs.DirEntry
		entries, err = dir.ReadDir(1024)
		for _, e := range entries {
			if e.Type().IsRegular() {
				d.note(e.Name(), now)
			}
		}

		if err == nil {
			err = ctx.Err()
		}
	}

	if !errors.Is(err, io.EOF) {
		return err
	}

	for file, f := range d.files {
		if f.seen == d.lists {
			continue
		}

		delete(d.files, file)
		d.copies[f.name] = slices.DeleteFunc(d.copies[f.name], func(c *listed) bool { return c == f })
		if len(d.copies[f.name]) == 0 {
			delete(d.copies, f.name)
		}
	}

	return nil
}

// note records that the directory has a file.
func (d *Directory) note(file string, now time.Time) {
	if f := d.files[file]; f != nil {
		f.seen = d.lists
		return
	}

	n, ok := contentOf(file)
	if !ok || len(d.files) >= maxListed {
		return
	}

	f := &listed{file: file, name: n.String(), arrived: now, seen: d.lists, pending: n.Kind == delta.KindBase}
	d.files[file] = f
	d.copies[f.name] = append(d.copies[f.name], f)
	if d.lists > 1 {
		d.arrived = now
	}
}

// newestBase returns the base to start from.
func (d *Directory) newestBase(ctx context.Context) (*delta.Manifest, error) {
	d.mu.Lock()
	defer d.mu.Unlock()

	if err := d.list(ctx); err != nil {
		return nil, err
	}

	if d.base != nil && d.copies[d.base.Name()] == nil { // such as on another memory stick
		d.base = nil
		for _, f := range d.files {
			f.pending = strings.HasSuffix(f.name, ".base")
		}
	}

	var best *delta.Manifest
	var failure error
	for _, f := range d.files {
		if !f.pending || ctx.Err() != nil {
			continue
		}

		if m, err := d.readBase(f); m != nil && later(m, best) {
			best = m
		} else if trust.IsUnsupportedVersion(err) {
			d.unsupported = err
		} else if err != nil && !errors.Is(err, ErrMissing) {
			failure = err
		}
	}

	if best != nil && (later(best, d.base) || time.Since(d.baseAt) >= baseTenure) {
		d.base = best
		d.unsupported = nil
		d.baseAt = time.Now()
	}

	if d.base == nil {
		if err := ctx.Err(); err != nil {
			return nil, err
		}

		if failure != nil {
			return nil, failure
		}

		if d.unsupported != nil {
			return nil, d.unsupported
		}

		return nil, fmt.Errorf("%w: the directory has no intact base", ErrMissing)
	}

	return d.base, nil
}

// readBase reads a pending base, unless it was damaged and has not changed since.
func (d *Directory) readBase(f *listed) (*delta.Manifest, error) {
	info, err := os.Lstat(filepath.Join(d.path, f.file))
	if err != nil || (f.failed != nil && info.Size() == f.failed.Size() && info.ModTime().Equal(f.failed.ModTime())) {
		return nil, ErrMissing
	}

	raw, err := d.read(f.file, f.name)
	if errors.Is(err, ErrMissing) {
		f.failed = info
	}

	if err != nil {
		return nil, err
	}

	f.pending = false
	f.failed = nil
	return delta.ReadManifest(raw)
}

// later reports whether base a claims to be newer than b, which may be nil.
func later(a, b *delta.Manifest) bool {
	switch {
	case b == nil:
		return true
	case a.Series == b.Series:
		return a.Number > b.Number
	}

	return a.WrittenAt >= b.WrittenAt
}
