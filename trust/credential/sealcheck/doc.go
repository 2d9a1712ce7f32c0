// Package sealcheck checks one signature of a sealed document: its value, its electronic seal and
// its times (GM/T 0031-2014, 6.2.3). OFD and PDF embed the same signature values, so these rules
// are written once for both.
//
// The format's package finds each signature value and the bytes that it signs. Read turns such a
// pair into a Signature and does the checks that need no trusted key. Signature.Verify does the
// rest. It does not decide itself whether a key could sign, but asks the caller through
// TrustOptions.JudgeKey. The format then adds what only it knows, such as which parts of the
// document a signature covers. Credential, Seals, Findings, AdditionalSignatureFinding and Parties
// translate the result for package verdict.
//
// docs/formats/signed-values.md and docs/formats/ofd.md have the rules.
package sealcheck
