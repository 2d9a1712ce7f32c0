// Package store keeps a node's registry state in a Pebble database. A node that has fallen far
// behind receives a whole database as a Raft snapshot, and must go on serving reads meanwhile. So
// each database has its own directory, the file CURRENT names the live one, and a snapshot is
// unpacked beside it and then swapped in.
//
// It guarantees that:
//   - the applied index and term are committed in the same batch as their data, so they cannot
//     disagree after a crash;
//   - a snapshot archive contains only synced data and names its last entry;
//   - a received database is complete and synced before CURRENT points to it, so a crash leaves the
//     old or the new state;
//   - a View is stable until it is closed, even across such a swap.
//
// Commits need not be synced individually, because the Raft log already is. Those that a crash
// loses are replayed from that log, which is never truncated beyond DurableIndex. The package knows
// the layout of keys (keys.go) but not the values. It runs no Raft and verifies no signatures.
package store
