// Package fixedbase verifies SM2 signatures (GB/T 32918.2, clause 7) under keys that are known in advance.
//
// A Table stores multiples of a key's point, so verification needs additions but no doublings. This is about four times as fast as
// general verification and needs a few hundred kilobytes per key.
//
// If an addition formula does not apply, the outcome is Undecided and the caller must use the general library. Nothing here runs in
// constant time: never pass a private key or nonce. The package does not hash and has no state besides its tables.
//
// docs/explain/known-keys.md explains why each formula applies.
package fixedbase
