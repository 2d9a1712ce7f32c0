//go:build release

package chaos

import "testing"

// Clients write and read statuses on a cluster of real processes while random faults hit its nodes,
// network and disks. The recorded operations must be linearizable and agree with the final log: no
// acknowledged write is lost, moved or applied twice. Without -chaos.long, four runs must inject at
// least 200 faults if the machine supports every kind. See docs/evidence/tests.md.
func TestHistories(t *testing.T) {
	const runCount = 4
	const want = 200
	if total, allKinds := assertConsistentUnderFaults(t, runCount); *long == 0 && allKinds && total < want {
		t.Errorf("%d faults, want at least %d", total, want)
	}
}
