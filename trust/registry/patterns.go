package registry

import (
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/registry/pattern"
)

// CodePatterns returns what the lists in force say about the members' own codes. v may be nil. A
// member serves its codes only while it is admitted, has not contradicted itself, and has a usable
// trust list of its current epoch.
func (v *View) CodePatterns() pattern.Set {
	if v == nil || v.National == nil {
		return pattern.Set{}
	}

	set := pattern.Set{OutsideCodes: v.National.OutsideCodes}
	for i := range v.National.Provinces {
		entry := &v.National.Provinces[i]
		if len(entry.CodeStarts) == 0 {
			continue
		}

		member := pattern.Member{Province: entry.Code, Grants: entry.CodeStarts}
		if p := v.Provinces[entry.Code]; p.HasUsableList() && p.List.Epoch == entry.Epoch && p.Equivocation == nil {
			member.Patterns = p.List.WithoutAnchors().Codes
			member.IsServing = entry.Status == national.Admitted && v.SplitReason == ""
		}

		set.Members = append(set.Members, member)
	}

	return set
}
