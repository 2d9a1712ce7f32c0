package formats

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/hutong-project/hutong/trust/credential/qrcode"
)

// blank reports whether r is no part of any credential where it stands before or after it. The text of a code never ends in a blank, though
// its alphabet (RFC 9285) has one: no group of base45 that is in range has it as its last character.
func blank(r rune) bool { return unicode.IsSpace(r) || r == '\ufeff' || r == '\u200b' }

// tidy takes off what lies around a text, and gives back its form to the text of a code that went through a keyboard: some scanners type
// what they read, and Caps Lock and input methods change letters' case, and characters, the blank too, into their full-width or Chinese forms.
// Base45 has neither, so each stands for one character only.
func normalize(text string) string {
	text = withoutSymbology(strings.TrimFunc(text, blank))
	if len(text) > 3*qrcode.MaxText || isUpperASCII(text) {
		return text
	}
	if prefix := strings.Map(toBase45, text[:min(len(text), 12)]); len(prefix) < 4 || prefix[3] != ':' {
		return text // no code
	}
	return strings.Map(toBase45, text)
}

// withoutSymbology takes off what scanners that are set so send before a text, to say what they read it from (ISO/IEC 15424): ]Q0 to ]Q6 for a QR
// code, ]d0 to ]d6 for a Data Matrix code.
func withoutSymbology(text string) string {
	rest := text
	for _, allowed := range []string{"]】", "QD", "0123456"} { // the other bracket is that of a Chinese input method
		r, size := utf8.DecodeRuneInString(rest)
		if size == 0 || !strings.ContainsRune(allowed, toBase45(r)) {
			return text
		}
		rest = rest[size:]
	}
	return rest
}

// plain reports whether typed would change nothing: most texts come so, and there are many.
func isUpperASCII(text string) bool {
	for i := range len(text) {
		if c := text[i]; c >= 'a' && c <= 'z' || c >= 0x80 {
			return false
		}
	}
	return true
}

// typed returns the character of base45 that r was typed for.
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
	case r == '\u3000', r == '\u00a0': // full-width, and as copied out of a web page
		return ' '
	}
	if r >= 'a' && r <= 'z' {
		r -= 'a' - 'A'
	}
	return r
}
