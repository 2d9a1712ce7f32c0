package wire

import (
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/statuslog"
)

// Limits of the wire protocol, in bytes unless said otherwise.
const (
	MaxProvinces = 512       // of a summary: 34 provinces, 100000 and every ISO 3166 code fit
	MaxAttached  = 64 << 10  // trust list and leaves that travel along with a pushed head
	LeavesBytes  = 4 << 20   // leaves of one log answer
	ChainBytes   = 4 << 20   // lists of one national answer
	MaxDetail    = 256       // of a refusal's text
	maxCode      = 32        // of a refusal's code
	maxInteger   = 1<<53 - 1 // of every number, as in the signed forms
	overhead     = 1 << 10   // CBOR around the byte strings of a message

	// maxLeaf is a status batch of the largest size with its position and time.
	maxLeaf = statuslog.MaxBatchBytes + 32
	// maxLevel is the level of the largest subtree asked for: its leaves fit into one message.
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
		return trust.Refuse(trust.Malformed, "%.20q is no province code", string(p))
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

// clip shortens s to at most max bytes of valid UTF-8.
func Clip(s string, max int) string {
	return strings.ToValidUTF8(s[:min(len(s), max)], "")
}

// fitting returns the longest beginning of items that stays within max bytes.
func Fit(items [][]byte, max int) [][]byte {
	size := 0
	for i, item := range items {
		if size += len(item); size > max || i == MaxElements {
			return items[:i]
		}
	}
	return items
}
