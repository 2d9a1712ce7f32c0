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
	MaxRatio        = 200 // all entries to the file, where they have more than MaxPackage: below, a white page costs no more than any other
	maxName         = 512 // bytes of an entry's path
	maxPathDepth    = 16  // levels of an entry's path
)

// A Package is an unpacked OFD file. Its files do not change after Open, and it may be used by many goroutines at once.
type Package struct {
	budget  *budget.Budget // of all that is done with the package
	entries []entry
	byPath  map[string]int
	defects []string // of the package itself, as those of a Signature

	once     sync.Once // guards what read returns
	contents *contents
	readErr  error
}

// Open unpacks an OFD file. All that is done with the package, its verification too, draws from b. The error is b's, or a
// trust.Refusal (too large, or malformed): it names the rule that was broken, never what a file holds.
//
// A reader that resolves an ambiguity otherwise than another one shows other content than was verified. So whatever
// two readers could take differently is refused: paths that occur twice, or differ only in letter case, or lead
// upwards; entries that share bytes; bytes between them, before them or after the end; local headers that contradict the
// directory.
func Open(file []byte, b *budget.Budget) (*Package, error) {
	if len(file) > MaxPackage {
		return nil, trust.Refuse(trust.TooLarge, "file of %d bytes, want at most %d", len(file), MaxPackage)
	}
	if err := b.Take(len(file), budget.Byte); err != nil {
		return nil, err
	}
	headers, err := readDirectory(file, b)
	if err != nil {
		return nil, err
	}
	p := &Package{budget: b, byPath: make(map[string]int)}
	folded := make(map[string]string)
	folders := make(map[string]bool)
	var total uint64
	for i := range headers {
		h := &headers[i]
		name, isFolder, err := checkName(h.name)
		if err != nil {
			return nil, err
		}
		if isFolder {
			if h.uncompressed != 0 {
				return nil, malformed("folder entry %d holds %d bytes", i, h.uncompressed)
			}
			continue
		}
		key := strings.ToLower(strings.ToUpper(name)) // both ways: some letters have two lower forms
		if other, twice := folded[key]; twice {
			if other == name {
				return nil, malformed("two entries have the path %q", name)
			}
			return nil, malformed("the paths %q and %q differ only in letter case", other, name)
		}
		folded[key] = name
		for dir := path.Dir(name); dir != "/"; dir = path.Dir(dir) {
			folders[strings.ToLower(strings.ToUpper(dir))] = true
		}
		if total += uint64(h.uncompressed); total > MaxUncompressed {
			return nil, trust.Refuse(trust.TooLarge, "the entries unpack to more than %d bytes", MaxUncompressed)
		}
		if total > MaxPackage && total > MaxRatio*uint64(len(file)) {
			return nil, trust.Refuse(trust.TooLarge, "the entries unpack to more than %d bytes and %d times the file", MaxPackage, MaxRatio)
		}
		p.byPath[name] = len(p.entries)
		p.entries = append(p.entries, entry{path: name})
	}
	for key, name := range folded {
		if folders[key] {
			return nil, malformed("%q is a file and a folder", name)
		}
	}
	if _, ok := p.byPath["/OFD.xml"]; !ok {
		return nil, malformed("no OFD.xml at the root of the package")
	}
	// Only now is anything unpacked.
	at := 0
	for i := range headers {
		h := &headers[i]
		isFolder := strings.HasSuffix(h.name, "/")
		if isFolder && h.compressed == 0 {
			continue
		}
		if err := b.Take(int(h.uncompressed), budget.Byte); err != nil {
			return nil, err
		}
		e := new(entry) // of a folder, too: what is packed may be more than nothing
		if !isFolder {
			e, at = &p.entries[at], at+1
		}
		if err := e.fill(h, file); err != nil {
			return nil, err
		}
		if h.checksum && len(p.defects) == 0 {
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

// checkName returns the path of an entry with a leading slash, and whether it is a folder.
func checkName(name string) (clean string, isFolder bool, err error) {
	switch {
	case name == "" || len(name) > maxName:
		return "", false, malformed("a path of %d bytes, want 1 to %d", len(name), maxName)
	case !utf8.ValidString(name):
		return "", false, malformed("a path that is neither UTF-8 nor GB 18030")
	case strings.ContainsFunc(name, func(r rune) bool { return !unicode.IsGraphic(r) }):
		return "", false, malformed("the path %q has characters that cannot be shown", name)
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
