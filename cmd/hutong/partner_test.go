package main

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"math/big"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/qrcode/qrcodetest"
)

// hc1 NAME ES256|PS256 [PURPOSE…] acts as a partner's issuer. It writes NAME.pem, the certificate of a new key, and NAME.txt, a
// vaccination certificate of AT signed with it. Each PURPOSE is an OID for the extended key usage.
func hc1(ts *testscript.TestScript, _ bool, args []string) {
	key := partnerKey(ts, args[1])
	now := time.Now()
	template := &x509.Certificate{
		SerialNumber: big.NewInt(now.UnixNano()), Subject: pkix.Name{CommonName: "DSC " + args[0], Country: []string{"AT"}},
		NotBefore: now.Add(-24 * time.Hour), NotAfter: now.Add(24 * time.Hour), KeyUsage: x509.KeyUsageDigitalSignature,
	}
	for _, purpose := range args[2:] {
		var id asn1.ObjectIdentifier
		for arc := range strings.SplitSeq(purpose, ".") {
			n, err := strconv.Atoi(arc)
			ts.Check(err)
			id = append(id, n)
		}
		template.UnknownExtKeyUsage = append(template.UnknownExtKeyUsage, id)
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	ts.Check(err)
	text, err := qrcodetest.HC1{
		Issuer: "AT", Issued: trust.TimeOf(now.Add(-time.Minute)), Expires: trust.TimeOf(now.Add(time.Hour)),
		Health: qrcodetest.Health("v"), KID: qrcodetest.CertificateKID(der),
	}.Sign(key)
	ts.Check(err)
	ts.Check(os.WriteFile(ts.MkAbs(args[0]+".pem"), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600))
	ts.Check(os.WriteFile(ts.MkAbs(args[0]+".txt"), []byte(text), 0o600))
}

func partnerKey(ts *testscript.TestScript, algorithm string) crypto.Signer {
	if algorithm == "PS256" {
		key, err := rsa.GenerateKey(rand.Reader, 2048)
		ts.Check(err)
		return key
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	ts.Check(err)
	return key
}
