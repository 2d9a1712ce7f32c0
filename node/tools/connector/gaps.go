package connector

import (
	"cmp"
	"slices"
)

// Gaps says how many licences in force would be turned away, as far as the table and the log show. The seals of
// most files are not checked. An authority that cannot read its log or its rows is left out.
type Gaps struct {
	InForce    int `json:"inForce"` // the rows that say valid, and have not expired
	TurnedAway int `json:"turnedAway"`

	// TurnedAway is the sum of these.
	Problems  map[string]int  `json:"problems,omitempty"` // by the name of a problem in the report
	Ungranted []UngrantedType `json:"ungranted,omitzero"` // the most licences first
	Strays    int             `json:"strays,omitzero"`    // the rows of no connected authority
}

// An UngrantedType is a type of licence that an authority has in its table, but may not issue.
type UngrantedType struct {
	Authority string `json:"authority,omitzero"` // empty unless the source is a store
	Type      string `json:"type"`
	Count     int    `json:"count"`
}

// sumGaps adds up what the authorities have published.
func (c *Connector) sumGaps() Gaps {
	total := Gaps{Problems: map[string]int{}}
	for _, a := range c.table.members().authorities {
		gaps := a.Status().Gaps
		total.InForce += gaps.InForce
		for name, count := range gaps.Problems {
			total.Problems[name] += count
			total.TurnedAway += count
		}

		for code, count := range gaps.Ungranted {
			total.Ungranted = append(total.Ungranted, UngrantedType{Authority: a.Code(), Type: code, Count: count})
			total.TurnedAway += count
		}
	}

	_, total.Strays = c.shared.CountStrays()
	total.InForce += total.Strays
	total.TurnedAway += total.Strays
	slices.SortFunc(total.Ungranted, func(a, b UngrantedType) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.Authority, b.Authority), cmp.Compare(a.Type, b.Type))
	})

	return total
}
