package pattern

import (
	"strings"

	"github.com/hutong-project/hutong/trust/phrase"
)

// Overlap reports whether two starts compete for the same codes: they are equal, or one continues
// the other. A distinctive start does not compete with the empty one, which never gets its codes.
func Overlap(a, b string) bool {
	if len(a) > len(b) {
		a, b = b, a
	}

	return strings.HasPrefix(b, a) && (a != "" || !distinctive(b))
}

// DescribeStart names the codes with a start.
func DescribeStart(start string) phrase.Text {
	if start == "" {
		return phrase.New("codes without a start")
	}

	return phrase.New("codes that start with %s", start)
}

// Describe returns all of g, for a signer.
func (g Grant) Describe() phrase.Text {
	if g.Kind == Live {
		return phrase.New("%s, live", DescribeStart(g.Start))
	}

	return phrase.New("%s, printed", DescribeStart(g.Start))
}

// Describe returns all of p, for a signer.
func (p Pattern) Describe() phrase.Text {
	text := phrase.New("%s (%s): %s, %d to %d bytes, alphabet %s",
		p.ID, p.Name, Grant{p.Start, p.Kind}.Describe(), p.MinLength, p.MaxLength, p.Alphabet)
	if p.End != "" {
		text = phrase.New("%s, ending with %s", text, p.End)
	}

	return text
}

// Describe returns all of o, for a signer.
func (o Outside) Describe() phrase.Text {
	return phrase.New("%s; to be checked with %s", o.Pattern.Describe(), o.App)
}

// Lines describes each of all.
func Lines[T interface{ Describe() phrase.Text }](all []T) (lines []phrase.Text) {
	for _, one := range all {
		lines = append(lines, one.Describe())
	}

	return lines
}
