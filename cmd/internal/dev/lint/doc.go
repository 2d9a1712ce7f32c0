// Package lint contains tests for repository-wide rules that no compiler checks: imports run in one
// direction, the Raft state machine calls only deterministic code, links in the documentation
// resolve, translations are up to date, and whatever is promised to be stable has not changed.
package lint
