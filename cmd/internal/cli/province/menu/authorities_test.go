package menu

import (
	"slices"
	"testing"
)

func TestSplitSelection(t *testing.T) {
	for answer, want := range map[string][]string{
		"1 2，3、proposed":           {"1", "2", "3", "proposed"},
		"1=CODE 2":                 {"1=CODE", "2"},
		"1=CODE=Authority 2":       {"1=CODE=Authority 2"},
		"1＝CODE＝Authority 2, 3":    {"1=CODE=Authority 2", "3"},
		"1=CODE=Bureau A 2=CODE 3": {"1=CODE=Bureau A", "2=CODE", "3"},
	} {
		if got := splitSelection(answer); !slices.Equal(got, want) {
			t.Errorf("splitSelection(%q) = %q, want %q", answer, got, want)
		}
	}
}
