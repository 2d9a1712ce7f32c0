package names_test

import (
	"testing"

	"github.com/hutong-project/hutong/trust/ask"
	"github.com/hutong-project/hutong/trust/names"
)

func TestHeldBy(t *testing.T) {
	const one, two, old = "990000199001010017", "990000199001010025", "990000900101001"
	type fields [3]string // name, number, type
	holder := func(f fields) ask.Holder { return ask.Holder{Name: f[0], Number: f[1], NumberType: f[2]} }
	for what, c := range map[string]struct {
		stated, stored fields
		want           ask.Match
	}{
		"the holder":                   {fields{"甲", one}, fields{"甲", one}, ask.Same},
		"a namesake":                   {fields{"甲", two}, fields{"甲", one}, ask.Different},
		"no type is stored":            {fields{"甲", "E1", "414"}, fields{"甲", "E1"}, ask.Same},
		"no type is stated":            {fields{"甲", one}, fields{"甲", one, "118"}, ask.Same},
		"another type":                 {fields{"甲", "E1", "414"}, fields{"甲", "E1", "114"}, ask.Different},
		"an old identity number":       {fields{"", old}, fields{"甲", one}, ask.Same},
		"a shop's number of 15 digits": {fields{"", one}, fields{"甲", old, "099"}, ask.Different},
		"no number is stored":          {fields{"甲", one}, fields{"甲"}, ask.CannotTell},
		"nothing is stored":            {fields{"甲"}, fields{}, ask.CannotTell},
		"a masked name":                {fields{"甲*"}, fields{"甲*"}, ask.CannotTell},
		"an invisible name":            {fields{"\u200b"}, fields{"甲"}, ask.CannotTell},
		"a co-owner":                   {fields{"乙", two, "111"}, fields{"甲, 乙", one + "，" + two, "111"}, ask.Same},
		"halves of two owners":         {fields{"甲", two}, fields{"甲、乙", one + "、" + two}, ask.Different},
		"co-owners without numbers":    {fields{"乙"}, fields{"甲*,乙"}, ask.Same},
		"none of them":                 {fields{"丙"}, fields{"甲,乙"}, ask.Different},
		"co-owners with one number":    {fields{"乙", one}, fields{"甲,乙", one}, ask.CannotTell},
		"more names than numbers":      {fields{"甲", one}, fields{"甲,乙,丙", one + "," + two}, ask.CannotTell},
		"a company with a comma":       {fields{"A Co., Ltd", "9"}, fields{"A Co., Ltd", "9"}, ask.Same},
		"a part of its name":           {fields{"Ltd"}, fields{"A Co., Ltd", "9"}, ask.CannotTell},
	} {
		if got := names.HeldBy(holder(c.stated), names.Holders(holder(c.stored))); got != c.want {
			t.Errorf("%s: HeldBy(%q, %q) = %s, want %s", what, c.stated, c.stored, got, c.want)
		}
	}
}
