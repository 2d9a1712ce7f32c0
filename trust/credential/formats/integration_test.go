//go:build integration

package formats

import (
	"fmt"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/budget"
)

// Huge JSON inputs without a valid credential give an error under a budget of one second.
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
