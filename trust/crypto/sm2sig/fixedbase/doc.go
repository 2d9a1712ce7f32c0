// Package fixedbase verifies SM2 signatures (GB/T 32918.2, clause 7) under keys that are known in
// advance, such as those of a trust list.
//
// General verification spends most of its time doubling the key's point. A Table stores multiples
// of that point, so verification needs only additions. This is about four times as fast and needs a
// few hundred kilobytes per key.
//
// The addition formulas are incomplete: they do not apply to some pairs of points. The outcome is
// then Undecided, and the caller must use the general library. Nothing here runs in constant time:
// never pass a private key or nonce. The package does not hash and has no state besides its tables.
package fixedbase
