// Package members knows who belongs to a cluster, and connects this node to them.
//
// Raft's configuration defines the membership, but Raft trusts any process that has a member's id. A
// node whose disk was wiped, or a second copy of a node, could vote twice in one term. So every
// connection starts with a handshake in which both sides name their data directory and their process.
//   - Peers performs the handshakes, and repeats them periodically with all members. Until the
//     others accept this node, it exchanges neither Raft traffic nor calls. If a majority of the
//     voters rejects this node, the node stops.
//   - A Monitor collects the members' progress and health on any node.
//   - A Manager changes the membership on the leader, one change at a time. Healthy new nodes can
//     be promoted automatically, but only an operator removes a member.
package members
