package names

import (
	"strings"

	"github.com/hutong-project/hutong/trust"
)

// Blank reports whether text is empty, or has only spaces and invisible characters.
func Blank(text string) bool {
	visible := func(r rune) bool { return !spaces.has(r) && !formatting.has(r) && !selectors.has(r) }
	return !strings.ContainsFunc(text, visible)
}

// CheckStated returns a Malformed refusal that names member if a holder's name or number is stated
// (not nil) and blank. That usually comes from an input that nobody filled in, and the requester
// would take a result without a comparison for a match.
func CheckStated(member string, value *string) error {
	if value != nil && Blank(*value) {
		return trust.BadField(member, "is blank, so the holder cannot be compared")
	}

	return nil
}

// Stated returns an optional name or number as Tidy does, or "" for nil.
func Stated(value *string) string {
	if value == nil {
		return ""
	}

	return Tidy(*value)
}
