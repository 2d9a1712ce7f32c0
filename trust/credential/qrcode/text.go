package qrcode

import (
	"bytes"
	"compress/zlib"
	"strings"
)

// EncodeBytes returns data as the text of a code: prefix, and then the data compressed with zlib,
// in base45. Such a text survives Caps Lock and input methods.
func EncodeBytes(prefix string, data []byte) string {
	var compressed bytes.Buffer
	w := zlib.NewWriter(&compressed)
	_, _ = w.Write(data) // a Buffer never fails
	_ = w.Close()
	return string(appendBase45Encoded([]byte(prefix), compressed.Bytes()))
}

// DecodeBytes reverses EncodeBytes, for at most MaxInflatedSize bytes of data. The error is always
// an *Error.
func DecodeBytes(prefix, text string) (_ []byte, err error) {
	rest, ok := strings.CutPrefix(text, prefix)
	if !ok || len(text) > MaxTextSize {
		return nil, stageErrorf(StagePayload, "the text must start with %s and have at most %d bytes",
			prefix, MaxTextSize)
	}

	var decompressor inflater
	if decompressor.compressed, err = appendBase45Decoded(nil, rest); err != nil {
		return nil, err
	}

	return decompressor.inflate()
}
