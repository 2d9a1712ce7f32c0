package credential

import "errors"

// NotCredential is the error for recognized input that is not a credential. It describes the input in English and Chinese.
type NotCredential string

// Error implements error.
func (f NotCredential) Error() string { return "this seems to be " + string(f) }

// Is reports whether target is ErrUnknown.
func (f NotCredential) Is(target error) bool { return target == ErrUnknown }

// UnsupportedImage is the error for an unsupported image format. Its value is the name of the format.
type UnsupportedImage string

// Error implements error.
func (p UnsupportedImage) Error() string { return string(p) + " images are not supported" }

// Errors for a readable image that does not show exactly one code. They imply nothing about the credential.
var (
	ErrNoCode    = errors.New("no QR code can be read in the image; retake it closer, in focus and in even light")
	ErrManyCodes = errors.New("the image shows more than one QR code; show only one")
)

// Errors for input that does not contain exactly one signed credential.
var (
	ErrUnsigned = errors.New("the file has no signature")
	ErrUnknown  = errors.New("not an OFD or PDF file, an SD-JWT, or the text or image of a QR code")
	ErrSeveral  = errors.New("the input contains more than one credential")
)

// Errors for a PDF whose signature cannot be checked. They imply nothing about its content.
var (
	ErrRewritten = errors.New("the PDF was saved anew, so its signature no longer fits it")
	ErrEncrypted = errors.New("the PDF is encrypted")
)
