package list

import (
	"strings"
	"testing"
)

func TestCounterFieldsAreChecked(t *testing.T) {
	fieldsOf := func(credentialType string, fields ...string) CounterFields {
		return CounterFields{credentialType, fields}
	}

	good := []CounterFields{fieldsOf("a", "准驾车型", "address.city"), fieldsOf("b", "准驾车型")}
	if err := checkCounterFields(good); err != nil {
		t.Errorf("good fields: %v", err)
	}

	for name, bad := range map[string][]CounterFields{
		"no type":        {fieldsOf("", "x")},
		"no field":       {fieldsOf("a")},
		"an empty name":  {fieldsOf("a", "")},
		"a long name":    {fieldsOf("a", strings.Repeat("x", maxFieldNameBytes+1))},
		"a line break":   {fieldsOf("a", "x\ny")},
		"a name twice":   {fieldsOf("a", "zjcx", "ZJCX")},
		"the identifier": {fieldsOf("a", "zzbs")},
		"too many":       {fieldsOf("a", strings.Split("1234567", "")...)},
		"a type twice":   {fieldsOf("a", "x"), fieldsOf("a", "y")},
		"out of order":   {fieldsOf("b", "x"), fieldsOf("a", "y")},
	} {
		if checkCounterFields(bad) == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}
