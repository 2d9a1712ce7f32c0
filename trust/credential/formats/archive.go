package formats

import (
	"archive/zip"
	"compress/flate"
	"errors"
	"hash/crc32"
	"io"
	"path"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/ofd"
)

// errOFD is returned by inArchive when the archive is itself an OFD file.
var errOFD = errors.New("it is an OFD file itself")

// inArchive returns the one OFD file in a zip archive.
func inArchive(file string, b *budget.Budget) (string, error) {
	if err := b.Charge(len(file), budget.Byte); err != nil {
		return "", err
	}

	if strings.Count(file, "PK\x01\x02") > ofd.MaxEntries {
		return "", trust.Refuse(trust.TooLarge, "an archive of more than %d files", ofd.MaxEntries)
	}

	archive, err := zip.NewReader(strings.NewReader(file), int64(len(file)))
	if err != nil {
		return "", errOFD // assume a damaged OFD file
	}

	var found []string
	for _, entry := range archive.File {
		if namesEntryFile(entry.Name) {
			return "", errOFD
		}
	}

	for _, entry := range archive.File {
		if !strings.EqualFold(path.Ext(entry.Name), ".ofd") || strings.HasPrefix(path.Base(entry.Name), "._") {
			continue // macOS adds an AppleDouble "._" file for each file
		}

		if len(found) > 0 {
			return "", credential.ErrMultipleCredentials
		}

		data, err := extract(file, entry, b)
		if err != nil {
			return "", err
		}

		found = append(found, data)
	}

	return exactlyOne(found, describeArchive(archive))
}

// namesEntryFile reports whether s contains the name of an OFD's entry file. Viewers differ in the
// spellings and directories they accept.
func namesEntryFile(s string) bool {
	for rest, found := s, true; found; {
		var before string
		before, rest, found = strings.Cut(rest, ".")
		if len(before) >= 3 &&
			len(rest) >= 3 &&
			strings.EqualFold(before[len(before)-3:], "ofd") &&
			strings.EqualFold(rest[:3], "xml") {
			return true
		}
	}

	return false
}

// extract decompresses an entry of the archive file. It returns errOFD if any bytes outside the
// entry name an entry file, even unlisted ones: a viewer could show the archive itself as a
// document, and a genuine file inside must not vouch for that.
func extract(file string, entry *zip.File, b *budget.Budget) (string, error) {
	if entry.UncompressedSize64 > ofd.MaxPackage {
		return "", trust.Refuse(trust.TooLarge, "the OFD file in the archive has %d bytes, want at most %d",
			entry.UncompressedSize64, ofd.MaxPackage)
	}

	if err := b.Charge(int(entry.UncompressedSize64), budget.Byte); err != nil {
		return "", err
	}

	damaged := trust.Refuse(trust.Malformed, "the archive around the OFD file is damaged or encrypted")
	begin, err := entry.DataOffset()
	if err != nil || begin < 0 || begin > int64(len(file)) || entry.CompressedSize64 > uint64(int64(len(file))-begin) {
		return "", damaged
	}

	end := begin + int64(entry.CompressedSize64)
	if namesEntryFile(file[:begin]) || namesEntryFile(file[end:]) {
		return "", errOFD
	}

	compressed := strings.NewReader(file[begin:end])
	content := io.Reader(compressed)
	switch entry.Method {
	case zip.Store:
	case zip.Deflate:
		content = flate.NewReader(compressed) // entry.Open would not report bytes that hide after the stream
	default:
		return "", ofd.ErrMethod
	}

	data, err := io.ReadAll(io.LimitReader(content, int64(entry.UncompressedSize64)+1))

	// some vendors leave a checksum or padding after the stream
	if namesEntryFile(file[end-int64(compressed.Len()) : end]) {
		return "", errOFD
	}

	if err != nil || uint64(len(data)) != entry.UncompressedSize64 || crc32.ChecksumIEEE(data) != entry.CRC32 {
		return "", damaged
	}

	return string(data), nil
}
