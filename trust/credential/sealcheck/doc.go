// Package sealcheck judges one signature of a sealed document, whatever the document's format: its value, its seal and its times
// (GM/T 0031-2014, 6.2.3). Whether a key could sign is decided by the caller, through Trust.KeyStatus.
//
// A format finds the signed values and the bytes that they are about. Read turns each pair into a Signature and does the checks that need
// no trust. Signature.Verify does the rest. The format adds what only it knows, such as which parts of the document a signature covers.
// Credential, Seals, Findings, Other and Parties translate the result for package verdict.
//
// The package does not know where in a document the bytes lie. docs/formats/signed-values.md and ofd.md have the rules.
package sealcheck
