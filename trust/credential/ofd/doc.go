// Package ofd parses sealed OFD files and verifies their signatures. OFD (GB/T 33190-2016) is the
// document format of Chinese electronic credentials: a zip archive of XML files. A signature covers
// one XML file, which lists the digests of the other files that it protects.
//
// An attacker can add files to the archive or replace unlisted ones without breaking a signature. A
// valid signature value alone therefore never makes a file pass: each check of GM/T 0031-2014,
// 6.2.3 has its own outcome, and the report lists the uncovered files. Digests are always computed
// over an entry's exact bytes. Hard limits apply before parsing and during decompression. The
// caller supplies the time, and decides which keys are trusted.
//
// The package does not render pages (see package draw) or inspect attachments. It reports the
// encryption and integrity protocols of GM/T 0099-2020 as unsupported. docs/formats/ofd.md
// describes the accepted input, including deviations seen in practice.
package ofd
