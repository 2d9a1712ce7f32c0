// Package encoding groups the strict readers and writers of general encodings and envelopes: JSON, DSSE, JWS, DER and character sets.
package encoding
