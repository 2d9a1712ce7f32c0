// Package formats detects the format of a credential, unwraps it and parses it.
//
// It accepts unambiguous variants: codes in lower case or full-width characters, surrounding whitespace, base64 or JSON as returned by
// sharing interfaces (GB/T 36906), and OFD files in a zip archive or e-mail. It never joins or guesses text, and it rejects input with
// more than one credential. The signature covers the unwrapped result.
package formats

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/pdfcopy"
	"github.com/hutong-project/hutong/trust/credential/photo"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/credential/sdjwt"
)

// MaxFile is the maximum file size of any format, in bytes.
const MaxFile = ofd.MaxPackage

// Media types of the input to Read. Package photo defines the image types.
const (
	OFDType   = "application/ofd"
	PDFType   = "application/pdf" // only an annotated copy
	SDJWTType = "application/" + sdjwt.Format
	TextType  = "text/plain" // the text of a QR code

	UnknownType = "application/octet-stream"
)

// zipMagic starts every OFD file.
const zipMagic = "PK\x03\x04"

// MediaType guesses the media type of text or of a file from its first bytes and from "~", which occurs in every SD-JWT and in no QR
// code. It returns UnknownType for unrecognized binary data.
func MediaType(text string) string {
	if strings.HasPrefix(text, zipMagic) {
		return OFDType
	}
	if pdfcopy.Is(bytesOf(text)) {
		return PDFType
	}
	if kind := photo.Kind(text); kind != "" {
		return kind
	}
	switch {
	case len(text) > 3 && text[3] == ':': // a code's prefix
		return TextType
	case strings.ContainsFunc(text, func(r rune) bool { return r == utf8.RuneError || r < ' ' && r != '\t' && r != '\r' && r != '\n' }):
		return UnknownType
	case strings.Contains(text, "~"):
		return SDJWTType
	}
	return TextType
}

// IsFile reports whether text is a file or may wrap one. Such input can be large and needs memory in proportion. IsFile is false for QR
// texts and SD-JWTs.
func IsFile(text string) bool {
	return strings.HasPrefix(text, zipMagic) || pdfcopy.Is(bytesOf(text)) || photo.Kind(text) != "" || wrapped(strings.TrimFunc(text, blank))
}

// Read parses an SD-JWT, an OFD file, a PDF copy, or the text or image of a QR code, after unwrapping it. It charges b for files, including
// the later checks of a sealed document. Texts are too short to need a budget. Errors come from b, the format's parser or package
// credential, and contain no personal data.
func Read(text string, b *budget.Budget) (*credential.Credential, error) {
	c, err := read(text, b, 0)
	if spent := b.Err(); spent != nil { // overrides the result of an interrupted parser
		return nil, spent
	}
	return c, err
}

// maxWraps limits the layers around a credential. A zipped OFD file in a base64 e-mail attachment has three.
const maxWraps = 4

func read(text string, b *budget.Budget, depth int) (*credential.Credential, error) {
	if depth > maxWraps {
		return nil, trust.Refuse(trust.Malformed, "more than %d layers of wrapping", maxWraps)
	}
	if strings.HasPrefix(text, zipMagic) {
		return readArchive(text, b, depth)
	}
	if containsZip(text) {
		return nil, fmt.Errorf("%w: it is both an archive and another kind of file", credential.ErrSeveral)
	}
	if pdfcopy.Is(bytesOf(text)) {
		return pdfcopy.Read(bytesOf(text), b)
	}
	if photo.Kind(text) != "" {
		shown, err := photo.Read([]byte(text), func(shown string) bool { return isCredential(normalize(shown)) }, b)
		if err != nil {
			return nil, err
		}
		return readText(normalize(shown))
	}
	text = normalize(text)
	if wrapped(text) {
		return readWrapped(text, b, depth)
	}
	return readText(text)
}

// containsZip reports whether file has the three records of a zip archive (APPNOTE.TXT, 4.3.6). Other programs open an archive despite
// bytes before and after it, and would show a different document. Fewer than one in ten million photos has all three by chance.
func containsZip(file string) bool {
	return strings.Contains(file, "PK\x05\x06") && strings.Contains(file, "PK\x01\x02") && strings.Contains(file, zipMagic)
}

// readArchive parses an OFD file. If the archive is not an OFD file itself, it looks for one inside.
func readArchive(file string, b *budget.Budget, depth int) (*credential.Credential, error) {
	c, err := ofd.Read(bytesOf(file), b)
	if _, refused := trust.AsRefusal(err); !refused || b.Err() != nil {
		return c, err
	}
	inner, searched := inArchive(file, b)
	switch {
	case errors.Is(searched, errOFD):
		return nil, err
	case searched != nil:
		return nil, searched
	}
	return readEnclosed(inner, b, depth)
}

// DefectEnclosed is the defect code for an OFD file that was extracted from an archive or an e-mail.
const DefectEnclosed = "enclosed_file"

func readEnclosed(file string, b *budget.Budget, depth int) (*credential.Credential, error) {
	c, err := read(file, b, depth+1)
	note := credential.Defect{Code: DefectEnclosed, Detail: "the verdict covers only the OFD file inside, not the rest of the archive or e-mail"}
	if err == nil && !slices.Contains(c.Defects, note) {
		c.Defects = append(c.Defects, note)
	}
	return c, err
}

// readText parses a QR text or an SD-JWT. It never treats text as a file, so a QR code cannot contain one.
func readText(text string) (*credential.Credential, error) {
	if what := describeText(text); what != nil {
		return nil, what
	}
	switch MediaType(text) {
	case SDJWTType:
	case UnknownType:
		return nil, credential.ErrUnknown
	default:
		return qrcode.Decode(text)
	}
	token, err := sdjwt.Parse([]byte(text))
	if err != nil {
		return nil, err
	}
	return token.Credential()
}
