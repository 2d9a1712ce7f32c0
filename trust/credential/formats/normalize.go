package formats

import (
	"regexp"
	"strings"
	"unicode"

	"github.com/hutong-project/hutong/trust/credential/qrcode"
)

// isBlank reports whether r can be trimmed from around a credential. Base45 (RFC 9285) includes the
// space, but no valid group ends in one.
func isBlank(r rune) bool { return unicode.IsSpace(r) || r == '\ufeff' || r == '\u200b' }

// normalizeScan trims text and undoes keyboard effects on a QR text. Some scanners emulate a
// keyboard, so Caps Lock and input methods can produce lower-case, full-width or Chinese
// characters. Base45 has none of these, so the mapping is unambiguous.
func normalizeScan(text string) string {
	text = trimScannerFraming(text)
	if len(text) > 3*qrcode.MaxTextSize || isUpperASCII(text) {
		return text
	}

	if prefix := strings.Map(toBase45, text[:min(len(text), 12)]); len(prefix) < 4 || prefix[3] != ':' {
		return text // not a QR text
	}

	return strings.Map(toBase45, text)
}

// These patterns match the prefixes that a scanner adds to the text. Chinese input methods turn ]
// into 】, \ into 、 and the rest into full-width forms.
var (
	// symbologyPattern matches an ISO/IEC 15424 symbology identifier, such as ]Q1.
	symbologyPattern = regexp.MustCompile(`^[\]］】][A-Za-zＡ-Ｚａ-ｚ][0-9A-Za-z０-９Ａ-Ｚａ-ｚ]`)
	// leadingECIPattern matches the declaration of the code's character set, such as \000026.
	leadingECIPattern = regexp.MustCompile(`^[\\＼、][0-9０-９]{6}`)
	eciEscapePattern  = regexp.MustCompile(`\\(?:[0-9]{6}|(\\))`)
)

// isScannerFraming reports whether r can surround a scan: a blank, STX or ETX.
func isScannerFraming(r rune) bool { return isBlank(r) || r == '\x02' || r == '\x03' }

// trimScannerFraming removes what a scanner adds to the text of a code. For a code that declares a
// character set, a scanner follows the ECI protocol (ISO/IEC 18004, 14.3): it writes each
// declaration as a backslash and six digits, and doubles the text's own backslashes.
func trimScannerFraming(text string) string {
	if len(text) > 3*qrcode.MaxTextSize { // too long to be a scan
		return strings.TrimFunc(text, isBlank)
	}

	text = strings.TrimFunc(text, isScannerFraming)
	if hasCredentialPrefix(text) {
		return text
	}

	symbologyID := symbologyPattern.FindString(text)
	text = text[len(symbologyID):]
	if eci := leadingECIPattern.FindString(text); eci != "" || strings.EqualFold(symbologyID, "]Q2") {
		text = eciEscapePattern.ReplaceAllString(text[len(eci):], "$1")
	}

	return strings.TrimFunc(text, isBlank)
}

// isUpperASCII reports whether text is ASCII without lower-case letters. This is the common case,
// which needs no mapping.
func isUpperASCII(text string) bool {
	for i := range len(text) {
		if c := text[i]; (c >= 'a' && c <= 'z') || c >= 0x80 {
			return false
		}
	}

	return true
}

// toBase45 maps a typed character to the intended base45 character.
func toBase45(r rune) rune {
	switch {
	case r >= '！' && r <= '～': // the full-width forms of ASCII
		r -= '！' - '!'
	case r == '￥', r == '¥':
		return '$'
	case r == '。':
		return '.'
	case r == '、':
		return '/'
	case r == '\u3000', r == '\u00a0': // full-width and non-breaking space
		return ' '
	}

	if r >= 'a' && r <= 'z' {
		r -= 'a' - 'A'
	}

	return r
}
