// Package store keeps a node's registry state in a Pebble database that a snapshot can replace while readers continue.
//
// It guarantees that:
//   - the applied index and term are committed in the same batch as their data;
//   - a snapshot archive contains only synced data and names its last entry;
//   - a restored database is complete and synced before the file CURRENT points to it, so a crash leaves the old or the new state;
//   - a View is stable until it is closed, even across a restore.
//
// Commits are not synced individually. Lost ones are replayed from the Raft log, which is never truncated beyond Durable. The package
// knows the key layout (keys.go) but not the values. It runs no Raft and verifies no signatures.
package store
