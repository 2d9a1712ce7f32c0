package api

import (
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// IsAdmitted reports whether the national list admits the province: it is neither suspended nor
// withdrawn.
func (p *ProvinceState) IsAdmitted() bool { return p.Status == string(national.Admitted) }

// SuspensionText says since when and why a province is suspended or withdrawn. Call it only if the
// province is not admitted.
func (p *ProvinceState) SuspensionText() phrase.Text {
	text := phrase.New("%s has been suspended since %s", p.Province, p.StatusSince)
	switch {
	case p.Status == string(national.Withdrawn):
		text = phrase.New("%s has been withdrawn since %s", p.Province, p.StatusSince)
	case p.Compromised:
		text = phrase.New("%s has been suspended since %s because its keys were stolen", p.Province, p.StatusSince)
	}

	if p.StatusReason == "" {
		return text
	}

	return phrase.New("%s; the coordinator's reason: %s", text, p.StatusReason)
}

// SuspendedProvince returns the node's own province if it is suspended or withdrawn, and otherwise
// nil. The node then receives national lists, but no data of other provinces.
func (s *NodeState) SuspendedProvince() *ProvinceState {
	for i := range s.Provinces {
		if p := &s.Provinces[i]; p.Province == s.Province && !p.IsAdmitted() {
			return p
		}
	}

	return nil
}
