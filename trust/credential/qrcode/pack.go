package qrcode

import (
	"bytes"
	"compress/zlib"
	"strings"
)

// Pack returns data as the text of a code: prefix, and then the data compressed with zlib, in
// base45. Such a text survives Caps Lock and input methods.
func Pack(prefix string, data []byte) string {
	var compressed bytes.Buffer
	w := zlib.NewWriter(&compressed)
	_, _ = w.Write(data) // a Buffer never fails
	_ = w.Close()
	return string(appendBase45([]byte(prefix), compressed.Bytes()))
}

// Unpack reverses Pack, for at most MaxInflatedSize bytes of data. The error is always an *Error.
func Unpack(prefix, text string) (_ []byte, err error) {
	rest, ok := strings.CutPrefix(text, prefix)
	if !ok || len(text) > MaxTextSize {
		return nil, stageErrorf(
			StagePayload,
			"the text must start with %s and have at most %d bytes",
			prefix,
			MaxTextSize,
		)
	}

	var buf inflater
	if buf.compressed, err = appendBase45Decoded(nil, rest); err != nil {
		return nil, err
	}

	return buf.inflate()
}
