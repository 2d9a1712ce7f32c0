package trust

import (
	"fmt"
	"maps"
	"slices"

	"github.com/hutong-project/hutong/trust/encoding/characters"
)

// Limits of Extensions.
const (
	MaxExtensions          = 8
	MaxExtensionNameBytes  = 64
	MaxExtensionValueBytes = 512 // of one value, before base64
)

// Extensions is the one place in a signed document where a later release may add data without a new
// format version. Such data must not affect any verdict, because readers check only the form, keep
// the signed bytes and ignore the content. A nil map means that there are none.
type Extensions map[string][]byte

// Check returns a Malformed refusal unless e is nil or has 1 to MaxExtensions members, each with a
// name of 1 to MaxExtensionNameBytes of a-z, 0-9, '.' and '-', and a value of 1 to
// MaxExtensionValueBytes.
func (e Extensions) Check() error {
	if e == nil {
		return nil
	}

	if len(e) < 1 || len(e) > MaxExtensions {
		return BadField("extensions", "has %d members, must have 1 to %d", len(e), MaxExtensions)
	}

	for _, name := range slices.Sorted(maps.Keys(e)) { // sorted so that all replicas report the same error
		if !characters.ConsistsOf(name, characters.Lower+characters.Digits+".-", MaxExtensionNameBytes) {
			return BadField("extensions", "invalid name %.70q: must be 1 to %d characters from a-z, 0-9, '.' and '-'",
				name, MaxExtensionNameBytes)
		}

		if n := len(e[name]); n < 1 || n > MaxExtensionValueBytes {
			return BadField("extensions."+name, "size is %d bytes, must be 1 to %d", n, MaxExtensionValueBytes)
		}
	}

	return nil
}

// ReviewLines describes each member, in order of name, for a signer's review. A reader cannot
// interpret a value, so each line shows the whole value in hexadecimal.
func (e Extensions) ReviewLines() (lines []string) {
	for _, name := range slices.Sorted(maps.Keys(e)) {
		lines = append(lines, fmt.Sprintf("%s %x", name, e[name]))
	}

	return lines
}
