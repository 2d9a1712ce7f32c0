// Package consensus keeps the registry of one province's cluster: all the data from which a node judges
// credentials. That is the chain of national lists, which name the provinces and their keys, and for
// each province its trust list, its status log (a Merkle tree of signed batches of revocations, as in
// RFC 6962) and its head, a signed tree head that also commits to the trust list. The nodes of a
// cluster replicate the registry with Raft (hashicorp/raft) and store it in Pebble, so that the
// province survives the loss of a node and still signs a single sequence of heads.
//
// It guarantees:
//   - Every change, whether made in this province or received from another, takes effect through
//     the Raft log.
//   - A successful write is durable on a majority and visible on the node that was called. A write
//     that returns ErrUnknownOutcome may have taken effect; each method says whether it can be
//     retried.
//   - A ReadTx is a consistent snapshot until it is closed. It may lag behind the cluster unless
//     Linearize was called first.
//   - A head is signed only after the cluster has committed its payload, so a deposed leader cannot
//     sign a conflicting one.
//   - A node stops if the content of its disk is unknown or its state diverges from that of the others.
//
// It does not contact other provinces (package federation does), authenticate its callers or judge
// credentials.
//
// To follow a write, start at a method of Registry, which submits a request to the leader
// (forward.go). The table in requests.go says who may send it and which handler runs. Package
// internal/accept verifies it, internal/leader proposes the command, internal/replica commits it
// and state applies it.
package consensus
