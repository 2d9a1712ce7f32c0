// Package charset decodes text that Chinese systems write in GB 18030, GB 2312 or GBK instead of UTF-8, such as XML files and names in
// certificates, seals and packages. A successful result is valid UTF-8.
package charset

import (
	"encoding/binary"
	"io"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"golang.org/x/text/encoding/simplifiedchinese"
)

// Decode returns b unchanged if it is UTF-8 and otherwise decodes it as GB 18030. ok is false if b is neither.
func Decode(b []byte) (text string, ok bool) {
	if utf8.Valid(b) {
		return string(b), true
	}
	decoded, err := simplifiedchinese.GB18030.NewDecoder().Bytes(b)
	if err != nil || !utf8.Valid(decoded) || strings.ContainsRune(string(decoded), utf8.RuneError) {
		return "", false
	}
	return string(decoded), true
}

// DecodeUTF16 decodes big-endian UTF-16, as used in a BMPString. It drops an odd last byte.
func DecodeUTF16(b []byte) string {
	units := make([]uint16, len(b)/2)
	for i := range units {
		units[i] = binary.BigEndian.Uint16(b[2*i:])
	}
	return string(utf16.Decode(units))
}

// Reader converts input from the named encoding to UTF-8, for encoding/xml. ok is false if the encoding is unsupported.
func Reader(name string, input io.Reader) (r io.Reader, ok bool) {
	switch strings.ToLower(name) {
	case "utf8", "us-ascii", "ascii":
		return input, true
	case "gb18030", "gbk", "gb2312":
		return simplifiedchinese.GB18030.NewDecoder().Reader(input), true
	}
	return nil, false
}
