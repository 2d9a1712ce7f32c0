package wire

import (
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Limits of the wire protocol, in bytes unless noted.
const (
	MaxProvinces = 512       // entries in a summary; more than a national list has
	MaxAttached  = 256 << 10 // trust list and leaves attached to a Push
	LeavesBytes  = 4 << 20   // leaves in a LogResponse
	ChainBytes   = 4 << 20   // lists in a NationalResponse
	MaxDetail    = 256       // text of a refusal
	maxCode      = 32        // code of a refusal
	maxInteger   = 1<<53 - 1 // value of any number, as in the signed formats
	overhead     = 1 << 10   // CBOR around the byte strings of a message

	// maxLeaf is a status batch of the largest size with its position and time.
	maxLeaf = statuslog.MaxBatchBytes + 32
	// MaxLevel is the level of the largest subtree in a LogRequest. It has MaxElements leaves.
	MaxLevel = 16
	// maxPath is the length of the longest inclusion path.
	maxPath = statuslog.MaxLevel + 1
)

func checkIntegers(numbers ...uint64) error {
	if largest := slices.Max(numbers); largest > maxInteger {
		return trust.Refuse(trust.Malformed, "number %d, want at most 2^53 − 1", largest)
	}

	return nil
}

func checkProvince(p trust.Province) error {
	if !p.Valid() {
		return trust.Refuse(trust.Malformed, "%.20q is not a province code", string(p))
	}

	return nil
}

func checkItems(what string, items [][]byte, max int) error {
	for _, item := range items {
		if len(item) == 0 || len(item) > max {
			return trust.Refuse(trust.TooLarge, "%s of %d bytes, want 1 to %d", what, len(item), max)
		}
	}

	return nil
}

// Clip shortens s to at most max bytes of valid UTF-8.
func Clip(s string, max int) string {
	return strings.ToValidUTF8(s[:min(len(s), max)], "")
}

// Fit returns the longest prefix of items within max bytes and MaxElements.
func Fit(items [][]byte, max int) [][]byte {
	size := 0
	for i, item := range items {
		if size += len(item); size > max || i == MaxElements {
			return items[:i]
		}
	}

	return items
}
