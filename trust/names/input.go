package names

import (
	"strings"

	"github.com/hutong-project/hutong/trust"
)

// IsBlank reports whether text is empty, or has only spaces and invisible characters.
func IsBlank(text string) bool {
	isVisible := func(r rune) bool {
		return !spaces.contains(r) && !formatChars.contains(r) && !variationSelectors.contains(r)
	}
	return !strings.ContainsFunc(text, isVisible)
}

// CheckNotBlank returns a Malformed refusal that names field if a holder's name or number is
// present (not nil) but blank. A blank value usually comes from an input that nobody filled in, and
// the requester would mistake a result without a comparison for a match.
func CheckNotBlank(field string, value *string) error {
	if value != nil && IsBlank(*value) {
		return trust.BadField(field, "is blank, so the holder cannot be compared")
	}

	return nil
}

// CleanOptional applies Clean to an optional name or number. It returns "" for nil.
func CleanOptional(value *string) string {
	if value == nil {
		return ""
	}

	return Clean(*value)
}
