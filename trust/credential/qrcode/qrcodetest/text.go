// Package qrcodetest builds and modifies QR credentials for tests and benchmarks.
//
// It deliberately shares no code with package qrcode. A mistake that an encoder and a decoder have
// in common would survive a round trip, so tests compare two independent encoders.
package qrcodetest

import (
	"bytes"
	"compress/zlib"
	"fmt"
	"io"
	"strings"
)

const alphabet = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ $%*+-./:"

// Base45 returns the base45 text of data.
func Base45(data []byte) string {
	var text strings.Builder
	for i := 0; i < len(data); i += 2 {
		value := int(data[i])
		digits := 2
		if i+1 < len(data) {
			value = value<<8 | int(data[i+1])
			digits = 3
		}

		for range digits {
			text.WriteByte(alphabet[value%45])
			value /= 45
		}
	}

	return text.String()
}

// FromBase45 returns the bytes of a well-formed base45 text.
func FromBase45(text string) ([]byte, error) {
	var data []byte
	for i := 0; i < len(text); i += 3 {
		group := text[i:min(i+3, len(text))]
		value := 0
		for j := len(group) - 1; j >= 0; j-- {
			digit := strings.IndexByte(alphabet, group[j])
			if digit < 0 {
				return nil, fmt.Errorf("reading base45: invalid character %q", group[j])
			}

			value = value*45 + digit
		}

		if len(group) == 3 {
			data = append(data, byte(value>>8))
		}

		data = append(data, byte(value))
	}

	return data, nil
}

// Pack compresses and encodes a COSE message as an HT1 text.
func Pack(cose []byte) string {
	var compressed bytes.Buffer
	w := zlib.NewWriter(&compressed)
	_, _ = w.Write(cose)
	_ = w.Close()
	return "HT1:" + Base45(compressed.Bytes())
}

// Unpack returns the COSE message in a code's text.
func Unpack(text string) ([]byte, error) {
	_, rest, ok := strings.Cut(text, ":")
	if !ok {
		return nil, fmt.Errorf("unpacking a code: missing prefix")
	}

	compressed, err := FromBase45(rest)
	if err != nil {
		return nil, err
	}

	r, err := zlib.NewReader(bytes.NewReader(compressed))
	if err != nil {
		return nil, fmt.Errorf("unpacking a code: %w", err)
	}

	return io.ReadAll(r)
}
