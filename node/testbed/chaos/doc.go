// Package chaos checks that a province's cluster loses no acknowledged write and serves no
// impossible read under faults, in the manner of Jepsen. Clients write and read over HTTP while
// three real node processes are killed, frozen, partitioned, given full or slow disks or wrong
// clocks, attacked by another member, or restored from a backup.
//
// Run records every operation with its call and return time; its outcome may be unknown. It then
// waits for recovery, stops the nodes and reads the log from their disks. A linearizability checker
// (porcupine) checks the writes, and each read is compared with the final log. A run with too
// little load or too few effective faults would prove nothing, so it is an error.
//
// Network and disk faults need root on Linux. The package does not falsify Raft messages, and does not
// simulate power loss: the tests of consensus/storage/store do that with file systems in memory.
package chaos
