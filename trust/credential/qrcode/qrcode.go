// Package qrcode encodes and decodes QR credentials (亮证码): codes that carry their issuer's
// signature, so that a verifier needs no connection to the issuer.
//
// A code is the prefix of Hutong's format, HT1, followed by a CWT (RFC 8392) that is signed as a
// COSE_Sign1 (RFC 9052), compressed with zlib (RFC 1950) and encoded in base45 (RFC 9285). The
// signature is SM2-with-SM3 over deterministic CBOR. There is one encoding, in which every bit is
// signed or checked. docs/formats/qrcode.md specifies it.
//
// Decode takes untrusted text. It checks sizes before each step, decompresses at most
// MaxInflatedSize bytes and never panics. Its result comes from the signed bytes, but it verifies
// nothing: package verdict checks the signature and the dates.
package qrcode

import (
	"github.com/hutong-project/hutong/trust/credential"
)

// Size limits.
const (
	// MaxTextSize is the maximum size of a code's text in bytes. It exceeds MaxPrintableLen to
	// allow for codes sent as files.
	MaxTextSize = 8 << 10
	// MaxInflatedSize is the maximum size of the COSE_Sign1. Decompression stops at this limit.
	MaxInflatedSize = 16 << 10
	// MaxPrintableLen is the alphanumeric capacity of the largest QR code (version 40-L). Encode
	// and RenderPNG reject longer texts.
	MaxPrintableLen = 4296
)

// FormatHT1 is the name of the format, as in an anchor's formats[]. A code's text starts with the
// name and a colon.
const FormatHT1 = "HT1"

// Decode parses a scanned QR text. It does not trim spaces, which are base45 characters. The error
// is always an *Error. Decode is safe for concurrent use. Results are independent, but the slices
// within one result share memory and are read-only.
func Decode(text string) (*credential.Credential, error) {
	if len(text) > MaxTextSize {
		return nil, stageErrorf(StageSize, "text size is %d bytes, must be at most %d", len(text), MaxTextSize)
	}

	if !hasFormatPrefix(text) {
		return nil, stageErrorf(StagePayload, "the text does not begin with a format prefix such as %s:", FormatHT1)
	}

	if text[:3] != FormatHT1 {
		return nil, stageErrorf(StagePrefix, "unsupported prefix %q, expected %s:", text[:4], FormatHT1)
	}

	decompressor := inflaterPool.Get().(*inflater)
	defer inflaterPool.Put(decompressor)

	var err error
	if decompressor.compressed, err = appendBase45Decoded(decompressor.compressed[:0], text[4:]); err != nil {
		return nil, err
	}

	cose, err := decompressor.inflate()
	if err != nil {
		return nil, err
	}

	return readHT1(cose) // readHT1 must copy what it keeps, because the buffers return to the pool
}

// hasFormatPrefix reports whether text starts with three letters or digits and a colon. Lower-case
// letters match, although no valid prefix has them.
func hasFormatPrefix(text string) bool {
	if len(text) < 4 || text[3] != ':' {
		return false
	}

	for _, c := range []byte(text[:3]) {
		if (c < '0' || c > '9') && (c < 'A' || c > 'Z') && (c < 'a' || c > 'z') {
			return false
		}
	}

	return true
}
