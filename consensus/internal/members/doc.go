// Package members knows who belongs to a cluster, and connects this node to them.
//   - Peers knows the members' addresses. It checks that each still has the data directory that the cluster registered and runs as a
//     single process. The others check this node in the same way. Until they accept it, no Raft traffic and no call passes.
//   - A Monitor collects the members' progress and health on any node.
//   - A Manager changes the membership on the leader. Members are never removed automatically.
//
// Raft defines the membership. docs/operate/cluster.md describes the handshake and the operator's procedures.
package members
