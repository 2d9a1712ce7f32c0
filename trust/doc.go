// Package trust defines the value types that all signed formats share.
//
// Its subpackages define the signed documents (dsse, national, list, head, statuslog), the credential formats (credential/…) and the
// verification rules (verdict). They take bytes and a time and return values. They do no I/O, read no clock and start no goroutines.
//
// Digest, KeyID and Subject are distinct types, so that one 32-byte value cannot be passed for another.
package trust
