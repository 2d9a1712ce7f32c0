package eseal

import (
	"bytes"

	"golang.org/x/crypto/cryptobyte"
)

// Unpad returns the signed value at the start of data. Only zeros may follow it, as in the /Contents of a PDF signature. The error is a
// *MalformedError.
func Unpad(data []byte) ([]byte, error) {
	var value cryptobyte.String
	rest := cryptobyte.String(data)
	if !rest.ReadAnyASN1Element(&value, nil) {
		return nil, &MalformedError{"signed value: no SEQUENCE of definite length"}
	}
	if bytes.Count(rest, []byte{0}) != len(rest) {
		return nil, &MalformedError{"signed value: bytes other than zeros after its end"}
	}
	return value, nil
}
