package registry_test

import (
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust/registry"
)

// Appending to the newest slice does not change earlier views that share its array.
func TestUncountedGrowsBehindViews(t *testing.T) {
	newest := make(registry.IgnoredLeaves, 0, 8)
	var views []registry.IgnoredLeaves
	for position := range uint64(20) {
		views = append(views, newest)
		newest = append(newest, registry.IgnoredLeaf{Position: 3 * position, Reason: "no-key"})
	}

	for i, view := range views {
		if len(view) != i || !slices.Equal(view, newest[:i]) {
			t.Errorf("view %d = %v, want the first %d", i, view, i)
		}

		last := uint64(3 * i)
		if view.Contains(last) || view.Contains(last+1) {
			t.Errorf("view %d contains position %d or %d, which are after its end", i, last, last+1)
		}

		if i > 0 && !view.Contains(last-3) {
			t.Errorf("view %d is missing position %d", i, last-3)
		}
	}
}
