// Package internal has no code. Its subpackages are the parts of a running consensus.Registry:
// replica runs Raft and the state machine on every node, members manages who belongs to the
// cluster, accept verifies input, backlog limits the rate of status writes, and leader proposes
// commands and signs heads.
package internal
