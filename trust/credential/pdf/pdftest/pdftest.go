// Package pdftest makes sealed PDFs for tests and benchmarks. Package pdfbuild writes the file but
// has no keys, and package ofdtest makes seals and signature values, which both formats share. This
// package joins the two.
package pdftest

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdfbuild"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// DocumentText is the text of Document.
const DocumentText = "示例证书 0001"

// Document returns an unsigned PDF of one page.
func Document() pdfbuild.File { return pdfbuild.New(pdfbuild.Page{Lines: []string{DocumentText}}) }

// A SignatureSpec describes a signature. Value must have a Signer. If Value has no Form, it is a
// signed message, with attributes unless the signer uses RSA.
type SignatureSpec struct {
	Value     ofdtest.Value
	HashWithZ bool // the dataHash is SM3(Z ‖ range), as in the patent office's files
	// Placement is given without Sign. By default, its Time is that of Value, and it reserves
	// little space.
	Placement pdfbuild.Signature
}

// Make returns the signature's value over the signed bytes.
func (s SignatureSpec) Make(t ofdtest.T, signedBytes []byte) []byte {
	t.Helper()
	if s.Value.Form == "" {
		s.Value.Form = ofdtest.FormMessage
		s.Value.WithAttributes = s.Value.Signer.RSAKey == nil
	}

	if s.HashWithZ {
		z := s.Value.Signer.Certificate.SM2Key().Z()
		sum := sm3.Sum(z[:], signedBytes)
		s.Value.DataHash = sum[:]
	}

	return s.Value.Make(t, signedBytes)
}

// Seal returns f with one more revision, which holds the signature.
func Seal(t ofdtest.T, f pdfbuild.File, s SignatureSpec) pdfbuild.File {
	t.Helper()
	s.Placement.Sign = func(signedBytes []byte) ([]byte, error) { return s.Make(t, signedBytes), nil }
	s.Placement.SigningTime = cmp.Or(s.Placement.SigningTime, s.Value.Time, ofdtest.SignedAt)
	s.Placement.ReservedBytes = cmp.Or(s.Placement.ReservedBytes, len(s.Make(t, []byte{0}))+64)
	if s.Value.Form == ofdtest.FormBareRSA && s.Placement.SubFilter == "" {
		s.Placement.SubFilter = "adbe.x509.rsa_sha1"
		s.Placement.ExtraEntries += fmt.Sprintf("/Cert<%x>", s.Value.Signer.Certificate.Raw)
	}

	f, err := f.Seal(s.Placement)
	if err != nil {
		t.Fatal(err)
	}

	return f
}

// ContentsRange returns where the last /Contents string starts and ends, including its brackets.
// The file must come from Seal.
func ContentsRange(file []byte) (start, end int) {
	start = bytes.LastIndex(file, []byte("/Contents<")) + len("/Contents")
	return start, start + bytes.IndexByte(file[start:], '>') + 1
}

// ReplaceSignature returns file with a different value in its last signature. makeValue receives
// the signed bytes, which do not change, and its result must fit the reserved space.
func ReplaceSignature(file []byte, makeValue func(signedBytes []byte) []byte) []byte {
	file = bytes.Clone(file)
	start, end := ContentsRange(file)
	valueHex := file[start+1 : end-1]
	copy(valueHex, bytes.Repeat([]byte("0"), len(valueHex)))
	hex.Encode(valueHex, makeValue(slices.Concat(file[:start], file[end:])))
	return file
}

// AlterPageText returns file with a different number on its page.
func AlterPageText(file []byte) []byte {
	return bytes.Replace(file, []byte(pdfbuild.HexUTF16(DocumentText)), []byte(pdfbuild.HexUTF16("示例证书 0002")), 1)
}

// SimulateResave returns file with everything after its first line moved, as if a tool had saved it again.
func SimulateResave(file []byte) []byte {
	return bytes.Replace(file, []byte("\n"), []byte("\n%saved again\n"), 1)
}
