package ofdtest

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"math/big"

	"github.com/hutong-project/hutong/trust/crypto/digests"
	"github.com/hutong-project/hutong/trust/encoding/der"
)

// NewRSA creates an RSA key and a self-signed certificate with the given extended key usages. It
// signs only the Message form.
func NewRSA(t T, name string, bits int, usages ...x509.ExtKeyUsage) Holder {
	t.Helper()
	key, err := rsa.GenerateKey(rand.Reader, bits)
	check(t, err)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1),
		Subject:      pkix.Name{CommonName: name},
		NotBefore:    Begin.Std(),
		NotAfter:     End.Std(),
		KeyUsage:     x509.KeyUsageDigitalSignature,
		ExtKeyUsage:  usages,
	}
	raw, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	h := holder(t, raw, err, nil)
	h.RSA = key
	return h
}

// rsaMessage returns a detached PKCS #7 message without attributes, and with only the signer's
// certificate.
func (v Value) rsaMessage(t T, content []byte) []byte {
	if v.Digest == nil {
		v.Digest = []int{2, 16, 840, 1, 101, 3, 4, 2, 1}
	}

	named := digests.OfOID(v.Digest.String()).Digest
	signature, err := rsa.SignPKCS1v15(nil, v.Signer.RSA, named.SHA2(), named.Sum(content))
	check(t, err)
	c := v.Signer.Certificate
	algorithm := der.Sequence(der.OID(v.Digest...))
	signer := der.Sequence(
		der.Int(1),
		der.Sequence(c.RawIssuer, c.SerialDER),
		algorithm,
		der.Sequence(der.OID(1, 2, 840, 113549, 1, 1, 1)),
		der.Octets(signature),
	)
	signedData := der.Sequence(
		der.Int(1),
		der.Set(algorithm),
		der.Sequence(der.OID(1, 2, 840, 113549, 1, 7, 1)),
		der.Tagged(0, c.Raw),
		der.Set(signer),
	)
	return der.Sequence(der.OID(1, 2, 840, 113549, 1, 7, 2), der.Tagged(0, signedData))
}
