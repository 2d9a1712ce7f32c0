package wire

import (
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// Limits of the wire protocol, in bytes unless noted.
const (
	MaxProvinces     = 512       // entries in a summary; more than a national list has
	MaxAttachedBytes = 256 << 10 // trust list and leaves attached to a Push
	MaxLeavesBytes   = 4 << 20   // leaves in a LogResponse
	MaxChainBytes    = 4 << 20   // lists in a NationalResponse
	MaxDetailBytes   = 256       // text of a refusal
	maxCodeBytes     = 32        // code of a refusal
	maxInteger       = 1<<53 - 1 // value of any number, as in the signed formats
	cborOverhead     = 1 << 10   // CBOR around the byte strings of a message

	// maxListResponseBytes leaves room for the largest compressed trust list that a cluster
	// publishes.
	maxListResponseBytes = 32 << 20
	// maxLeafBytes is the size of the largest status batch with its position and time.
	maxLeafBytes = statuslog.MaxBatchBytes + 32
	// MaxLevel is the level of the largest subtree in a LogRequest. It has MaxElements leaves.
	MaxLevel = 16
	// maxPathLen is the length of the longest inclusion path.
	maxPathLen = statuslog.MaxLevel + 1
)

func checkIntegerRange(numbers ...uint64) error {
	if largest := slices.Max(numbers); largest > maxInteger {
		return trust.Refuse(trust.Malformed, "number %d is too large, must be at most 2^53 − 1", largest)
	}

	return nil
}

func checkProvince(province trust.Province) error {
	if !province.Valid() {
		return trust.Refuse(trust.Malformed, "%.20q is not a province code", string(province))
	}

	return nil
}

func checkItemSizes(itemName string, items [][]byte, maxBytes int) error {
	for _, item := range items {
		if len(item) == 0 || len(item) > maxBytes {
			return trust.Refuse(trust.TooLarge, "%s is %d bytes, must be between 1 and %d",
				itemName, len(item), maxBytes)
		}
	}

	return nil
}

// TruncateText shortens s to at most maxBytes bytes of valid UTF-8.
func TruncateText(s string, maxBytes int) string {
	return strings.ToValidUTF8(s[:min(len(s), maxBytes)], "")
}

// TruncateItems returns the longest prefix of items that fits within maxBytes and MaxElements.
func TruncateItems(items [][]byte, maxBytes int) [][]byte {
	size := 0
	for i, item := range items {
		if size += len(item); size > maxBytes || i == MaxElements {
			return items[:i]
		}
	}

	return items
}
