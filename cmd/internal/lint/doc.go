// Package lint has tests of rules that span the repository and that no compiler checks: imports run
// in one direction, the Raft state machine calls only deterministic code, the pages link to what
// exists, their translations are current, and what is promised as stable is unchanged.
package lint
