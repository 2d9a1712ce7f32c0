// Package cborversion checks the version of a CBOR document (RFC 8949) before the document is
// decoded, so that one of a later version is recognized whatever else it contains. In all of
// Hutong's formats, the version is the first element of an array, or the value of key 1, with which
// a map begins. The package checks nothing else.
package cborversion

import (
	"github.com/fxamacker/cbor/v2"

	"github.com/hutong-project/hutong/trust"
)

// Major types (RFC 8949, section 3.1).
const (
	majorArray = 4
	majorMap   = 5
)

// Check compares the version of data with the only one that the caller reads. what names the data
// in errors. Refusals: UnsupportedVersion; Malformed, also if data does not begin with a version.
func Check(what string, data []byte, supported uint64) error {
	var version uint64
	if rest := atVersion(data); len(rest) > 0 && rest[0]>>5 == 0 { // an unsigned integer
		if _, err := cbor.UnmarshalFirst(rest, &version); err == nil {
			return trust.CheckVersion(what, version, supported)
		}
	}

	return trust.BadField(what, "does not begin with a format version")
}

// atVersion returns data from the place of the version on, or nil.
func atVersion(data []byte) []byte {
	if len(data) == 0 {
		return nil
	}

	major := data[0] >> 5
	info := data[0] & 31
	size := 1
	if info >= 24 {
		size += 1 << (info - 24) // the count follows in 1, 2, 4 or 8 bytes
	}

	switch {
	case info == 0 || info > 27 || size >= len(data):
		return nil
	case major == majorArray:
		return data[size:]
	case major == majorMap && data[size] == 1:
		return data[size+1:]
	}

	return nil
}
