// Package national implements the national list, the federation's root of trust. The coordinator's
// signers state in it which provinces are members, with which keys they sign their trust lists and
// heads, which root CAs are trusted, and the policy, such as how old data may be.
//
// The lists form a hash chain, like root metadata in TUF 1.0, section 5.3. A node's operator pins
// the digest of its first list (CheckPinned). Each later one must be signed by a threshold of both
// the previous list's keys and its own (CheckFollows), so keys can be replaced without configuring
// any node. Read enforces all rules about a single list, such as unique keys with proofs of
// possession, reachable thresholds and ordered histories.
//
// The package has no state and reads no clock. The caller must detect a fork of the chain (see
// Document.Contradicts). docs/spec.md specifies the format.
package national
