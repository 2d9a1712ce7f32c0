// Package lint has tests of rules that span the repository and that no compiler checks: imports run in one direction, the Raft state machine
// calls only deterministic code, the pages link to what exists, and their translations are current.
package lint
