package credential

import (
	"errors"

	"github.com/hutong-project/hutong/trust"
)

// NotCredentialError is the error for recognized input that is not a credential. It describes the
// input in English and Chinese.
type NotCredentialError string

// ErrPlainNumber is returned for a number, such as the one that is printed on a licence.
const ErrPlainNumber = NotCredentialError("a number; provide the QR code or the sealed file (号码，请提供二维码或带签章的文件)")

// Error implements error.
func (e NotCredentialError) Error() string { return "this is not a credential: " + string(e) }

// Is reports whether target is ErrUnknownFormat.
func (e NotCredentialError) Is(target error) bool { return target == ErrUnknownFormat }

// ReceiptError is the error for a receipt in place of a credential. Its value is the receipt's code
// or envelope, which has no personal data.
type ReceiptError string

// Error implements error.
func (ReceiptError) Error() string { return "this is a receipt, not a credential" }

// UnsupportedImageError is the error for an unsupported image format. Its value is the name of the
// format.
type UnsupportedImageError string

// Error implements error.
func (e UnsupportedImageError) Error() string { return string(e) + " images are not supported" }

// UnacceptedFormError is the error for a file in a form that its standard allows but Hutong does
// not accept. The file is not necessarily corrupt. The value names the form.
type UnacceptedFormError string

// Error implements error.
func (f UnacceptedFormError) Error() string { return "this form is not accepted: " + string(f) }

// Unwrap returns a refusal, for callers that only need to distinguish refused input from a
// malfunction.
func (f UnacceptedFormError) Unwrap() error {
	return &trust.Refusal{Code: trust.Malformed, Detail: f.Error()}
}

// Errors for a readable image that does not show exactly one code. They imply nothing about the
// credential.
var (
	ErrNoQRCode        = errors.New("cannot read a QR code in the image; retake it closer, in focus and in even light")
	ErrMultipleQRCodes = errors.New("the image shows more than one QR code; show only one")
)

// Errors for input that does not contain exactly one signed credential.
var (
	ErrUnsigned            = errors.New("the file has no signature")
	ErrUnknownFormat       = errors.New("the input is not an OFD file, a PDF file, or the text or image of a QR code")
	ErrMultipleCredentials = errors.New("the input contains more than one credential")
)

// ErrInvoiceCode is returned for the QR code of a tax invoice, which is public and has no signature.
var ErrInvoiceCode = errors.New("the QR code of a tax invoice has no signature")

// Errors for a PDF whose signature cannot be checked. They imply nothing about its content.
var (
	ErrRewritten = errors.New("the PDF was saved again after signing, so its signature no longer matches")
	ErrEncrypted = errors.New("the PDF is encrypted and has no readable signature")
)

// ForeignCodeError is the error for scanned text that is not in any of Hutong's formats. The text
// may be a province's own code, which is a bearer secret, so printing or encoding the error never
// reveals it.
type ForeignCodeError struct {
	text func() string
	err  error
}

// MultipleForeignCodesError wraps ErrMultipleQRCodes for an image that has no credential in
// Hutong's formats. One of the codes may be a province's own code, which only the trust lists can
// determine.
type MultipleForeignCodesError []ForeignCodeError

// Error implements error.
func (MultipleForeignCodesError) Error() string { return ErrMultipleQRCodes.Error() }

// Unwrap returns ErrMultipleQRCodes.
func (MultipleForeignCodesError) Unwrap() error { return ErrMultipleQRCodes }

// NewForeignCodeError returns the error for text. err says why the text is not a credential.
func NewForeignCodeError(text string, err error) ForeignCodeError {
	return ForeignCodeError{func() string { return text }, err}
}

// Text returns the text as it was scanned, without what the scanner has added.
func (f ForeignCodeError) Text() string { return f.text() }

// Error implements error.
func (f ForeignCodeError) Error() string { return f.err.Error() }

// Unwrap returns the reason why the text is not a credential.
func (f ForeignCodeError) Unwrap() error { return f.err }
