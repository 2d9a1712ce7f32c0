//go:build release

package chaos

import "testing"

// TestHistories runs real processes under faults: without -chaos.long, four runs with fixed seeds
// and at least 200 faults. See docs/evidence/faults.md.
func TestHistories(t *testing.T) {
	const runCount = 4
	const want = 200
	if total, allKinds := runAndCheckHistories(t, runCount); *long == 0 && allKinds && total < want {
		t.Errorf("%d faults, want at least %d", total, want)
	}
}
