package ofd

import (
	"encoding/binary"
	"path"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
)

// Limits of a package. Credentials have tens of entries and at most a few MiB.
const (
	MaxPackage      = 32 << 20  // bytes of the file
	MaxUncompressed = 128 << 20 // bytes of all entries together
	MaxEntries      = 4096
	MaxRatio        = 200 // compression ratio; applies only above MaxPackage uncompressed bytes, to allow blank scans
	maxName         = 512 // bytes of an entry's path
	maxPathDepth    = 16  // levels of an entry's path
)

// A Package is a decompressed OFD file. Its files are immutable, and it is safe for concurrent use.
type Package struct {
	budget  *budget.Budget // charged for all work on the package
	entries []entry
	byPath  map[string]int
	defects []string // defects of the archive itself

	once     sync.Once // guards contents and readErr
	contents *contents
	readErr  error
}

// Open decompresses an OFD file. All work on the package, including Verify, is charged to b. The
// error is a budget error or a trust.Refusal (TooLarge or Malformed). It names the violated rule
// and never quotes file content.
//
// If an archive is ambiguous, a viewer could display content that was not verified. Open therefore
// rejects duplicate paths, paths that differ only in case or contain "..", overlapping entries,
// bytes outside the entries, and local headers that contradict the directory.
func Open(file []byte, b *budget.Budget) (*Package, error) {
	if len(file) > MaxPackage {
		return nil, trust.Refuse(trust.TooLarge, "file of %d bytes, want at most %d", len(file), MaxPackage)
	}

	if err := b.Charge(len(file), budget.Byte); err != nil {
		return nil, err
	}

	headers, err := readDirectory(file, b)
	if err != nil {
		return nil, err
	}

	p := &Package{budget: b, byPath: make(map[string]int)}
	folded := make(map[string]string)
	dirs := make(map[string]bool)
	var total uint64
	for i := range headers {
		h := &headers[i]
		name, isDir, err := checkName(h.name)
		if err != nil {
			return nil, err
		}

		if isDir {
			if h.uncompressed != 0 {
				return nil, malformed("directory entry %d contains %d bytes", i, h.uncompressed)
			}

			continue
		}

		key := strings.ToLower(strings.ToUpper(name)) // some letters have two lower-case forms
		if other, twice := folded[key]; twice {
			if other == name {
				return nil, malformed("two entries have the path %q", name)
			}

			return nil, malformed("the paths %q and %q differ only in letter case", other, name)
		}

		folded[key] = name
		for dir := path.Dir(name); dir != "/"; dir = path.Dir(dir) {
			dirs[strings.ToLower(strings.ToUpper(dir))] = true
		}

		if total += uint64(h.uncompressed); total > MaxUncompressed {
			return nil, trust.Refuse(trust.TooLarge, "the entries decompress to more than %d bytes", MaxUncompressed)
		}

		if total > MaxPackage && total > MaxRatio*uint64(len(file)) {
			return nil, trust.Refuse(
				trust.TooLarge,
				"the entries decompress to more than %d bytes and %d times the file size",
				MaxPackage, MaxRatio,
			)
		}

		p.byPath[name] = len(p.entries)
		p.entries = append(p.entries, entry{path: name})
	}

	for key, name := range folded {
		if dirs[key] {
			return nil, malformed("%q is a file and a directory", name)
		}
	}

	if _, ok := p.byPath["/OFD.xml"]; !ok {
		return nil, malformed("no OFD.xml at the root of the package")
	}

	// Decompress only after all paths and sizes have passed.
	at := 0
	for i := range headers {
		h := &headers[i]
		isDir := strings.HasSuffix(h.name, "/")
		if isDir && h.compressed == 0 {
			continue
		}

		if err := b.Charge(int(h.uncompressed), budget.Byte); err != nil {
			return nil, err
		}

		e := new(entry) // check directories too: their compressed data could hide content
		if !isDir {
			e = &p.entries[at]
			at = at + 1
		}

		if err := e.fill(h, file); err != nil {
			return nil, err
		}

		if h.tail && len(p.defects) == 0 {
			p.defects = append(p.defects, "zip-checksum")
		}
	}

	return p, nil
}

// File returns the bytes of the file with this path. The caller must not change them.
func (p *Package) File(path string) ([]byte, bool) {
	i, ok := p.byPath[path]
	if !ok {
		return nil, false
	}

	return p.entries[i].data, true
}

// checkName validates an entry name. It returns the path with a leading slash and reports whether
// it is a directory.
func checkName(name string) (clean string, isDir bool, err error) {
	switch {
	case name == "" || len(name) > maxName:
		return "", false, malformed("a path of %d bytes, want 1 to %d", len(name), maxName)
	case !utf8.ValidString(name):
		return "", false, malformed("a path that is neither UTF-8 nor GB 18030")
	case strings.ContainsFunc(name, func(r rune) bool { return !unicode.IsGraphic(r) }):
		return "", false, malformed("the path %q has unprintable characters", name)
	case strings.ContainsRune(name, '\\'):
		return "", false, malformed("the path %q has a backslash", name)
	case strings.HasPrefix(name, "/"), len(name) > 1 && name[1] == ':':
		return "", false, malformed("the path %q is absolute", name)
	}

	trimmed := strings.TrimSuffix(name, "/")
	if strings.Count(trimmed, "/") > maxPathDepth {
		return "", false, malformed("a path of more than %d levels", maxPathDepth)
	}

	for _, part := range strings.Split(trimmed, "/") {
		if part == "" || part == "." || part == ".." {
			return "", false, malformed("the path %q has an empty part, . or ..", name)
		}
	}

	return "/" + trimmed, trimmed != name, nil
}

func malformed(format string, args ...any) error {
	return trust.Refuse(trust.Malformed, format, args...)
}

func u16(b []byte) int    { return int(binary.LittleEndian.Uint16(b)) }
func u32(b []byte) uint32 { return binary.LittleEndian.Uint32(b) }
