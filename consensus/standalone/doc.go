// Package standalone is the registry of a mirror: a single process that judges credentials like a
// node, but belongs to no cluster and signs no heads. It verifies data with the checks of a
// cluster's leader and stores it with the state machine of a node, so that the same data gives the
// same verdicts. There is no Raft, and every province is foreign to it.
//
// A mirror has no other member to repair it, so the package guarantees:
//   - What a read transaction shows is on the disk. After a crash the registry never returns to an
//     older head, which could lack a revocation.
//   - A full disk stops writes but not reads. The data then ages like that of a mirror without a
//     connection.
//   - Nothing that a wrong clock leaves in the state changes a verdict once the clock is right.
//
// It fetches nothing; see package federation/files. Its tests share the test binary of package
// consensus.
package standalone
