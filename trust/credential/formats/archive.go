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

// errArchiveIsOFD is returned by extractFromArchive when the archive is itself an OFD file.
var errArchiveIsOFD = errors.New("the archive is itself an OFD file")

// extractFromArchive returns the one OFD file in a zip archive.
func extractFromArchive(archiveData string, b *budget.Budget) (string, error) {
	if err := b.Charge(len(archiveData), budget.CostPerByte); err != nil {
		return "", err
	}

	if strings.Count(archiveData, "PK\x01\x02") > ofd.MaxEntries {
		return "", trust.Refuse(trust.TooLarge, "the archive has more than %d files", ofd.MaxEntries)
	}

	archive, err := zip.NewReader(strings.NewReader(archiveData), int64(len(archiveData)))
	if err != nil {
		return "", errArchiveIsOFD // assume a corrupt OFD file
	}

	var ofdFiles []string
	for _, entry := range archive.File {
		if mentionsOFDXML(entry.Name) {
			return "", errArchiveIsOFD
		}
	}

	for _, entry := range archive.File {
		if !strings.EqualFold(path.Ext(entry.Name), ".ofd") || strings.HasPrefix(path.Base(entry.Name), "._") {
			continue // macOS adds an AppleDouble "._" file for each file
		}

		if len(ofdFiles) > 0 {
			return "", credential.ErrMultipleCredentials
		}

		data, err := extractEntry(archiveData, entry, b)
		if err != nil {
			return "", err
		}

		ofdFiles = append(ofdFiles, data)
	}

	return exactlyOne(ofdFiles, unsupportedArchiveError(archive))
}

// mentionsOFDXML reports whether s contains the name of an OFD's entry file. Viewers differ in the
// spellings and directories they accept.
func mentionsOFDXML(s string) bool {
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

// extractEntry decompresses an entry of the zip archive in archiveData. It returns errArchiveIsOFD
// if any bytes outside the entry name an entry file, even unlisted ones: a viewer could show the
// archive itself as a document, and a genuine file inside must not vouch for that.
func extractEntry(archiveData string, entry *zip.File, b *budget.Budget) (string, error) {
	if entry.UncompressedSize64 > ofd.MaxPackageBytes {
		return "", trust.Refuse(trust.TooLarge, "size of the OFD file in the archive is %d bytes, must be at most %d",
			entry.UncompressedSize64, ofd.MaxPackageBytes)
	}

	if err := b.Charge(int(entry.UncompressedSize64), budget.CostPerByte); err != nil {
		return "", err
	}

	corruptErr := trust.Refuse(trust.Malformed, "the archive that contains the OFD file is corrupt or encrypted")
	start, err := entry.DataOffset()
	if err != nil || start < 0 || start > int64(len(archiveData)) ||
		entry.CompressedSize64 > uint64(int64(len(archiveData))-start) {
		return "", corruptErr
	}

	end := start + int64(entry.CompressedSize64)
	if mentionsOFDXML(archiveData[:start]) || mentionsOFDXML(archiveData[end:]) {
		return "", errArchiveIsOFD
	}

	compressed := strings.NewReader(archiveData[start:end])
	content := io.Reader(compressed)
	switch entry.Method {
	case zip.Store:
	case zip.Deflate:
		content = flate.NewReader(compressed) // entry.Open would not report bytes that hide after the stream
	default:
		return "", ofd.ErrCompressionMethod
	}

	data, err := io.ReadAll(io.LimitReader(content, int64(entry.UncompressedSize64)+1))

	// Some vendors leave a checksum or padding after the stream.
	if mentionsOFDXML(archiveData[end-int64(compressed.Len()) : end]) {
		return "", errArchiveIsOFD
	}

	if err != nil || uint64(len(data)) != entry.UncompressedSize64 || crc32.ChecksumIEEE(data) != entry.CRC32 {
		return "", corruptErr
	}

	return string(data), nil
}
