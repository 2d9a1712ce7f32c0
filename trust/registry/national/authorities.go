package national

import (
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/encoding/characters"
)

// shortestAuthorities is the minimum prefix length of an authority pattern: the kind of body and
// the region of a credit code.
const shortestAuthorities = 8

// checkAuthorities rejects patterns that span several regions.
func (p *Province) checkAuthorities() error {
	at := p.at() + ".authorities"
	if len(p.Authorities) > MaxAuthorities {
		return trust.BadField(at, "%d patterns, want at most %d", len(p.Authorities), MaxAuthorities)
	}

	seen := make(map[string]bool, len(p.Authorities))
	for _, pattern := range p.Authorities {
		prefix, several := strings.CutSuffix(pattern, "*")
		example := prefix
		if several && len(prefix) >= shortestAuthorities && len(prefix) < creditCodeLength {
			example += strings.Repeat("0", creditCodeLength-len(prefix))
		}

		_, placed := identifier.HomeProvince(example)
		switch {
		case !placed || strings.Trim(prefix, characters.Digits+characters.Upper) != "":
			return trust.BadField(
				at,
				"%.40q, want the code of an authority, or its first %d characters or more with * at the end",
				pattern, shortestAuthorities,
			)
		case seen[pattern]:
			return trust.BadField(at, "%q appears twice", pattern)
		}

		seen[pattern] = true
	}

	return nil
}

// creditCodeLength is the length of a unified social credit code (GB 32100).
const creditCodeLength = 18

// MayName reports whether the province may list an issuer with this authority code. It may if the
// code belongs to the province, belongs to no GB/T 2260 province, or matches Authorities.
func (p *Province) MayName(authority string) bool {
	home, placed := identifier.HomeProvince(authority)
	return !placed || home == p.Code || p.Granted(authority)
}

// Granted reports whether the code matches Authorities. The province is then the authority's home,
// unless the code names another one.
func (p *Province) Granted(authority string) bool {
	return matchesAny(p.Authorities, authority)
}

// matchesAny reports whether s matches a pattern. A pattern is an exact value, or a prefix followed
// by *.
func matchesAny(patterns []string, s string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		prefix, wildcard := strings.CutSuffix(pattern, "*")
		return s == pattern || (wildcard && strings.HasPrefix(s, prefix))
	})
}
