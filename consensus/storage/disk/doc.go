// Package disk detects that the disk of a node's data directory hangs or is full, and reserves
// emergency space on it.
//
// Raft heartbeats do not touch the disk, so a leader with a hung disk would stay leader and commit
// nothing. A Canary therefore writes and syncs a small file periodically, and reports when that is
// slow or fails. A node on a full disk cannot even start in order to shrink its data. The reserve
// is a file that an operator can remove to make that room. CorruptionError is the error with which
// all storage packages report a corrupt file.
//
// The package only detects failures. Package consensus transfers leadership and stops the process.
package disk
