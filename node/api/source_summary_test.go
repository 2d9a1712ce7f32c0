package api

import (
	"fmt"
	"strings"
	"testing"
)

const typeDefiner = "11100000000013127D"

func TestSummaryHasNoFreeText(t *testing.T) {
	const citizenNumber = "11010519491231002X"
	for name, summary := range map[string]SourceSummary{
		"a name as a type":           {Source: "main", Types: map[string]int{"张三": 1}},
		"a citizen number as a type": {Source: "main", Types: map[string]int{citizenNumber + "001": 1}},
		"a type without its number":  {Source: "main", Types: map[string]int{typeDefiner + "ABC": 1}},
		"an unknown problem":         {Source: "main", Problems: map[string]int{"张三": 1}},
		"a name as the source":       {Source: "张三"},
		"a negative count":           {Source: "main", Problems: map[string]int{"twice": -1}},
		"a huge count":               {Source: "main", Held: maxSummaryCount + 1},
	} {
		err := summary.Check()
		if err == nil {
			t.Errorf("Check(%s) = nil, want a refusal", name)
		} else if strings.Contains(err.Error(), "张三") || strings.Contains(err.Error(), citizenNumber) {
			t.Errorf("Check(%s) = %q, want no quotation", name, err)
		}
	}
}

func TestLimitTypesKeepsTheMostFrequent(t *testing.T) {
	summary := SourceSummary{Source: "main", Types: map[string]int{"": 1000}}
	for i := 1; i <= MaxSummaryTypes+2; i++ {
		summary.Types[fmt.Sprintf("%s%03d", typeDefiner, i)] = i
	}

	if summary.Check() == nil {
		t.Error("Check() = nil before LimitTypes, want a refusal")
	}

	summary.LimitTypes()
	if got, want := summary.OtherTypes, 1000+1+2; got != want {
		t.Errorf("OtherTypes = %d, want %d", got, want)
	}

	if err := summary.Check(); err != nil {
		t.Errorf("Check() = %v, want nil", err)
	}
}
