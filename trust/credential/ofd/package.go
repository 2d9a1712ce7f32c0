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
	MaxPackageBytes      = 32 << 20
	MaxUncompressedBytes = 128 << 20 // all entries together
	MaxEntries           = 4096
	// MaxCompressionRatio applies only if the uncompressed size exceeds MaxPackageBytes, to allow
	// for blank scans.
	MaxCompressionRatio = 200
	maxNameBytes        = 512 // length of an entry's path
	maxPathDepth        = 16  // levels of an entry's path
)

// A Package is a decompressed OFD file. Its files are immutable, and it is safe for concurrent use.
type Package struct {
	budget      *budget.Budget // charged for all work on the package
	entries     []entry
	indexByPath map[string]int
	defects     []string // defects of the archive itself

	analysisOnce sync.Once // guards analysis and analysisErr
	analysis     *analysis
	analysisErr  error
}

// Open decompresses an OFD file. All work on the package, including Verify, is charged to b. The
// error is a budget error or a trust.Refusal (TooLarge or Malformed). It names the violated rule
// and never quotes file content.
//
// If an archive is ambiguous, a viewer could display content that was not verified. Open therefore
// rejects duplicate paths, paths that differ only in case or contain "..", overlapping entries,
// bytes outside the entries, and local headers that contradict the directory.
func Open(file []byte, b *budget.Budget) (*Package, error) {
	if len(file) > MaxPackageBytes {
		return nil, trust.Refuse(trust.TooLarge, "file size is %d bytes, must be at most %d",
			len(file), MaxPackageBytes)
	}

	if err := b.Charge(len(file), budget.CostPerByte); err != nil {
		return nil, err
	}

	headers, err := readCentralDirectory(file, b)
	if err != nil {
		return nil, err
	}

	pkg := &Package{budget: b, indexByPath: make(map[string]int)}
	namesByFoldedName := make(map[string]string)
	foldedDirs := make(map[string]bool)
	var totalBytes uint64
	for i := range headers {
		h := &headers[i]
		name, isDir, err := parseEntryName(h.name)
		if err != nil {
			return nil, err
		}

		if isDir {
			if h.uncompressedSize != 0 {
				return nil, malformedError("directory entry %d contains %d bytes", i, h.uncompressedSize)
			}

			continue
		}

		foldedName := strings.ToLower(strings.ToUpper(name)) // some letters have two lower-case forms
		if otherName, isDuplicate := namesByFoldedName[foldedName]; isDuplicate {
			if otherName == name {
				return nil, malformedError("two entries have the path %q", name)
			}

			return nil, malformedError("the paths %q and %q differ only in letter case", otherName, name)
		}

		namesByFoldedName[foldedName] = name
		for dir := path.Dir(name); dir != "/"; dir = path.Dir(dir) {
			foldedDirs[strings.ToLower(strings.ToUpper(dir))] = true
		}

		if totalBytes += uint64(h.uncompressedSize); totalBytes > MaxUncompressedBytes {
			return nil, trust.Refuse(trust.TooLarge, "the entries decompress to more than %d bytes",
				MaxUncompressedBytes)
		}

		if totalBytes > MaxPackageBytes && totalBytes > MaxCompressionRatio*uint64(len(file)) {
			return nil, trust.Refuse(trust.TooLarge,
				"the entries decompress to more than %d bytes and %d times the file size",
				MaxPackageBytes, MaxCompressionRatio)
		}

		pkg.indexByPath[name] = len(pkg.entries)
		pkg.entries = append(pkg.entries, entry{path: name})
	}

	for foldedName, name := range namesByFoldedName {
		if foldedDirs[foldedName] {
			return nil, malformedError("%q is both a file and a directory", name)
		}
	}

	if _, ok := pkg.indexByPath["/OFD.xml"]; !ok {
		return nil, malformedError("OFD.xml is missing from the root of the package")
	}

	// Decompress only after all paths and sizes have passed.
	entryIndex := 0
	for i := range headers {
		h := &headers[i]
		isDir := strings.HasSuffix(h.name, "/")
		if isDir && h.compressedSize == 0 {
			continue
		}

		if err := b.Charge(int(h.uncompressedSize), budget.CostPerByte); err != nil {
			return nil, err
		}

		e := new(entry) // check directories too: their compressed data could hide content
		if !isDir {
			e = &pkg.entries[entryIndex]
			entryIndex++
		}

		if err := e.load(h, file); err != nil {
			return nil, err
		}

		if h.hasTail && len(pkg.defects) == 0 {
			pkg.defects = append(pkg.defects, "zip-checksum")
		}
	}

	return pkg, nil
}

// File returns the bytes of the file with this path. The caller must not change them.
func (p *Package) File(path string) ([]byte, bool) {
	i, ok := p.indexByPath[path]
	if !ok {
		return nil, false
	}

	return p.entries[i].data, true
}

// parseEntryName validates an entry name. It returns the path with a leading slash and reports
// whether it is a directory.
func parseEntryName(name string) (cleanPath string, isDir bool, err error) {
	switch {
	case name == "" || len(name) > maxNameBytes:
		return "", false, malformedError("path length is %d bytes, must be 1 to %d", len(name), maxNameBytes)
	case !utf8.ValidString(name):
		return "", false, malformedError("a path is neither valid UTF-8 nor valid GB 18030")
	case strings.ContainsFunc(name, func(r rune) bool { return !unicode.IsGraphic(r) }):
		return "", false, malformedError("the path %q has unprintable characters", name)
	case strings.ContainsRune(name, '\\'):
		return "", false, malformedError("the path %q has a backslash", name)
	case strings.HasPrefix(name, "/"), len(name) > 1 && name[1] == ':':
		return "", false, malformedError("the path %q is absolute", name)
	}

	trimmed := strings.TrimSuffix(name, "/")
	if strings.Count(trimmed, "/") > maxPathDepth {
		return "", false, malformedError("a path has more than %d levels", maxPathDepth)
	}

	for part := range strings.SplitSeq(trimmed, "/") {
		if part == "" || part == "." || part == ".." {
			return "", false, malformedError("the path %q has a segment that is empty, . or ..", name)
		}
	}

	return "/" + trimmed, trimmed != name, nil
}

func malformedError(format string, args ...any) error {
	return trust.Refuse(trust.Malformed, format, args...)
}

func u16(b []byte) int    { return int(binary.LittleEndian.Uint16(b)) }
func u32(b []byte) uint32 { return binary.LittleEndian.Uint32(b) }
