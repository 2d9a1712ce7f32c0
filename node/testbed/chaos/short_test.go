//go:build e2e

package chaos

import "testing"

// Clients write and read statuses on a cluster of real processes while random faults hit its nodes,
// network and disks. The recorded operations must be linearizable and agree with the final log: no
// acknowledged write is lost, moved or applied twice. See docs/evidence/tests.md.
func TestOneHistory(t *testing.T) {
	const runCount = 1
	assertConsistentUnderFaults(t, runCount)
}
