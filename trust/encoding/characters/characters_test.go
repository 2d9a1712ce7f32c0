package characters_test

import (
	"testing"
	"unicode/utf8"

	"github.com/hutong-project/hutong/trust/encoding/characters"
)

// Name characters are allowed even if unassigned. Invisible and formatting characters are rejected.
// The result must not depend on the toolchain's Unicode tables, or one node could accept a list
// that the others reject.
func TestPrintable(t *testing.T) {
	allowed := map[string]string{
		"Han":                             "上海市浦东新区",
		"Han of names, extension B":       "\U00020089\U000242ee",
		"Han that Unicode 17 added":       "\U000323b0\U00033479",
		"Han not yet assigned":            "\U0002ebf0\U0002fffd\U0003fffd",
		"variant of a Han":                "葛\U000e0100",
		"middle dot and space":            "阿依古丽·买买提 Ayguli",
		"ideographic space":               "上\u3000海",
		"Tibetan":                         "བོད་ལྗོངས།",
		"Uyghur":                          "شىنجاڭ",
		"Mongolian":                       "ᠮᠣᠩᠭᠣᠯ",
		"Yi":                              "ꆈꌠꉙ",
		"accents and marks":               "Zürich e\u0301 №",
		"not assigned in the first plane": "\u0378\U0001fbff",
	}
	for name, s := range allowed {
		if r, found := characters.FindUnprintable(s); found {
			t.Errorf("%s: FindUnprintable(%q) = %U, want none", name, s, r)
		}
	}

	forbidden := map[string]rune{
		"null":                    0,
		"line feed":               '\n',
		"delete":                  0x7f,
		"next line":               0x85,
		"no-break space":          0xa0,
		"soft hyphen":             0xad,
		"Hangul filler":           0x3164,
		"zero width space":        0x200b,
		"zero width joiner":       0x200d,
		"left-to-right mark":      0x200e,
		"right-to-left override":  0x202e,
		"line separator":          0x2028,
		"isolate":                 0x2066,
		"private use":             0xe000,
		"last private use":        0xf8ff,
		"byte order mark":         0xfeff,
		"replacement":             utf8.RuneError,
		"noncharacter":            0xffff,
		"noncharacter of plane 2": 0x2fffe,
		"noncharacter of plane 3": 0x3ffff,
		"plane 4":                 0x40000,
		"tag":                     0xe0041,
		"private plane":           0xf0000,
		"last":                    utf8.MaxRune,
	}
	for name, r := range forbidden {
		if characters.IsPrintable(r) {
			t.Errorf("%s: IsPrintable(%U) = true, want false", name, r)
		}
	}

	for _, r := range []rune{-1, utf8.MaxRune + 1, 0xd800} {
		if characters.IsPrintable(r) {
			t.Errorf("IsPrintable(%#x) = true, want false: it is not a character", r)
		}
	}

	if r, found := characters.FindUnprintable("a\xffb"); !found || r != utf8.RuneError {
		t.Errorf("FindUnprintable(bad UTF-8) = %U, %v, want U+FFFD", r, found)
	}
}

// TestPrintableCount is a known-answer test over all code points. Changing the set requires a new
// format version.
func TestPrintableCount(t *testing.T) {
	n := 0
	sum := uint64(0)
	for r := rune(0); r <= utf8.MaxRune; r++ {
		if characters.IsPrintable(r) {
			n++
			sum += uint64(r)
		}
	}

	const (
		wantN   = 253_721
		wantSum = 34_069_407_092
	)
	if n != wantN || sum != wantSum {
		t.Errorf("%d characters are printable, their sum is %d; want %d, %d: rule J4 of docs/spec.md fixes the set",
			n, sum, wantN, wantSum)
	}
}
