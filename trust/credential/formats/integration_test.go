//go:build integration

package formats

import (
	"fmt"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/budget"
)

// Input full of credential candidates stays within the budget.
func TestCostlyWrappings(t *testing.T) {
	var many strings.Builder
	for i := range 300_000 {
		fmt.Fprintf(&many, `,"HT1:%06d"`, i)
	}

	for name, text := range map[string]string{
		"strings":           `["` + strings.Repeat(`a","`, 2_000_000) + `"]`,
		"codes":             `[""` + many.String() + `]`,
		"nothing but depth": strings.Repeat("[", 4_000_000),
	} {
		b := budget.New(budget.Second, nil)
		if c, err := readAsItsWrapperType(text, b); c != nil || err == nil {
			t.Errorf("%s: Read = %v, %v, want an error", name, c, err)
		}
	}
}
