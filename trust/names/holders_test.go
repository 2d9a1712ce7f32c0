package names_test

import (
	"testing"

	"github.com/hutong-project/hutong/trust/names"
	"github.com/hutong-project/hutong/trust/query"
)

// MatchHolder compares the holder stated in a query with the stored record, which may list several
// co-owners. Types are codes for kinds of documents; 111 is the identity card.
func TestMatchHolder(t *testing.T) {
	const (
		one = "990000199001010017"
		two = "990000199001010025"
		old = "990000900101001" // the 15-digit form of one
	)
	type fields [3]string // name, number, type
	holder := func(f fields) query.Holder { return query.Holder{Name: f[0], Number: f[1], NumberType: f[2]} }
	for what, c := range map[string]struct {
		stated, stored fields
		want           query.Match
	}{
		"the holder":                   {fields{"甲", one}, fields{"甲", one}, query.Same},
		"a namesake":                   {fields{"甲", two}, fields{"甲", one}, query.Different},
		"no type is stored":            {fields{"甲", "E1", "414"}, fields{"甲", "E1"}, query.Same},
		"no type is stated":            {fields{"甲", one}, fields{"甲", one, "118"}, query.Same},
		"another type":                 {fields{"甲", "E1", "414"}, fields{"甲", "E1", "114"}, query.Different},
		"an old identity number":       {fields{"", old}, fields{"甲", one}, query.Same},
		"a shop's number of 15 digits": {fields{"", one}, fields{"甲", old, "099"}, query.Different},
		"no number is stored":          {fields{"甲", one}, fields{"甲"}, query.CannotTell},
		"nothing is stored":            {fields{"甲"}, fields{}, query.CannotTell},
		"a masked name":                {fields{"甲*"}, fields{"甲*"}, query.CannotTell},
		"an invisible name":            {fields{"\u200b"}, fields{"甲"}, query.CannotTell},
		"a co-owner": {
			fields{"乙", two, "111"},
			fields{"甲, 乙", one + "，" + two, "111"},
			query.Same,
		},
		"a co-owner after a caret":  {fields{"乙", two}, fields{"甲^乙", one + "^" + two, "111^111"}, query.Same},
		"halves around a caret":     {fields{"甲", two}, fields{"甲^乙", one + "^" + two}, query.Different},
		"halves of two owners":      {fields{"甲", two}, fields{"甲、乙", one + "、" + two}, query.Different},
		"co-owners without numbers": {fields{"乙"}, fields{"甲*,乙"}, query.Same},
		"none of them":              {fields{"丙"}, fields{"甲,乙"}, query.Different},
		"co-owners with one number": {fields{"乙", one}, fields{"甲,乙", one}, query.CannotTell},
		"more names than numbers":   {fields{"甲", one}, fields{"甲,乙,丙", one + "," + two}, query.CannotTell},
		"a company with a comma":    {fields{"A Co., Ltd", "9"}, fields{"A Co., Ltd", "9"}, query.Same},
		"a part of its name":        {fields{"Ltd"}, fields{"A Co., Ltd", "9"}, query.CannotTell},
	} {
		if got := names.MatchHolder(holder(c.stated), names.SplitHolders(holder(c.stored))); got != c.want {
			t.Errorf("%s: MatchHolder(%q, %q) = %s, want %s", what, c.stated, c.stored, got, c.want)
		}
	}
}
