#!/usr/bin/env bash
# Software: github.com/carlos7ags/folio v0.11.0 and github.com/emmansun/gmsm v0.44.0.
# Behaviour: folio signs the attributes of a PDF signature without sorting them as DER requires (RFC 5652, 5.3). gmsm's pkcs7.Verify
#   encodes the attributes again, which sorts them, and so checks bytes that nobody signed. It rejects an untouched PDF with the error
#   of a forgery, although the signature is correct over the attributes as they appear in the file.
# Affects: Go programs that verify signed PDFs with gmsm, the usual choice where both SM2 and RSA signatures must be read.
# Needs: Go. Works in a temporary directory and installs nothing.
set -euo pipefail
cd "$(mktemp -d)"; trap 'rm -rf "$PWD"' EXIT
cat >main.go <<'GO'
package main

import (
	"bytes"
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/asn1"
	"encoding/hex"
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/carlos7ags/folio/document"
	"github.com/carlos7ags/folio/sign"
	"github.com/emmansun/gmsm/pkcs7"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func main() {
	key := must(rsa.GenerateKey(rand.Reader, 2048))
	template := &x509.Certificate{NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour)}
	template.Subject.CommonName = "Specimen"
	cert := must(x509.ParseCertificate(must(x509.CreateCertificate(rand.Reader, template, template, key.Public(), key))))

	var blank bytes.Buffer
	doc := document.NewDocument(document.PageSizeA4)
	doc.AddPage()
	must(doc.WriteTo(&blank))
	file := must(sign.SignPDF(blank.Bytes(), sign.Options{Signer: must(sign.NewLocalSigner(key, []*x509.Certificate{cert}))}))

	gap := regexp.MustCompile(`<[0-9A-Fa-f]{1000}[0-9A-Fa-f]*>`).FindIndex(file)
	var value asn1.RawValue
	must(asn1.Unmarshal(must(hex.DecodeString(string(file[gap[0]+1:gap[1]-1]))), &value))
	message := must(pkcs7.Parse(value.FullBytes))
	message.Content = slices.Concat(file[:gap[0]], file[gap[1]:])

	var attributes [][]byte
	for _, attribute := range message.Signers[0].AuthenticatedAttributes {
		attributes = append(attributes, must(asn1.Marshal(attribute)))
	}
	asWritten := must(asn1.Marshal(asn1.RawValue{Tag: asn1.TagSet, IsCompound: true, Bytes: slices.Concat(attributes...)}))
	digest := sha256.Sum256(message.Content)

	fmt.Println("attributes sorted:", slices.IsSortedFunc(attributes, bytes.Compare))
	fmt.Println("attributes contain the file's digest:", bytes.Contains(asWritten, digest[:]))
	fmt.Println("signature over them as written:", cert.CheckSignature(x509.SHA256WithRSA, asWritten, message.Signers[0].EncryptedDigest))
	fmt.Println("gmsm:", message.Verify())

	// Control: gmsm accepts the same message if the key signs the sorted attributes.
	slices.SortFunc(attributes, bytes.Compare)
	sorted := must(asn1.Marshal(asn1.RawValue{Tag: asn1.TagSet, IsCompound: true, Bytes: slices.Concat(attributes...)}))
	message.Signers[0].EncryptedDigest = must(crypto.SignMessage(key, rand.Reader, sorted, crypto.SHA256))
	fmt.Println("gmsm, signed in sorted order:", message.Verify())
}
GO
export GOFLAGS="-mod=mod -trimpath" GOWORK=off
go mod init probe 2>/dev/null
go get github.com/carlos7ags/folio/sign@v0.11.0 github.com/emmansun/gmsm/pkcs7@v0.44.0 2>/dev/null
go run . | tee seen
diff seen - <<'WANT' || { echo "CHANGED: this is not what was found"; exit 1; }
attributes sorted: false
attributes contain the file's digest: true
signature over them as written: <nil>
gmsm: crypto/rsa: verification error
gmsm, signed in sorted order: <nil>
WANT
