package list

import (
	"strings"
	"testing"
)

func TestCounterFieldsAreChecked(t *testing.T) {
	of := func(credentialType string, fields ...string) CounterFields {
		return CounterFields{credentialType, fields}
	}

	if err := checkCounterFields([]CounterFields{of("a", "准驾车型", "address.city"), of("b", "准驾车型")}); err != nil {
		t.Errorf("good fields: %v", err)
	}

	for name, bad := range map[string][]CounterFields{
		"no type":        {of("", "x")},
		"no field":       {of("a")},
		"an empty name":  {of("a", "")},
		"a long name":    {of("a", strings.Repeat("x", maxFieldNameBytes+1))},
		"a line break":   {of("a", "x\ny")},
		"a name twice":   {of("a", "zjcx", "ZJCX")},
		"the identifier": {of("a", "zzbs")},
		"too many":       {of("a", strings.Split("1234567", "")...)},
		"a type twice":   {of("a", "x"), of("a", "y")},
		"out of order":   {of("b", "x"), of("a", "y")},
	} {
		if checkCounterFields(bad) == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}
