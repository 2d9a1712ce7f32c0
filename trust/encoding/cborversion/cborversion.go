// Package cborversion checks the version of a CBOR document (RFC 8949) before the document is
// decoded, so that a document of a later version is recognized whatever else it contains. In all of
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

// Check compares the version of data with supportedVersion, the only version that the caller reads.
// docName names the data in errors. The refusals are UnsupportedVersion and Malformed, which
// includes data that does not begin with a version.
func Check(docName string, data []byte, supportedVersion uint64) error {
	var version uint64
	if rest := skipToVersion(data); len(rest) > 0 && rest[0]>>5 == 0 { // an unsigned integer
		if _, err := cbor.UnmarshalFirst(rest, &version); err == nil {
			return trust.CheckVersion(docName, version, supportedVersion)
		}
	}

	return trust.BadField(docName, "does not begin with a format version")
}

// skipToVersion returns the part of data that starts at the version, or nil.
func skipToVersion(data []byte) []byte {
	if len(data) == 0 {
		return nil
	}

	major := data[0] >> 5
	additionalInfo := data[0] & 31
	headSize := 1
	if additionalInfo >= 24 {
		headSize += 1 << (additionalInfo - 24) // the count follows in 1, 2, 4 or 8 bytes
	}

	switch {
	case additionalInfo == 0 || additionalInfo > 27 || headSize >= len(data):
		return nil
	case major == majorArray:
		return data[headSize:]
	case major == majorMap && data[headSize] == 1:
		return data[headSize+1:]
	}

	return nil
}
