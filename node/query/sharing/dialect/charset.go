package dialect

import (
	"errors"
	"net/http"
	"regexp"

	"github.com/hutong-project/hutong/trust/encoding/charset"
)

var errCharset = errors.New("文本不是所声明的编码，请在 Content-Type 中写明 charset the text is not in the declared encoding; specify the charset in Content-Type")

// charsetRegexp also matches the malformed content types that clients send.
var charsetRegexp = regexp.MustCompile(`(?i)\bcharset\s*=\s*"?([\w-]+)`)

// CharsetOf returns the charset in a Content-Type, or "".
func CharsetOf(h http.Header) string {
	if m := charsetRegexp.FindStringSubmatch(h.Get("Content-Type")); m != nil {
		return m[1]
	}

	return ""
}

// Decode reads text in the declared encoding. Without a declaration, or with one such as
// ISO-8859-1, the text must be UTF-8 and must not look like GBK. After a failure the result serves
// only to find the sender's token.
func (r *Reader) Decode(b []byte) string {
	encoding, declared := charset.Lookup(r.Charset)
	text, ok := encoding.Decode(b)
	if !ok || (!declared && charset.Guess(b) != charset.UTF8) {
		r.RecordOddityIf("wrong-charset", true)
		r.fail(errCharset)
		text, _ = charset.Decode(b)
	}

	return text
}
