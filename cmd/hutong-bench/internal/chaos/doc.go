// Package chaos tries a province's cluster on real processes: clients write and read over HTTP while nodes are killed,
// stopped and frozen, cut off from each other, out of room on their disks, wrong about the time, lied to by one of them,
// or restored elsewhere from a backup, and what the clients saw must be what one log, which loses nothing, could have
// shown them.
//
// Run brings up one province of three nodes on real folders, drives it, heals it, stops it, reads its log from the disks,
// and returns a Report. Every operation is recorded with the times of its call and its return; what the client cannot
// know stays unknown. The writes are checked against a model by a linearizability checker (porcupine); reads are checked
// one by one against the log. A run that proves nothing, because there was too little load or a fault that did not
// really happen, is void, which is an error.
//
// Cutting networks and filling disks takes root on Linux. What the package does not do: lose what the operating system
// has taken (that needs a power cut; the tests of consensus/store do it with file systems in memory), or let a leader
// lie to Raft.
package chaos
