package formats

import (
	"archive/zip"
	"path"
	"slices"
	"strings"
	"unicode"

	"github.com/hutong-project/hutong/trust/credential"
)

// unsupportedFiles lists the magic numbers of files that users submit by mistake.
var unsupportedFiles = []struct{ magic, description string }{
	{pdfMagic, "a PDF document with other bytes before it (前面带有其他内容的 PDF 文档)"},
	{"\xd0\xcf\x11\xe0", "an Office document (Office 文档)"},
	{"Rar!", "a RAR archive (RAR 压缩包)"},
	{"7z\xbc\xaf", "a 7z archive (7z 压缩包)"},
	{"\x1f\x8b", "a gzip archive (gzip 压缩包)"},
}

// officeDirs lists the directories that identify a zip archive as an Office document (ECMA-376).
var officeDirs = []struct {
	dir string
	err credential.NotCredentialError
}{
	{"word/", "a Word document (Word 文档)"},
	{"xl/", "an Excel document (Excel 表格)"},
	{"ppt/", "a PowerPoint document (PowerPoint 演示文稿)"},
}

// Errors for a file that other programs may open as a different document.
const (
	errPDFInside     = credential.NotCredentialError("an archive or another file with a PDF inside; check the PDF by itself (含有 PDF 的压缩包或其他文件，请取出 PDF 单独核验)")
	errArchiveInside = credential.NotCredentialError("a file with an archive inside, which other programs may open instead (内含压缩包的文件，其他软件可能打开其中的压缩包)")
)

// unsupportedArchiveError returns an error that describes an archive that contains no OFD file.
func unsupportedArchiveError(archive *zip.Reader) credential.NotCredentialError {
	for _, entry := range archive.File {
		for _, office := range officeDirs {
			if strings.HasPrefix(entry.Name, office.dir) {
				return office.err
			}
		}
	}

	if slices.ContainsFunc(archive.File, func(entry *zip.File) bool {
		return strings.EqualFold(path.Ext(entry.Name), ".pdf")
	}) {
		return errPDFInside
	}

	return "a zip archive without an OFD file (没有 OFD 文件的压缩包)"
}

// unsupportedImages lists the magic numbers of unsupported image formats.
var unsupportedImages = []struct{ magic, name string }{
	{"GIF8", "GIF"}, {"II*\x00", "TIFF"}, {"MM\x00*", "TIFF"},
}

// unsupportedFileError returns an error that describes the unsupported file starting with data, or
// nil if the type is unknown.
func unsupportedFileError(data string) error {
	for _, fileType := range unsupportedFiles {
		if strings.HasPrefix(data, fileType.magic) {
			return credential.NotCredentialError(fileType.description)
		}
	}

	for _, imageType := range unsupportedImages {
		if strings.HasPrefix(data, imageType.magic) {
			return credential.UnsupportedImageError(imageType.name)
		}
	}

	if len(data) >= 10 && data[:2] == "BM" && data[6:10] == "\x00\x00\x00\x00" {
		return credential.UnsupportedImageError("BMP")
	}

	if len(data) >= 12 && data[4:8] == "ftyp" { // ISO/IEC 14496-12
		switch data[8:12] {
		case "heic", "heix", "heim", "heis", "hevc", "hevx", "mif1", "msf1":
			return credential.UnsupportedImageError("HEIC")
		case "avif", "avis":
			return credential.UnsupportedImageError("AVIF")
		}

		return credential.NotCredentialError("a video (视频)")
	}

	return nil
}

// unsupportedTextError returns an error that describes text or a file, or nil if the input may be a
// credential.
func unsupportedTextError(text string) error {
	if len(text) > 3 && text[3] == ':' {
		return nil
	}

	if err := unsupportedFileError(text); err != nil {
		return err
	}

	lowerPrefix := strings.ToLower(text[:min(len(text), 16)])
	switch {
	case text == "":
		return credential.NotCredentialError("nothing was received (没有收到内容)")
	case strings.HasPrefix(lowerPrefix, "http://"),
		strings.HasPrefix(lowerPrefix, "https://"),
		strings.HasPrefix(lowerPrefix, "www."):
		return credential.NotCredentialError("a web address (网址)")
	case strings.HasPrefix(text, "<"):
		return credential.NotCredentialError("a web page or XML (网页或 XML)")
	case LooksLikeLicenceNumber(text):
		return credential.ErrPlainNumber
	}

	return nil
}

// maxNumberLength is the maximum number of characters that LooksLikeLicenceNumber accepts.
const maxNumberLength = 32

// LooksLikeLicenceNumber reports whether text looks like the number that is printed on a licence:
// it is short, and is at least half digits, like a credit code, or has the form of 沪卫证字2026第17号.
func LooksLikeLicenceNumber(text string) bool {
	var digitCount, length int
	for _, r := range text {
		length++
		if length > maxNumberLength || !unicode.IsPrint(r) {
			return false
		}

		if unicode.IsDigit(r) {
			digitCount++
		}
	}

	return digitCount > 0 && (2*digitCount >= length || strings.HasSuffix(text, "号"))
}
