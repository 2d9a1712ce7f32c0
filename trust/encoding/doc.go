// Package encoding groups the strict readers and writers of general encodings and envelopes: JSON, DSSE, DER and character sets.
package encoding
