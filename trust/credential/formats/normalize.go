package formats

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/hutong-project/hutong/trust/credential/qrcode"
)

// blank reports whether r can be trimmed from around a credential. Base45 (RFC 9285) includes the space, but no valid group ends in
// one.
func blank(r rune) bool { return unicode.IsSpace(r) || r == '\ufeff' || r == '\u200b' }

// normalize trims text and undoes keyboard effects on a QR text. Some scanners emulate a keyboard, so Caps Lock and input methods can
// produce lower-case, full-width or Chinese characters. Base45 has none of these, so the mapping is unambiguous.
func normalize(text string) string {
	text = withoutSymbology(strings.TrimFunc(text, blank))
	if len(text) > 3*qrcode.MaxText || isUpperASCII(text) {
		return text
	}
	if prefix := strings.Map(toBase45, text[:min(len(text), 12)]); len(prefix) < 4 || prefix[3] != ':' {
		return text // not a QR text
	}
	return strings.Map(toBase45, text)
}

// withoutSymbology removes a scanner's symbology identifier (ISO/IEC 15424): ]Q0 to ]Q6 for QR, and ]d0 to ]d6 for Data Matrix.
func withoutSymbology(text string) string {
	rest := text
	for _, allowed := range []string{"]】", "QD", "0123456"} { // Chinese input methods turn ] into 】
		r, size := utf8.DecodeRuneInString(rest)
		if size == 0 || !strings.ContainsRune(allowed, toBase45(r)) {
			return text
		}
		rest = rest[size:]
	}
	return rest
}

// isUpperASCII reports whether text is ASCII without lower-case letters. This is the common case, which needs no mapping.
func isUpperASCII(text string) bool {
	for i := range len(text) {
		if c := text[i]; c >= 'a' && c <= 'z' || c >= 0x80 {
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
