package qrcode

import (
	"fmt"

	"rsc.io/qr"
)

// RenderPNG renders text as a QR image in alphanumeric mode, with a quiet zone and eight pixels per
// module. It uses error correction level M (15%), or L (7%) if the text is too long for M. It
// rejects text without a format prefix and text that would need byte mode.
func RenderPNG(text string) ([]byte, error) {
	code, err := EncodeSymbol(text)
	if err != nil {
		return nil, err
	}

	return code.PNG(), nil
}

// EncodeSymbol returns the modules that RenderPNG draws, without the quiet zone.
func EncodeSymbol(text string) (*qr.Code, error) {
	if len(text) > MaxPrintableLen {
		return nil, fmt.Errorf("drawing a QR code: the text has %d characters, must have at most %d",
			len(text), MaxPrintableLen)
	}

	if !hasFormatPrefix(text) {
		return nil, fmt.Errorf("drawing a QR code: the text has no format prefix such as %s", FormatHT1+":")
	}

	for i, c := range []byte(text) {
		if base45Values[c] == notBase45 {
			return nil, fmt.Errorf("drawing a QR code: byte %#02x at character %d is not alphanumeric", c, i)
		}
	}

	code, err := qr.Encode(text, qr.M)
	if err != nil { // the text is too long for this level
		if code, err = qr.Encode(text, qr.L); err != nil {
			return nil, fmt.Errorf("drawing a QR code: %w", err)
		}
	}

	return code, nil
}
