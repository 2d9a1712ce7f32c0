package sealedfile_test

import (
	"context"
	"fmt"
	"log"

	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/sealedfile"
)

func ExampleCheck() {
	file, _ := newSealedPDF("示例大学")
	result, err := sealedfile.Check(context.Background(), file, sealedfile.Options{})
	if err != nil {
		log.Fatal(err)
	}

	if result.Outcome == sealedfile.Intact {
		fmt.Println("sealed by", result.Signers[0].Name)
		fmt.Println("not checked:", result.NotChecked)
	}

	// Output:
	// sealed by 示例大学
	// not checked: [revocation right-to-issue signer-identity expiry-date]
}

// Roots distinguish an issuer from a forger who uses the same name.
func ExampleParseRoots() {
	genuine, rootCertificate := newSealedPDF("示例大学")
	forged, _ := newSealedPDF("示例大学")
	roots, err := sealedfile.ParseRoots(rootCertificate)
	if err != nil {
		log.Fatal(err)
	}

	for _, file := range [][]byte{genuine, forged} {
		result, err := sealedfile.Check(context.Background(), file, sealedfile.Options{Roots: roots})
		if err != nil {
			log.Fatal(err)
		}

		fmt.Println(result.Outcome)
	}

	// Output:
	// intact
	// no-chain
}

// newSealedPDF signs a PDF with a new self-signed certificate. A real program reads both from files.
func newSealedPDF(signerName string) (file, certificate []byte) {
	signer := ofdtest.NewRootCA(exitOnFailure{}, signerName)
	signature := pdftest.SignatureSpec{Value: ofdtest.Value{Signer: signer}}
	return pdftest.Seal(exitOnFailure{}, pdftest.Document(), signature).Data, signer.Certificate.Raw
}

type exitOnFailure struct{}

func (exitOnFailure) Helper()           {}
func (exitOnFailure) Fatal(args ...any) { log.Fatal(args...) }
