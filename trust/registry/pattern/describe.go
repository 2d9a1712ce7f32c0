package pattern

import (
	"strings"

	"github.com/hutong-project/hutong/trust/phrase"
)

// StartsOverlap reports whether two starts compete for the same codes: they are equal, or one is a
// prefix of the other. A distinctive start does not compete with the empty one, which never gets
// its codes.
func StartsOverlap(a, b string) bool {
	if len(a) > len(b) {
		a, b = b, a
	}

	return strings.HasPrefix(b, a) && (a != "" || !isDistinctiveStart(b))
}

// DescribeStart returns a phrase for the codes that begin with start.
func DescribeStart(start string) phrase.Text {
	if start == "" {
		return phrase.New("codes without a start")
	}

	return phrase.New("codes that start with %s", start)
}

// Describe returns a full description of g for a signer to review.
func (g Grant) Describe() phrase.Text {
	if g.Kind == Live {
		return phrase.New("%s, live", DescribeStart(g.Start))
	}

	return phrase.New("%s, printed", DescribeStart(g.Start))
}

// Describe returns a full description of p for a signer to review.
func (p Pattern) Describe() phrase.Text {
	text := phrase.New("%s (%s): %s, %d to %d bytes, alphabet %s",
		p.ID, p.Name, Grant{p.Start, p.Kind}.Describe(), p.MinLength, p.MaxLength, p.Alphabet)
	if p.End != "" {
		text = phrase.New("%s, ending with %s", text, p.End)
	}

	return text
}

// Describe returns a full description of o for a signer to review.
func (o OutsideCode) Describe() phrase.Text {
	return phrase.New("%s; to be checked with %s", o.Pattern.Describe(), o.App)
}

// DescribeAll returns the description of each item.
func DescribeAll[T interface{ Describe() phrase.Text }](items []T) (lines []phrase.Text) {
	for _, item := range items {
		lines = append(lines, item.Describe())
	}

	return lines
}
