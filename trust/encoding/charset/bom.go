package charset

import (
	"bytes"
	"io"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

func newBOMDecoder() transform.Transformer { return unicode.BOMOverride(transform.Nop) }

// NewBOMReader reads a file that may start with a byte order mark, as Notepad and PowerShell write it. It drops
// the mark, and converts UTF-16 to UTF-8, with U+FFFD for half a character. A file without a mark is unchanged.
func NewBOMReader(file io.Reader) io.Reader {
	return transform.NewReader(file, newBOMDecoder())
}

// DecodeBOM is NewBOMReader for a whole file. It returns file itself if there is no mark.
func DecodeBOM(file []byte) []byte {
	if !HasBOM(file) {
		return file
	}

	return readAllText(file)
}

// HasBOM reports whether file starts with a byte order mark.
func HasBOM(file []byte) bool {
	start := file[:min(len(file), 3)]
	return !bytes.Equal(readAllText(start), start)
}

func readAllText(file []byte) []byte {
	text, _, _ := transform.Bytes(newBOMDecoder(), file) // it never fails
	return text
}

// DecodeFile is like DecodeBOM, but the file may also be in GB 18030; see Guesser. ok is false if the file is not
// text. A zero byte usually means UTF-16 without its mark.
func DecodeFile(file []byte) (text string, ok bool) {
	encoding := UTF8
	if !HasBOM(file) {
		encoding = Guess(file)
	}

	decoded := DecodeBOM(file)
	if bytes.ContainsRune(decoded, 0) {
		return "", false
	}

	text, ok = encoding.Decode(decoded)
	return string(DecodeBOM([]byte(text))), ok // a converter may have encoded the mark in GB 18030
}
