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
// signs only the FormMessage form.
func NewRSA(t T, name string, bits int, usages ...x509.ExtKeyUsage) Identity {
	t.Helper()
	key, err := rsa.GenerateKey(rand.Reader, bits)
	requireNoError(t, err)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1),
		Subject:      pkix.Name{CommonName: name},
		NotBefore:    NotBefore.Std(),
		NotAfter:     NotAfter.Std(),
		KeyUsage:     x509.KeyUsageDigitalSignature,
		ExtKeyUsage:  usages,
	}
	raw, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	h := newIdentity(t, raw, err, nil)
	h.RSAKey = key
	return h
}

// rsaMessage returns a detached PKCS #7 message without attributes, and with only the signer's
// certificate.
func (v Value) rsaMessage(t T, content []byte) []byte {
	if v.DigestAlgorithm == nil {
		v.DigestAlgorithm = []int{2, 16, 840, 1, 101, 3, 4, 2, 1}
	}

	digestAlgorithm := digests.LookupOID(v.DigestAlgorithm.String()).Digest
	signature, err := rsa.SignPKCS1v15(nil, v.Signer.RSAKey, digestAlgorithm.SHA2Hash(), digestAlgorithm.Sum(content))
	requireNoError(t, err)
	cert := v.Signer.Certificate
	algorithm := der.Sequence(der.OID(v.DigestAlgorithm...))
	signer := der.Sequence(
		der.Int(1),
		der.Sequence(cert.RawIssuer, cert.SerialDER),
		algorithm,
		der.Sequence(der.OID(1, 2, 840, 113549, 1, 1, 1)),
		der.OctetString(signature),
	)
	signedData := der.Sequence(
		der.Int(1),
		der.Set(algorithm),
		der.Sequence(der.OID(1, 2, 840, 113549, 1, 7, 1)),
		der.Tagged(0, cert.Raw),
		der.Set(signer),
	)
	return der.Sequence(der.OID(1, 2, 840, 113549, 1, 7, 2), der.Tagged(0, signedData))
}
