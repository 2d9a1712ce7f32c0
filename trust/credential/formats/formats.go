// Package formats turns whatever a user scanned or uploaded into a credential.Credential. It
// detects the format, removes any wrapping, and calls that format's parser.
//
// Scanners and mail systems alter what passes through them, so it accepts the unambiguous variants:
// codes in lower case or full-width characters, surrounding whitespace, and base64. It opens JSON,
// a zip archive or an e-mail only if the caller declares that wrapper.
//
// The danger is that a person looks at one thing while the verdict is about another. So the package
// never joins or guesses text, and it rejects input with more than one credential. If the input can
// display more than the signature covers, the credential's Container says so.
package formats

import (
	"errors"
	"strings"
	"unicode/utf8"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/pdf"
	"github.com/hutong-project/hutong/trust/credential/photo"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
)

// MaxFileSize is the maximum file size of any format, in bytes.
const MaxFileSize = ofd.MaxPackageBytes

// Media types of the input to Read. Package photo defines the image types.
const (
	OFDType  = "application/ofd"
	PDFType  = "application/pdf"
	TextType = "text/plain" // the text of a QR code

	UnknownType = "application/octet-stream"
)

// zipMagic starts every OFD file.
const zipMagic = "PK\x03\x04"

// MediaType guesses the media type of text or of a file from its first bytes. It returns
// UnknownType for unrecognized binary data.
func MediaType(text string) string {
	if strings.HasPrefix(text, zipMagic) {
		return OFDType
	}

	if strings.HasPrefix(text, pdfMagic) {
		return PDFType
	}

	if imageType := photo.MediaType(text); imageType != "" {
		return imageType
	}

	switch {
	case len(text) > 3 && text[3] == ':': // a code's prefix
		return TextType
	case strings.ContainsFunc(text, func(r rune) bool {
		return r == utf8.RuneError || (r < ' ' && r != '\t' && r != '\r' && r != '\n')
	}):
		return UnknownType
	}

	return TextType
}

// IsFile reports whether text is a file or may wrap one. Such input can be large and needs memory
// in proportion. IsFile is false for QR texts.
func IsFile(text string) bool {
	return strings.HasPrefix(text, zipMagic) ||
		strings.HasPrefix(text, pdfMagic) ||
		photo.MediaType(text) != "" ||
		isWrapped(strings.TrimFunc(text, isBlank))
}

// Read is ReadAs without a declared kind of file.
func Read(text string, b *budget.Budget) (*credential.Credential, error) { return ReadAs(text, "", b) }

// ReadAs parses an OFD file, a sealed PDF, or the text or image of a QR code. declaredKind is the
// kind of file that the caller believes text to be, as a file name extension without the dot. The
// wrappers AsZip, AsMail and AsJSON are opened only if they are declared. Input that does not match
// its declared kind is rejected, because a viewer for that kind would display something else.
// Unknown values of declaredKind have no effect.
//
// ReadAs charges b for files, including the later checks of a sealed document. Texts are too short
// to need a budget. Errors come from b, the format's parser or package credential, and contain no
// personal data. A text that may be a province's own code gives a credential.ForeignCodeError. A
// PDF may be returned with File.SignatureErr set instead of an error.
func ReadAs(text, declaredKind string, b *budget.Budget) (*credential.Credential, error) {
	c, err := reader{budget: b, declaredKind: strings.ToLower(declaredKind)}.read(text)
	if budgetErr := b.Err(); budgetErr != nil { // overrides the result of an interrupted parser
		return nil, budgetErr
	}

	return c, err
}

// maxWrapDepth limits the layers around a credential. A zipped OFD file in a base64 e-mail
// attachment has three.
const maxWrapDepth = 4

// A reader reads one layer of the input.
type reader struct {
	budget       *budget.Budget
	declaredKind string
	isInWrapper  bool // a declared wrapper encloses this layer, so it may be a wrapper too
	depth        int
}

func (r reader) read(text string) (*credential.Credential, error) {
	if r.depth > maxWrapDepth {
		return nil, trust.Refuse(trust.Malformed, "more than %d layers of wrapping", maxWrapDepth)
	}

	if err := r.checkDeclaredKind(text); err != nil {
		return nil, err
	}

	if strings.HasPrefix(text, zipMagic) {
		return r.readArchive(text)
	}

	if strings.HasPrefix(text, pdfMagic) {
		// An archive among the PDF's bytes must not change its format, because that would hide a
		// revocation.
		return pdf.Read(unsafeBytes(text), r.budget)
	}

	if containsZip(text) {
		return nil, errArchiveInside
	}

	if photo.MediaType(text) != "" {
		codeText, err := scanImage([]byte(text), r.budget)
		if codes, ok := errors.AsType[credential.MultipleForeignCodesError](err); ok {
			return nil, multipleCodesError(codes)
		} else if err != nil {
			return nil, err
		}

		c, err := readScannedText(codeText)
		if err != nil {
			return nil, err
		}

		c.Container = "an image"
		return c, nil
	}

	switch normalized := normalizeScan(text); {
	case IsReceipt(normalized):
		return nil, credential.ReceiptError(normalized)
	case isWrapped(normalized):
		return r.readWrapped(normalized)
	case r.depth > 0:
		return decodeQRText(normalized)
	}

	return readScannedText(text)
}

// scanImage returns the text of the code in an image. If there are several codes, it chooses the
// credential or receipt.
func scanImage(image []byte, b *budget.Budget) (string, error) {
	return photo.Read(image, func(codeText string) bool {
		text := normalizeScan(codeText)
		return hasCredentialPrefix(text) || IsReceipt(text)
	}, b)
}

// containsZip reports whether file has the three records of a zip archive (APPNOTE.TXT, 4.3.6).
// Other programs open an archive despite bytes before and after it, and would show a different
// document. Fewer than one in ten million photos has all three by chance.
func containsZip(file string) bool {
	return strings.Contains(file, "PK\x05\x06") &&
		strings.Contains(file, "PK\x01\x02") &&
		strings.Contains(file, zipMagic)
}

// readArchive parses an OFD file. If the archive is not an OFD file itself, it looks for one inside.
func (r reader) readArchive(file string) (*credential.Credential, error) {
	c, err := ofd.Read(unsafeBytes(file), r.budget)
	if err != nil {
		return r.readInsideArchive(file, err)
	}

	if strings.Contains(file, pdfMagic) { // some viewers find a PDF anywhere in a file
		c.Container = "a file that also contains a PDF"
	}

	return c, nil
}

// readInsideArchive looks for an OFD file inside an archive that ofd.Read rejected with ofdErr.
func (r reader) readInsideArchive(file string, ofdErr error) (*credential.Credential, error) {
	if _, refused := trust.AsRefusal(ofdErr); !refused || r.budget.Err() != nil {
		return nil, ofdErr
	}

	ofdFile, extractErr := extractFromArchive(file, r.budget)
	switch {
	case errors.Is(extractErr, errArchiveIsOFD):
		return nil, ofdErr
	case extractErr != nil:
		return nil, extractErr
	}

	return r.unwrap(AsZip, func() (string, error) { return ofdFile, nil })
}

// decodeQRText parses a QR text. It never treats text as a file, so a QR code cannot contain one.
func decodeQRText(text string) (*credential.Credential, error) {
	if err := unsupportedTextError(text); err != nil {
		return nil, err
	}

	if MediaType(text) == UnknownType {
		return nil, credential.ErrUnknownFormat
	}

	return qrcode.Decode(text)
}
