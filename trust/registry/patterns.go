package registry

import (
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/registry/pattern"
)

// Patterns returns what the lists in force say about the members' own codes. v may be nil. A member
// serves its codes only while it is admitted, has not contradicted itself, and has a trust list of
// its present epoch that counts.
func (v *View) Patterns() pattern.Set {
	if v == nil || v.National == nil {
		return pattern.Set{}
	}

	set := pattern.Set{Outside: v.National.OutsideCodes}
	for i := range v.National.Provinces {
		entry := &v.National.Provinces[i]
		if len(entry.CodeStarts) == 0 {
			continue
		}

		m := pattern.Member{Province: entry.Code, Grants: entry.CodeStarts}
		if p := v.Provinces[entry.Code]; p.Counts() && p.List.Epoch == entry.Epoch && p.Equivocation == nil {
			m.Patterns = p.List.WithoutAnchors().Codes
			m.Serves = entry.Status == national.Admitted && v.Split == ""
		}

		set.Members = append(set.Members, m)
	}

	return set
}
