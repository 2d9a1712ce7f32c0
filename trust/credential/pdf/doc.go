// Package pdf reads a sealed PDF as a credential (docs/formats/pdf.md).
//
// It finds the signatures, and says which bytes each one covers. Package objects reads the file's
// objects, package eseal the signature values, and package sealcheck applies the rules that PDF shares with OFD. Nothing is read from
// the pages, so only an annotated copy, whose signature states them, has a type, an identifier and dates of validity.
package pdf

// Format is the name of this format in an anchor's formats[].
const Format = "PDF"
