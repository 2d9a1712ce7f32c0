// Package raftlog stores a node's Raft log, term and vote in raft-boltdb, and adds checksums.
//
// Raft is safe only if a node remembers its vote and the entries that it acknowledged. bbolt
// checksums only its two header pages, so a flipped bit elsewhere could change or hide entries, or
// crash the process. Therefore:
//   - each entry has a CRC-32C of its index, term, type and data, which is verified when it is read
//     from the file;
//   - an end record, written in the same transaction, has the last entry's index and checksum, so a
//     lost tail is detected;
//   - term and vote are one record with a checksum;
//   - Open validates the pages before bbolt maps them (structure.go);
//   - Open requires both headers, because bbolt would otherwise silently undo the last transaction.
//
// One kind of corruption goes unnoticed: a page number may change to that of a free page which
// holds an earlier version of the last entries. The log then loses its last writes, as on a disk
// that ignores fsync. Only bbolt's list of free pages would reveal this, and writing that list
// slows every append.
//
// Other corruption, missing checksums and panics or faults inside bbolt are reported as a
// disk.CorruptionError. The package repairs nothing: a node with a corrupt log may have lost votes
// or acknowledged entries, and must be replaced. EncryptedLog wraps a Log to encrypt the entries'
// data, and Compact shrinks the file of a stopped node.
package raftlog
