// Package encoding groups the readers and writers of general encodings and envelopes: JSON, DSSE,
// DER and character sets. All nodes must accept and reject exactly the same bytes, so the readers
// of signed data are strict.
package encoding
