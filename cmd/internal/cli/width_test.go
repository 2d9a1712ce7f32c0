//go:build integration

package cli

import (
	"strings"
	"testing"
)

func TestDisplayWidth(t *testing.T) {
	for s, want := range map[string]int{
		"":        0,
		"abc":     3,
		"上海市":     6,
		"A上,":     4,
		"A上，":     5,
		"é":       1,
		"e\u0301": 1,
		"…":       1,
		"→":       1,
		"ｆ":       2,
		"\u3000":  2,
		"𠀀":       2,
	} {
		if got := DisplayWidth(s); got != want {
			t.Errorf("DisplayWidth(%q) = %d, want %d", s, got, want)
		}
	}

	if got := padRight("上海", 6); got != "上海  " {
		t.Errorf("padRight(上海, 6) = %q, want two spaces", got)
	}
}

func TestWrap(t *testing.T) {
	for _, test := range []struct {
		text  string
		width int
		want  string
	}{
		{"", 5, ""},
		{"short", 5, "short"},
		{"two words", 5, "two|words"},
		{"a bb ccc dddd", 6, "a bb|ccc|dddd"},
		{"toolongword", 4, "tool|ongw|ord"},
		{"国家政务服务", 5, "国家|政务|服务"},
		{"ab国家cd", 4, "ab国|家cd"},
		{"证照 abc", 7, "证照|abc"},
		{"国", 1, "国"}, // nothing better can be done
	} {
		got := strings.Join(wrapText(test.text, test.width), "|")
		if got != test.want {
			t.Errorf("wrapText(%q, %d) = %q, want %q", test.text, test.width, got, test.want)
		}
	}
}

func TestTruncate(t *testing.T) {
	for s, want := range map[string]string{
		"上海市":           "上海市",
		"内蒙古自治区":        "内蒙古自治区",
		"内蒙古自治区人":       "内蒙古自治…",
		"abcdefghijklm": "abcdefghijk…",
	} {
		if got := Truncate(s, 12); got != want {
			t.Errorf("Truncate(%q, 12) = %q, want %q", s, got, want)
		}
	}
}
