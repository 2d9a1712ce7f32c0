//go:build integration

package ofd_test

import (
	"bytes"
	"testing"

	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/sealcheck"
)

// TestMutations flips each byte of the referenced files, Signature.xml and the SignedValue, in each
// form. A mutant may pass only if it parses to the same values and reports an additional defect.
func TestMutations(t *testing.T) {
	a := ofdtest.NewAuthority(t, "")
	allForms := []string{ofdtest.FormV1, ofdtest.FormV4, ofdtest.FormV5, ofdtest.FormMessage, ofdtest.FormBare}
	for _, form := range allForms {
		t.Run(form, func(t *testing.T) {
			v := newSignedValue(t, a, form)
			v.WithAttributes = true
			files := ofdtest.Document("ZZBH", "1").Sign(t, ofdtest.SignOptions{Value: v})
			trustOpts := trustOnly(a)
			if form != ofdtest.FormBare {
				trustOpts.CandidateSigners = nil // a supplied certificate would replace a corrupt one
			}

			good := mustVerify(t, files.Zip(t), trustOpts)
			if good.Outcome() != sealcheck.Passed {
				t.Fatalf("the file itself is %v: %v", good.Outcome(), good.Signatures[0].Checks)
			}

			for _, file := range files {
				if file.Name == "Doc_0/Signs/Signatures.xml" {
					continue // the signature list is unsigned
				}

				step := 1
				if form != ofdtest.FormV4 && file.Name != "Doc_0/Signs/Sign_0/SignedValue.dat" {
					step = 37 // the XML files are the same in all forms
				}

				for at := 0; at < len(file.Data); at += step {
					bad := bytes.Clone(file.Data)
					bad[at] ^= 1 << (at % 8)
					p, err := ofd.Open(zipUncompressed(files.WithFile(file.Name, bad)), nil)
					if err != nil {
						t.Fatal(err)
					}

					r, err := p.Verify(trustOpts)
					if err == nil &&
						r.Outcome() == sealcheck.Passed &&
						len(r.Signatures[0].Defects) <= len(good.Signatures[0].Defects) {
						t.Fatalf("%s, byte %d flipped: passed", file.Name, at)
					}
				}
			}
		})
	}
}

// In every form of signature, a document does not pass if its SignedValue is truncated at any
// length.
func TestTruncations(t *testing.T) {
	a := ofdtest.NewAuthority(t, "")
	allForms := []string{ofdtest.FormV1, ofdtest.FormV4, ofdtest.FormV5, ofdtest.FormMessage, ofdtest.FormBare}
	for _, form := range allForms {
		files := ofdtest.Document().Sign(t, ofdtest.SignOptions{Value: newSignedValue(t, a, form)})
		const name = "Doc_0/Signs/Sign_0/SignedValue.dat"
		whole := files.Data(name)
		for n := range whole {
			r := mustVerify(t, zipUncompressed(files.WithFile(name, whole[:n])), trustOnly(a))
			if r.Outcome() == sealcheck.Passed {
				t.Fatalf("%s, %d of %d bytes: passed", form, n, len(whole))
			}
		}
	}
}
