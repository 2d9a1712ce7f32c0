// Package statuslog implements the status changes that authorities publish for issued credentials: subjects, signed batches, the leaves
// and Merkle tree of a province's log, the rule for which leaves count, and the fold of events into one status.
//
// A batch, a leaf and a stored tree each have exactly one encoding. Counting and folding depend only on their arguments, so all nodes
// agree. An ambiguous history never folds to valid. The package stores nothing and does not authorize writers. Package verdict judges
// whole credentials.
//
// docs/formats/status-batch.md and docs/formats/status-log.md specify the formats. They use CBOR (RFC 8949, section 4.2.1), COSE_Sign1
// (RFC 9052, typ header of RFC 9596), SM2 (GB/T 32918) and the Merkle tree of RFC 6962 with SM3.
package statuslog
