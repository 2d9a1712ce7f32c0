// Package pdftest makes sealed PDFs for tests and benchmarks. Package pdfbuild writes the file but
// has no keys, and package ofdtest makes seals and signature values, which both formats share. This
// package joins the two.
package pdftest

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"slices"

	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// Line is the text of Document.
const Line = "示例证书 0001"

// Document returns an unsigned PDF of one page.
func Document() pdfbuild.File { return pdfbuild.New(pdfbuild.Page{Lines: []string{Line}}) }

// A Signing describes a signature. Value needs a Signer; without a Form it is a signed message with
// attributes.
type Signing struct {
	Value ofdtest.Value
	Z     bool               // the dataHash is SM3(Z ‖ range), as the patent office's
	Place pdfbuild.Signature // without Sign; its Time is that of Value, and its Room is small
}

// Make returns the signature's value over the signed bytes.
func (s Signing) Make(t ofdtest.T, signed []byte) []byte {
	t.Helper()
	if s.Value.Form == "" {
		s.Value.Form = ofdtest.FormMessage
		s.Value.WithAttributes = true
	}

	if s.Z {
		z := s.Value.Signer.Certificate.SM2Key().Z()
		sum := sm3.Sum(z[:], signed)
		s.Value.DataHash = sum[:]
	}

	return s.Value.Make(t, signed)
}

// Seal returns f with one more revision, which holds the signature.
func Seal(t ofdtest.T, f pdfbuild.File, s Signing) pdfbuild.File {
	t.Helper()
	s.Place.Sign = func(signed []byte) ([]byte, error) { return s.Make(t, signed), nil }
	s.Place.Time = cmp.Or(s.Place.Time, s.Value.Time, ofdtest.SignedAt)
	s.Place.ReservedBytes = cmp.Or(s.Place.ReservedBytes, len(s.Make(t, []byte{0}))+64)
	f, err := f.Seal(s.Place)
	if err != nil {
		t.Fatal(err)
	}

	return f
}

// Gap returns where the last /Contents string of a file of Seal starts and ends, with its brackets.
func Gap(file []byte) (from, to int) {
	from = bytes.LastIndex(file, []byte("/Contents<")) + len("/Contents")
	return from, from + bytes.IndexByte(file[from:], '>') + 1
}

// Replace returns file with another value in its last signature, which must fit. No signed byte
// changes. value gets those bytes.
func Replace(file []byte, value func(signed []byte) []byte) []byte {
	file = bytes.Clone(file)
	from, to := Gap(file)
	room := file[from+1 : to-1]
	copy(room, bytes.Repeat([]byte("0"), len(room)))
	hex.Encode(room, value(slices.Concat(file[:from], file[to:])))
	return file
}

// Alter returns file with another number on its page.
func Alter(file []byte) []byte {
	return bytes.Replace(file, []byte(pdfbuild.HexText(Line)), []byte(pdfbuild.HexText("示例证书 0002")), 1)
}

// Rewrite returns file with everything after its first line moved, as by a tool that saves it anew.
func Rewrite(file []byte) []byte {
	return bytes.Replace(file, []byte("\n"), []byte("\n%saved anew\n"), 1)
}
