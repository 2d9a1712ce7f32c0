// Package chaos tests a province's cluster of real processes under faults. Clients write and read over HTTP while nodes are killed,
// stopped, frozen, partitioned, given full or slow disks or wrong clocks, attacked by another member, or restored from a backup. A single log
// that loses nothing must be able to explain everything that the clients observed.
//
// Run starts three nodes, applies load and faults, waits for recovery, stops the nodes and reads the log from their disks. Every
// operation is recorded with its call and return time, and its outcome may be unknown. A linearizability checker (porcupine) checks the
// writes against a model. Each read is checked against the final log. A run with too little load or too few effective faults is void,
// which is an error.
//
// Network and disk faults require root on Linux. The package does not simulate power loss; the tests of consensus/storage/store do that with
// in-memory file systems. It also does not falsify Raft messages.
package chaos
