package pattern

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/characters"
)

// CheckPatterns validates the patterns of a trust list. Refusals: Malformed, Contradiction; the
// detail starts with path.
func CheckPatterns(path string, patterns []Pattern) error {
	return checkSortedList(path, patterns, func(p Pattern) string { return p.ID }, Pattern.Check)
}

// CheckGrants is CheckPatterns for the grants of one member.
func CheckGrants(path string, grants []Grant) error {
	return checkSortedList(path, grants, func(g Grant) string { return g.Start }, Grant.Check)
}

// CheckOutsideCodes is CheckPatterns for the national list's own patterns.
func CheckOutsideCodes(path string, codes []OutsideCode) error {
	return checkSortedList(path, codes, func(o OutsideCode) string { return o.Pattern.ID }, OutsideCode.Check)
}

// checkSortedList validates a field that is absent or has elements in ascending order of their
// keys.
func checkSortedList[T any](path string, items []T, key func(T) string, check func(T, string) error) error {
	if items != nil && len(items) == 0 {
		return trust.BadField(path, "is empty; omit the field instead")
	}

	if len(items) > MaxPatterns {
		return trust.BadField(path, "has %d entries, must have at most %d", len(items), MaxPatterns)
	}

	for i, item := range items {
		itemPath := fmt.Sprintf("%s[%d]", path, i)
		if err := check(item, itemPath); err != nil {
			return err
		}

		if i > 0 && key(items[i-1]) >= key(item) {
			return trust.BadField(itemPath, "%q follows %q, but entries must be unique and in ascending order",
				key(item), key(items[i-1]))
		}
	}

	return nil
}

// Check validates g. Refusals are those of CheckPatterns.
func (g Grant) Check(path string) error {
	if g.Kind != Live && g.Kind != Printed {
		return trust.BadField(path+".kind", "unknown value %.20q, expected %s or %s", g.Kind, Live, Printed)
	}

	return checkStart(path+".start", g.Start)
}

// Check validates o. Refusals are those of CheckPatterns.
func (o OutsideCode) Check(path string) error {
	if err := o.Pattern.Check(path + ".pattern"); err != nil {
		return err
	}

	return checkName(path+".app", o.App)
}

// Check validates p. Refusals are those of CheckPatterns.
func (p Pattern) Check(path string) error {
	if !characters.ConsistsOf(p.ID, characters.Digits+characters.Lower+".-", MaxIDBytes) {
		return trust.BadField(path+".id",
			"invalid value %.40q: must be 1 to %d characters from a-z, 0-9, dot and hyphen", p.ID, MaxIDBytes)
	}

	if err := checkName(path+".name", p.Name); err != nil {
		return err
	}

	if err := (Grant{p.Start, p.Kind}).Check(path); err != nil {
		return err
	}

	minLength := max(MinCodeBytes, len(p.Start)+len(p.End)+1)
	maxLength := MaxCodeBytes
	if p.Start == "" {
		maxLength = MaxBareCodeBytes
	}

	switch {
	case !slices.Contains(Alphabets, p.Alphabet):
		return trust.BadField(path+".alphabet", "unknown value %.20q, expected one of %v", p.Alphabet, Alphabets)
	case p.Alphabet == Bytes && !isDistinctiveStart(p.Start):
		return trust.InconsistentField(path+".alphabet",
			"%s requires a start that contains a character other than a digit", Bytes)
	case len(p.End) > MaxEndBytes || !ASCII.containsAll(p.End):
		return trust.BadField(path+".end", "must be at most %d visible ASCII characters", MaxEndBytes)
	case p.MinLength < minLength || p.MaxLength < p.MinLength || p.MaxLength > maxLength:
		return trust.InconsistentField(path,
			"invalid length range %d to %d: must be within %d to %d bytes, including the start and the end",
			p.MinLength, p.MaxLength, minLength, maxLength)
	}

	return nil
}

func checkName(path, s string) error {
	if s == "" || len(s) > MaxNameBytes || !Text.containsAll(s) || characters.HasSurroundingSpace(s) {
		return trust.BadField(path, "must be 1 to %d bytes of printable text without leading or trailing spaces",
			MaxNameBytes)
	}

	return nil
}

// minStartBytes is the minimum length of a distinctive start. Shorter ones would occur in ordinary
// text.
const minStartBytes = 4

// checkStart validates a start. An address must include the / after its host, or it would also
// match a longer host name that belongs to somebody else. The refusal does not repeat the start, in
// case a whole code was given for it.
func checkStart(path, start string) error {
	scheme, rest, isURL := strings.Cut(start, "://")
	host, _, hasSlash := strings.Cut(rest, "/")
	switch foldedStart := foldKeyboardInput(start); {
	case len(start) > MaxStartBytes || !ASCII.containsAll(start):
		return trust.BadField(path, "must be at most %d visible ASCII characters", MaxStartBytes)
	case !isDistinctiveStart(start):
	case len(start) < minStartBytes:
		return trust.BadField(path, "must consist only of digits or have at least %d characters", minStartBytes)
	case strings.Contains(foldedStart, "ht1:"), strings.ContainsAny(start[:1], `{["`):
		return trust.BadField(path,
			"must not look like the start of a signed credential or of JSON, because those are never read as this kind of code")
	case !isURL && (strings.HasPrefix("https://", foldedStart) || strings.HasPrefix("http://", foldedStart)),
		isURL && !(hasSlash && characters.ConsistsOf(scheme, characters.Lower, MaxStartBytes) &&
			characters.ConsistsOf(host, characters.Digits+characters.Lower+".-:", MaxStartBytes)):
		return trust.BadField(path,
			"an address must be in lower case and extend at least to the / after its host, such as https://s.sh.gov.cn/")
	}

	return nil
}

// isDistinctiveStart reports whether start alone identifies a text as a code. A start that consists
// only of digits does not, because any bare number can begin with those digits.
func isDistinctiveStart(start string) bool { return !Digits.containsAll(start) }
