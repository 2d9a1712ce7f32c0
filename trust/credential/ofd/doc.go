// Package ofd parses sealed OFD files (GB/T 33190-2016), the format of Chinese electronic credentials, and verifies their signatures
// following GM/T 0031-2014, 6.2.3.
//
// Hard limits apply before parsing and during decompression. Digests are always computed over an entry's exact bytes. A valid signature
// value alone never makes a file pass: each check has its own outcome, and the report lists uncovered files. The caller supplies the
// trusted certificates, their status and the time.
//
// The package does not render pages or inspect attachments. It reports the encryption and integrity protocols of GM/T 0099-2020 as
// unsupported. docs/formats/ofd.md describes the accepted input, including deviations seen in practice.
package ofd
