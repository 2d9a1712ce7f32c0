package credential

import (
	"errors"

	"github.com/hutong-project/hutong/trust"
)

// NotCredential is the error for recognized input that is not a credential. It describes the input
// in English and Chinese.
type NotCredential string

// ErrNumber is returned for a number, such as the one that is printed on a licence.
const ErrNumber = NotCredential("a number; give the QR code or the sealed file (号码，请提供二维码或带签章的文件)")

// Error implements error.
func (f NotCredential) Error() string { return "this is no credential: " + string(f) }

// Is reports whether target is ErrUnknown.
func (f NotCredential) Is(target error) bool { return target == ErrUnknown }

// Receipt is the error for a receipt in place of a credential. Its value is the receipt's code or
// envelope, which has no personal data.
type Receipt string

// Error implements error.
func (Receipt) Error() string { return "this is a receipt, not a credential" }

// UnsupportedImage is the error for an unsupported image format. Its value is the name of the format.
type UnsupportedImage string

// Error implements error.
func (p UnsupportedImage) Error() string { return string(p) + " images are not supported" }

// UnacceptedForm is the error for a file in a form that its standard allows and Hutong does not
// accept. The file need not be damaged. Its value names the form.
type UnacceptedForm string

// Error implements error.
func (f UnacceptedForm) Error() string { return "this form is not accepted: " + string(f) }

// Unwrap returns a refusal, for callers that only tell a refused input from a malfunction.
func (f UnacceptedForm) Unwrap() error {
	return &trust.Refusal{Code: trust.Malformed, Detail: f.Error()}
}

// ErrBareRSA is returned for the signature of a PDF with the /SubFilter adbe.x509.rsa_sha1.
const ErrBareRSA = UnacceptedForm("a bare RSA signature (adbe.x509.rsa_sha1)")

// Errors for a readable image that does not show exactly one code. They imply nothing about the
// credential.
var (
	ErrNoCode    = errors.New("no QR code can be read in the image; retake it closer, in focus and in even light")
	ErrManyCodes = errors.New("the image shows more than one QR code; show only one")
)

// Errors for input that does not contain exactly one signed credential.
var (
	ErrUnsigned = errors.New("the file has no signature")
	ErrUnknown  = errors.New("not an OFD or PDF file, or the text or image of a QR code")
	ErrSeveral  = errors.New("the input contains more than one credential")
)

// Errors for a PDF whose signature cannot be checked. They imply nothing about its content.
var (
	ErrRewritten = errors.New("the PDF was saved anew, so its signature no longer fits it")
	ErrEncrypted = errors.New("the PDF is encrypted, and no signature can be read in it")
)

// Foreign is the error for a scanned text of none of Hutong's formats. It may be a province's own
// code, which is a bearer secret, so no way of printing or encoding a Foreign shows the text.
type Foreign struct {
	text func() string
	err  error
}

// ManyForeign is ErrManyCodes for an image without a credential of Hutong's formats. One of its
// codes may be a province's own, which only the trust lists can tell.
type ManyForeign []Foreign

// Error implements error.
func (ManyForeign) Error() string { return ErrManyCodes.Error() }

// Unwrap returns ErrManyCodes.
func (ManyForeign) Unwrap() error { return ErrManyCodes }

// NewForeign returns the error for text. err says why it is no credential.
func NewForeign(text string, err error) Foreign { return Foreign{func() string { return text }, err} }

// Text returns the text as it was scanned, without what the scanner has added.
func (f Foreign) Text() string { return f.text() }

// Error implements error.
func (f Foreign) Error() string { return f.err.Error() }

// Unwrap returns why the text is no credential.
func (f Foreign) Unwrap() error { return f.err }
