// Package standalone is the registry of a mirror: one process, without Raft and without a key. It verifies with the checks of a
// cluster's leader and stores with the state machine of a node. Every province is foreign to it.
//
// It promises three things (docs/decisions/0107):
//   - What a read transaction shows is on the disk. After a crash the registry never returns to an older head.
//   - A disk that fills up stops the writes, not the read transactions. They age like those of a mirror that is cut off.
//   - Nothing that a wrong clock leaves in the state changes a verdict once the clock is right.
//
// It fetches nothing; see package federation/files. Its tests share the test program of package consensus.
package standalone
