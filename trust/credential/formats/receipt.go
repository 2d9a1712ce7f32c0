package formats

import "strings"

// ReceiptPrefix starts the code on a printed receipt (docs/spec.md).
const ReceiptPrefix = "HR1:"

// maxReceiptBytes is the size in bytes of the largest receipt's envelope.
const maxReceiptBytes = 8 << 10

// IsReceipt reports whether trimmed text looks like a receipt's code or envelope. Nothing is parsed
// or verified.
func IsReceipt(text string) bool {
	if strings.HasPrefix(text, ReceiptPrefix) {
		return true
	}

	return isJSON(text) && len(text) <= maxReceiptBytes &&
		(strings.Contains(text, `"application/vnd.hutong.receipt+json"`) ||
			strings.Contains(text, `"application/vnd.hutong.batch-receipt+json"`))
}
