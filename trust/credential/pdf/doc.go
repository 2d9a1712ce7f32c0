// Package pdf reads a sealed PDF as a credential. It finds the signatures and determines which
// bytes each one covers.
//
// A PDF signature covers a byte range, and anybody can append an incremental update that changes
// what a viewer shows without breaking it. The package therefore reports where the signed revision
// ends and whether anything follows. Package objects reads the file's objects, package eseal the
// signature values, and package sealcheck applies the rules that PDF shares with OFD.
//
// Nothing is read from the pages, so a PDF normally has no credential type, identifier or dates of
// validity. The exception is an annotated copy (see package copies), whose signature states them.
// docs/formats/pdf.md has the rules.
package pdf

// Format is the name of this format in an anchor's formats[].
const Format = "PDF"
