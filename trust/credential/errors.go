package credential

import "errors"

// Foreign is the error of what is no credential: it says what it seems to be instead, in English and Chinese. It is an ErrUnknown.
type NotCredential string

// Error is error.Error.
func (f NotCredential) Error() string { return "this seems to be " + string(f) }

// Is makes a Foreign an ErrUnknown.
func (f NotCredential) Is(target error) bool { return target == ErrUnknown }

// UnreadPicture is the error of a picture whose format is not read, and the format's name.
type UnsupportedImage string

// Error is error.Error.
func (p UnsupportedImage) Error() string { return string(p) + " pictures are not read" }

// The reasons for which a picture, though it can be read, shows nothing to judge. They say nothing about the credential
// that somebody meant to show.
var (
	ErrNoCode    = errors.New("no QR code can be read in the picture; take it closer, sharper and in even light")
	ErrManyCodes = errors.New("the picture shows more than one QR code; show one")
)

// The errors of readers that are no refusal of what a format has, but say that there is nothing to judge.
var (
	ErrUnsigned = errors.New("the file has no signature")
	ErrUnknown  = errors.New("neither an OFD file, an SD-JWT, the text of a code, nor a picture of one")
	ErrSeveral  = errors.New("it holds more than one credential")
)
