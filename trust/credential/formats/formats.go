// Package formats reads a credential whatever its format, and whatever it is handed on in: the one place that tells formats apart.
//
// What is unambiguous is read: a code typed in lower case or in full-width characters, with blanks around it; a file or text as base64 or
// inside JSON, as sharing interfaces (GB/T 36906) hand it out; an OFD file inside a zip archive or an e-mail. Nothing inside a text is
// joined or guessed, and of two credentials none is chosen. A signature covers whatever is read so.
package formats

import (
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/photo"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/credential/sdjwt"
)

// MaxFile is the largest file that any format has, in bytes.
const MaxFile = ofd.MaxPackage

// The media types of what Read reads, beside those of pictures in package photo.
const (
	OFDType   = "application/ofd"
	SDJWTType = "application/" + sdjwt.Format
	TextType  = "text/plain" // what a QR code holds

	UnknownType = "application/octet-stream"
)

// zipMagic begins every OFD file, and no text.
const zipMagic = "PK\x03\x04"

// MediaType returns the media type that text, or the bytes of a file, seems to be of; UnknownType for what is no text either.
// It looks at how it begins, and for the ~ that stands in every SD-JWT and in no code.
func MediaType(text string) string {
	if strings.HasPrefix(text, zipMagic) {
		return OFDType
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

// IsFile reports whether text is the bytes of a file, or may hold one: it may be long, and reading it takes memory in proportion. Codes
// and SD-JWTs are none.
func IsFile(text string) bool {
	return strings.HasPrefix(text, zipMagic) || photo.Kind(text) != "" || wrapped(strings.TrimFunc(text, blank))
}

// Read reads the text of an SD-JWT, the text that a QR code holds, the bytes of an OFD file, or those of a picture of a
// QR code, and each of them in what it was handed on in. Files draw from b what their reading costs; texts are too short to cost much. Of a
// sealed document the rest of the judgement draws from b, too. The errors are those of b and of the format's own reader, and those of
// package credential for what is none; they repeat nothing personal.
func Read(text string, b *budget.Budget) (*credential.Credential, error) {
	c, err := read(text, b, 0)
	if spent := b.Err(); spent != nil { // whatever a reader made of what it could not finish
		return nil, spent
	}
	return c, err
}

// maxWraps is how many wrappings may lie around a credential: an OFD file in a zip archive in an e-mail in base64 has three.
const maxWraps = 4

func read(text string, b *budget.Budget, depth int) (*credential.Credential, error) {
	if depth > maxWraps {
		return nil, trust.Refuse(trust.Malformed, "more than %d wrappings lie around it", maxWraps)
	}
	if strings.HasPrefix(text, zipMagic) {
		return readArchive(text, b, depth)
	}
	if photo.Kind(text) != "" {
		if endsAsZip(text) {
			return nil, fmt.Errorf("%w: it is a picture and an archive at once", credential.ErrSeveral)
		}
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

// endsAsZip reports whether a file ends like a zip archive, whatever it begins with: other programs would read another document than this
// one. The last record of an archive says how long the comment is that follows it (APPNOTE.TXT, 4.3.16).
func endsAsZip(file string) bool {
	const record = 22
	for tail := file[max(0, len(file)-record-1<<16):]; ; tail = tail[1:] {
		at := strings.Index(tail, "PK\x05\x06")
		if at < 0 || len(tail)-at < record {
			return false
		}
		if tail = tail[at:]; int(tail[record-2])|int(tail[record-1])<<8 == len(tail)-record {
			return true
		}
	}
}

// readArchive reads an OFD file, or the one in a zip archive: only what is no OFD file itself is searched for others.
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
	return read(inner, b, depth+1)
}

// readText reads what is no file: what a picture shows is never one.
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
