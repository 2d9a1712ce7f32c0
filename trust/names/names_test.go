package names_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/names"
	"github.com/hutong-project/hutong/trust/query"
)

// Different encodings of a name are the same. If a name is masked, or a placeholder may stand for a
// rare character, Compare cannot tell. A placeholder in the stated name never matches a common
// character.
func TestCompare(t *testing.T) {
	for want, pairs := range map[query.Match][][2]string{ // stated, stored
		query.Same: {
			{"刘\u4dae", "刘\ue863"},
			{"刘\ue863", "刘\u4dae"},
			{"王\u9fb4", "王\ue81e"},
			{"\U000241fe", "\ue855"},
			{"张\u90ce", "张\uf92c"},
			{"\u2f26文", "子文"},
			{"王\ue000", "王\ue000"},
			{"王龙\U000e0100", "王龙"},
			{"王龙\ufe00", "王\u3000龙"},
			{"\u202d王\u200b龙\u202c", "王龙"},
			{"ＳＭＩＴＨ　ｊｏｈｎ", "Smith John"},
			{"示例（上海）公司", "示例(上海)公司"},
			{"Jose\u0301", "JOSÉ"},
			{"Vi\u00ea\u0323t", "VI\u1ec6T"},
			{"Иван", "ИВАН"},
		},
		query.CannotTell: {
			{"刘?", "刘\u4dae"},
			{"刘？", "刘玥"},
			{"刘\ufffd", "刘\ue863"},
			{"刘\u4dae", "刘?"},
			{"刘?", "刘?"},
			{"刘伟", "刘□"},
			{"刘伟", "??"},
			{"王?明", "王𠅤明"},
			{"王??明", "王𠅤明"},
			{"王𠅤明", "王??明"},
			{"王𠅤明", "王????明"},
			{"王??明", "王?明"},
			{"王???", "王𠅤玥"},
			{"王\ue000", "王𠅤"},
			{"王𠅤", "王\ue000"},
			{"王\ue000", "王\ue001"},
			{"买买提?艾力", "买买提·艾力"},
			{"JOS?", "José"},
			{"王伟", "王*"},
			{"李伟", "王＊"},
			{"王*", "王*"},
			{"王伟", ""},
			{"\u200b", "王伟"},
			{"??", "王伟"},
			{"?????", "王伟"},
			{".", "."},
			{"···", "●●●"},
			{"王伟", "●●"},
			{"???·??", "王伟"},
		},
		query.Different: {
			{"张伟", "張偉"},
			{"刘\u4dae", "刘龑"},
			{"吉", "𠮷"},
			{"王明", "王𠅤明"},
			{"JOSE", "JOSÉ"},
			{"买买提艾力", "买买提·艾力"},
			{"A", "\u0391"},
			{"李?", "刘\u4dae"},
			{"李\u4dae", "刘?"},
			{"刘?明", "刘\u4dae"},
			{"刘??", "刘\u4dae"},
			{"王?明", "王明"},
			{"王明", "王?明"},
			{"王?", "王伟"},
			{"王\ue000", "王伟"},
			{"王??", "王𠅤明"},
			{"SM?TH", "SMITH"},
			{"王*", "王伟"}, // no wildcards
		},
	} {
		for _, p := range pairs {
			if got := names.Compare(p[0], p[1]); got != want {
				t.Errorf("Compare(%+q, %+q) = %s, want %s", p[0], p[1], got, want)
			}
		}
	}

	for _, dot := range ".．\u0387\u2022\u2027\u2219\u22c5\u30fb\uff65" {
		if got := names.Compare("买买提"+string(dot)+"艾力", "买买提·艾力"); got != query.Same {
			t.Errorf("Compare with %U = %s, want same", dot, got)
		}
	}
}

func TestCleanRemovesInvisibleCharactersAndOuterSpaces(t *testing.T) {
	if got, want := names.Clean("\u202d Ann\u200b \ue863\U000e0100\u3000\u202c"), "Ann \ue863\U000e0100"; got != want {
		t.Errorf("Clean = %+q, want %+q", got, want)
	}

	if names.Clean(" \u200b") == "" {
		t.Error("Clean turns an invisible name into none")
	}
}

// The two numbers are the example of GB 11643-1999, annex A, and its old form.
const (
	id18Digits = "11010519491231002X"
	id15Digits = "110105491231002"
)

// Each pair is a stated and a stored number. id18Digits and id15Digits are the new and the old form
// of one identity number.
func TestCompareNumbers(t *testing.T) {
	for want, pairs := range map[query.Match][][2]string{
		query.Same: {
			{id18Digits, id15Digits},
			{id15Digits, id18Digits},
			{"１１０１０５ 19491231 002ｘ", id18Digits},
			{"e1234567", "E1234567"},
		},
		query.Different: {
			{"110105194912310021", id15Digits},
			{"110105204912310026", id15Digits},
			{"11010519491231002?", id18Digits},
			{"110105********002X", id18Digits},
		},
		query.CannotTell: {
			{id18Digits, "110105********002X"},
			{id18Digits, ""},
			{id18Digits, "11010519491231002?"},
			{"?", "?"},
		},
	} {
		for _, p := range pairs {
			if got := names.CompareNumbers(p[0], p[1]); got != want {
				t.Errorf("CompareNumbers(%q, %q) = %s, want %s", p[0], p[1], got, want)
			}
		}
	}
}

// id18Digits and id15Digits are the two forms of one identity number. Results are written as
// number/type, where type 111 is the identity card.
func TestHolderSpellings(t *testing.T) {
	for h, want := range map[query.Holder][]string{
		{Number: id18Digits}:                    {id18Digits, id15Digits + "/111"},
		{Number: id15Digits}:                    {id18Digits + "/111", id15Digits},
		{Number: id15Digits, NumberType: "099"}: {id15Digits + "/099"},
		{Number: strings.ToLower(id18Digits)}:   {id18Digits, id15Digits + "/111", strings.ToLower(id18Digits)},
		{Number: "Ｅ123"}:                        {"E123", "Ｅ123"},
		{Number: "110105********002X"}:          nil,
	} {
		var got []string
		for _, form := range names.HolderSpellings(h) {
			got = append(got, strings.TrimSuffix(form.Number+"/"+form.NumberType, "/"))
		}

		if !slices.Equal(got, want) {
			t.Errorf("HolderSpellings(%v) = %q, want %q", h, got, want)
		}
	}
}

// An identity number (type 111) is invalid if its check character, date of birth or length is
// wrong. The numbers of other documents are accepted, even under that type.
func TestHasInvalidNumber(t *testing.T) {
	for want, holders := range map[bool][]query.Holder{
		true: {
			{Number: "110105194912310021"},
			{Number: "330000180002300013"},
			{Number: id18Digits[1:], NumberType: "111"},
			{Number: "110105491331002", NumberType: "111"},
		},
		false: {
			{},
			{Number: id18Digits},
			{Number: id15Digits, NumberType: "111"},
			{Number: "110105194912310021", NumberType: "999"},
			{Number: "110108019999999"},
			{Number: "830000199201300022", NumberType: "111"},
			{Number: "911124198108030024", NumberType: "111"},
			{Number: "USA110081080310", NumberType: "111"},
			{Number: "E12345678", NumberType: "111"},
			{Number: "01234567", NumberType: "111"},
			{Number: "113700000045046442"},
			{Number: "11430000006122244L"},
		},
	} {
		for _, h := range holders {
			if got := names.HasInvalidNumber(h); got != want {
				t.Errorf("HasInvalidNumber(%v) = %v, want %v", h, got, want)
			}
		}
	}
}

func FuzzCompare(f *testing.F) {
	f.Add("王??明", "王𠅤明")
	f.Add("Vi\u00ea\u0323t\xff", "\ue863．")
	f.Fuzz(func(t *testing.T, a, b string) {
		key := names.Key(a)
		if again := names.Key(key); again != key {
			t.Errorf("Key(Key(%+q)) = %+q, want %+q", a, again, key)
		}

		equal := key == names.Key(b)
		isUnambiguous := key != "" && !names.IsAmbiguous(a) && !names.IsMasked(a)
		if got := names.Compare(a, b); (got == query.Same && !equal) || (got != query.Same && equal && isUnambiguous) {
			t.Errorf("Compare(%+q, %+q) = %s", a, b, got)
		}
	})
}
