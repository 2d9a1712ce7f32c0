//go:build e2e

package chaos

import "testing"

// TestOneHistory is one short run under faults. See docs/evidence/faults.md.
func TestOneHistory(t *testing.T) { runAndCheckHistories(t, 1) }
