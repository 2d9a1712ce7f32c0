// Package statuslog implements the status log, in which a province publishes what happened to
// credentials after they were issued, such as a suspension or a revocation.
//
// An event states a status for a subject, a digest that stands for a credential, a certificate or a
// seal. An authority signs its events in numbered batches. Each batch becomes a leaf of the
// province's append-only Merkle tree, which all other provinces copy. Being in the log does not
// make a batch effective: a leaf counts only if it is signed with a key that the trust list names
// for its authority, and is not a replay (see Counter). Fold reduces the events of one subject to
// its status at a given time.
//
// A batch, a leaf and a stored tree each have exactly one encoding. Counting and folding depend
// only on their arguments, so all nodes with the same data agree. An ambiguous history never folds
// to valid. The package stores nothing and does not authorize writers. Package verdict judges whole
// credentials.
//
// docs/spec.md specifies the formats. They use CBOR (RFC 8949, section 4.2.1), COSE_Sign1 (RFC
// 9052, typ header of RFC 9596), SM2 (GB/T 32918) and the Merkle tree of RFC 6962 with SM3.
package statuslog
