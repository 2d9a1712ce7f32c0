package config

import (
	"fmt"
	"maps"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/query"
)

// Services configures the answers to queries about the province's credentials; see
// docs/integrate/services.md. It must be the same on all nodes.
type Services struct {
	Rights []Right `yaml:"rights,omitempty"`
	// OpenTypes are the credential types whose status and comparison by identifier need no right.
	// All others are closed. So is a sensitive type, unless the trust list opens it too.
	OpenTypes []string `yaml:"openTypes,omitempty"`
	// IdentityType is the type code (GB/T 36902) of the credential that identity checks use.
	// Without it they are not provided.
	IdentityType string `yaml:"identityType,omitempty"`
	// failed comparisons per hour and requesting province; default 10
	MissesPerPerson int `yaml:"missesPerPerson,omitempty"`
	// per hour; default 300
	MissesPerRequester int `yaml:"missesPerRequester,omitempty"`

	// Offices maps the 统一社会信用代码 of own requesters to the names that their copies show. The
	// default is the name in the trust list.
	Offices map[string]string `yaml:"offices,omitempty"`

	// for patterns that differ from the default: the status and a masked name
	Codes []CodeRelease `yaml:"codes,omitempty"`
}

// A CodeRelease says what a requester learns by presenting a code of one of the province's
// patterns; see docs/integrate/services.md.
type CodeRelease struct {
	// its id in the trust list
	Pattern string `yaml:"pattern"`
	// closed types that the code opens to every requester
	Types []string `yaml:"types,omitempty"`
	// withhold the masked name
	MatchOnly bool `yaml:"matchOnly,omitempty"`
	// long names of GB/T 36903, released in full
	Fields []string `yaml:"fields,omitempty"`
	// info, copy: a live code also yields a one-time code for one of them
	HolderCode []string `yaml:"holderCode,omitempty"`
}

func (s *Services) checkCodes(p *problems) {
	for i, c := range s.Codes {
		key := fmt.Sprintf("services.codes[%d]", i)
		if c.Pattern == "" ||
			slices.ContainsFunc(s.Codes[:i], func(other CodeRelease) bool { return other.Pattern == c.Pattern }) {
			p.add(key+".pattern", "%.40q, want the id of a pattern that no other entry has", c.Pattern)
		}

		for _, t := range c.Types {
			if len(t) != 21 {
				p.add(key+".types", "%.40q, want a type code of 21 characters", t)
			}
		}

		if slices.ContainsFunc(c.HolderCode, func(op string) bool { return op != "info" && op != "copy" }) {
			p.add(key+".holderCode", "%.20q, want info, copy or both", c.HolderCode)
		}

		if c.MatchOnly && len(c.Fields)+len(c.HolderCode) > 0 {
			p.add(key+".matchOnly", "excludes fields and holderCode")
		}
	}
}

// A Right allows an authority some operations without the holder's code.
type Right struct {
	// that vouches for the authority; "*" for all, if Authority is "*"
	Province string `yaml:"province"`
	// 统一社会信用代码, or "*" for all requesters of the province
	Authority string `yaml:"authority"`
	// status, compare, identity, search, info, copy
	Operations []string `yaml:"operations"`
	// default: all but the sensitive types that the trust list does not open
	Types []string `yaml:"types,omitempty"`
	// the legal ground, for auditors
	Law string `yaml:"law"`
}

func (s *Services) check(p *problems) {
	s.checkCodes(p)
	for _, code := range slices.Sorted(maps.Keys(s.Offices)) {
		if _, err := identifier.ParseUSCC(code); err != nil || !query.IsValidAuthorityName(s.Offices[code]) {
			p.add("services.offices", "%.40q, want a 统一社会信用代码 with a name of 1 to %d characters",
				code, query.MaxAuthorityNameChars)
		}
	}

	within(p, "services.missesPerPerson", s.MissesPerPerson, 0, 1_000_000, "1 to 1000000")
	within(p, "services.missesPerRequester", s.MissesPerRequester, 0, 1_000_000, "1 to 1000000")
	if n := len(s.IdentityType); n != 0 && n != 21 {
		p.add("services.identityType", "%.40q, want a type code of 21 characters", s.IdentityType)
	}

	for i, t := range s.OpenTypes {
		if len(t) != 21 {
			p.add(fmt.Sprintf("services.openTypes[%d]", i), "%.40q, want a type code of 21 characters", t)
		}
	}

	for i, r := range s.Rights {
		key := fmt.Sprintf("services.rights[%d]", i)
		if _, err := trust.ParseProvince(r.Province); err != nil && (r.Province != "*" || r.Authority != "*") {
			p.add(key+".province", "%.20q, want a code in quotes, such as \"310000\"", r.Province)
		}

		if _, err := identifier.ParseUSCC(r.Authority); err != nil && r.Authority != "*" {
			p.add(key+".authority", "%.40q, want a 统一社会信用代码 or \"*\"", r.Authority)
		}

		unknown := func(op string) bool {
			return !slices.Contains([]string{"status", "compare", "identity", "search", "info", "copy"}, op)
		}
		if len(r.Operations) == 0 || slices.ContainsFunc(r.Operations, unknown) {
			p.add(key+".operations", "%.20q, want some of status, compare, identity, search, info and copy",
				r.Operations)
		}

		if r.Law == "" {
			p.add(key+".law", "missing: name the law that allows this without the holder's consent")
		}
	}
}
