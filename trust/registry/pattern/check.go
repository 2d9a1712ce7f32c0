package pattern

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/characters"
)

// CheckPatterns validates the patterns of a trust list. Refusals: Malformed, Contradiction; the
// detail starts with at.
func CheckPatterns(at string, patterns []Pattern) error {
	return checkAll(at, patterns, func(p Pattern) string { return p.ID }, Pattern.Check)
}

// CheckGrants is CheckPatterns for the grants of one member.
func CheckGrants(at string, grants []Grant) error {
	return checkAll(at, grants, func(g Grant) string { return g.Start }, Grant.Check)
}

// CheckOutside is CheckPatterns for the national list's own patterns.
func CheckOutside(at string, all []Outside) error {
	return checkAll(at, all, func(o Outside) string { return o.Pattern.ID }, Outside.Check)
}

// checkAll validates a field that is absent or has elements in ascending order of their keys.
func checkAll[T any](at string, all []T, key func(T) string, check func(T, string) error) error {
	if all != nil && len(all) == 0 {
		return trust.BadField(at, "is empty; omit the field instead")
	}

	if len(all) > MaxPatterns {
		return trust.BadField(at, "%d, want at most %d", len(all), MaxPatterns)
	}

	for i, one := range all {
		here := fmt.Sprintf("%s[%d]", at, i)
		if err := check(one, here); err != nil {
			return err
		}

		if i > 0 && key(all[i-1]) >= key(one) {
			return trust.BadField(here, "%q follows %q, want each once, in ascending order", key(one), key(all[i-1]))
		}
	}

	return nil
}

// Check validates g. Refusals are those of CheckPatterns.
func (g Grant) Check(at string) error {
	if g.Kind != Live && g.Kind != Printed {
		return trust.BadField(at+".kind", "%.20q, want %s or %s", g.Kind, Live, Printed)
	}

	return checkStart(at+".start", g.Start)
}

// Check validates o. Refusals are those of CheckPatterns.
func (o Outside) Check(at string) error {
	if err := o.Pattern.Check(at + ".pattern"); err != nil {
		return err
	}

	return checkName(at+".app", o.App)
}

// Check validates p. Refusals are those of CheckPatterns.
func (p Pattern) Check(at string) error {
	if !characters.ConsistsOf(p.ID, characters.Digits+characters.Lower+".-", MaxID) {
		return trust.BadField(at+".id", "%.40q, want 1 to %d of a-z, 0-9, . and -", p.ID, MaxID)
	}

	if err := checkName(at+".name", p.Name); err != nil {
		return err
	}

	if err := (Grant{p.Start, p.Kind}).Check(at); err != nil {
		return err
	}

	shortest := max(MinCode, len(p.Start)+len(p.End)+1)
	longest := MaxCode
	if p.Start == "" {
		longest = MaxBare
	}

	switch {
	case !slices.Contains(Alphabets, p.Alphabet):
		return trust.BadField(at+".alphabet", "%.20q, want one of %v", p.Alphabet, Alphabets)
	case p.Alphabet == Bytes && !distinctive(p.Start):
		return trust.InconsistentField(at+".alphabet", "%s needs a start that is not only digits", Bytes)
	case len(p.End) > MaxEnd || !ASCII.spells(p.End):
		return trust.BadField(at+".end", "want at most %d visible ASCII characters", MaxEnd)
	case p.MinLength < shortest || p.MaxLength < p.MinLength || p.MaxLength > longest:
		return trust.InconsistentField(
			at,
			"lengths %d to %d, want a range within %d to %d bytes, which count start and end too",
			p.MinLength, p.MaxLength, shortest, longest,
		)
	}

	return nil
}

func checkName(at, s string) error {
	if s == "" || len(s) > MaxName || !Text.spells(s) || characters.HasSurroundingSpace(s) {
		return trust.BadField(at, "want 1 to %d bytes of printable text without space at either end", MaxName)
	}

	return nil
}

// minStart is the shortest distinctive start. Shorter ones would occur in ordinary text.
const minStart = 4

// checkStart validates a start. An address must include the / after its host, or it would also
// match a longer host of somebody else. The refusal does not repeat the start, in case a whole code
// was given for it.
func checkStart(at, start string) error {
	scheme, rest, isAddress := strings.Cut(start, "://")
	host, _, closed := strings.Cut(rest, "/")
	switch lower := fold(start); {
	case len(start) > MaxStart || !ASCII.spells(start):
		return trust.BadField(at, "want at most %d visible ASCII characters", MaxStart)
	case !distinctive(start):
	case len(start) < minStart:
		return trust.BadField(at, "want only digits, or at least %d characters", minStart)
	case strings.Contains(lower, "ht1:"), strings.ContainsAny(start[:1], `{["`):
		return trust.BadField(at, "is that of a signed credential or of JSON, which are never read as such a code")
	case !isAddress && (strings.HasPrefix("https://", lower) || strings.HasPrefix("http://", lower)),
		isAddress && !(closed && characters.ConsistsOf(scheme, characters.Lower, MaxStart) &&
			characters.ConsistsOf(host, characters.Digits+characters.Lower+".-:", MaxStart)):
		return trust.BadField(
			at,
			"want an address in lower case up to the / after its host at least, such as https://s.sh.gov.cn/",
		)
	}

	return nil
}

// distinctive reports whether a text with this start can only be a code with it. Digits can begin
// any bare number.
func distinctive(start string) bool { return !Digits.spells(start) }
