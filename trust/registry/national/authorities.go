package national

import (
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/encoding/characters"
)

// minAuthorityPrefixLength is the minimum prefix length of an authority pattern: the kind of body
// and the region of a credit code.
const minAuthorityPrefixLength = 8

// checkAuthorities rejects patterns that span several regions.
func (p *Province) checkAuthorities(maxPatterns int) error {
	path := p.fieldPath() + ".authorities"
	if len(p.Authorities) > maxPatterns {
		return trust.BadField(path, "has %d patterns, must have at most %d", len(p.Authorities), maxPatterns)
	}

	seen := make(map[string]bool, len(p.Authorities))
	for _, pattern := range p.Authorities {
		prefix, hasWildcard := strings.CutSuffix(pattern, "*")
		sampleCode := prefix
		if hasWildcard && len(prefix) >= minAuthorityPrefixLength && len(prefix) < creditCodeLength {
			sampleCode += strings.Repeat("0", creditCodeLength-len(prefix))
		}

		_, hasHomeProvince := identifier.HomeProvince(sampleCode)
		switch {
		case !hasHomeProvince || strings.Trim(prefix, characters.Digits+characters.Upper) != "":
			return trust.BadField(path,
				"invalid pattern %.40q: must be an authority code, or at least its first %d characters followed by *",
				pattern, minAuthorityPrefixLength)
		case seen[pattern]:
			return trust.BadField(path, "%q appears twice", pattern)
		}

		seen[pattern] = true
	}

	return nil
}

// creditCodeLength is the length of a unified social credit code (GB 32100).
const creditCodeLength = 18

// MayListAuthority reports whether the province may list an issuer with this authority code. It may
// if the code belongs to the province, belongs to no GB/T 2260 province, or matches Authorities.
func (p *Province) MayListAuthority(authority string) bool {
	homeProvince, hasHome := identifier.HomeProvince(authority)
	return !hasHome || homeProvince == p.Code || p.HasAuthorityGrant(authority)
}

// HasAuthorityGrant reports whether the code matches Authorities. The province is then the
// authority's home, unless the code names a different province.
func (p *Province) HasAuthorityGrant(authority string) bool {
	return matchesAny(p.Authorities, authority)
}

// matchesAny reports whether s matches a pattern. A pattern is an exact value, or a prefix followed
// by *.
func matchesAny(patterns []string, s string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		prefix, hasWildcard := strings.CutSuffix(pattern, "*")
		return s == pattern || (hasWildcard && strings.HasPrefix(s, prefix))
	})
}
