package ofdtest

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"math/big"

	"github.com/hutong-project/hutong/trust/crypto/digests"
	"github.com/hutong-project/hutong/trust/encoding/der"
)

// NewRSAIdentity creates an RSA key and a self-signed certificate with the given extended key usages. It
// signs any form except FormBare.
func NewRSAIdentity(t T, name string, bits int, usages ...x509.ExtKeyUsage) Identity {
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

// The OIDs of the digests that RSA signers use.
var (
	SHA1   = asn1.ObjectIdentifier{1, 3, 14, 3, 2, 26}
	SHA256 = asn1.ObjectIdentifier{2, 16, 840, 1, 101, 3, 4, 2, 1}
)

// digest returns the digest of data under the DigestAlgorithm of an RSA signer.
func (v Value) digest(data []byte) []byte {
	h := digests.LookupOID(v.DigestAlgorithm.String()).Digest.New()
	h.Write(data)
	return h.Sum(nil)
}

// signRSA signs with PKCS #1 v1.5.
func (v Value) signRSA(t T, message []byte) []byte {
	payload := der.Sequence(
		der.Sequence(der.OID(v.DigestAlgorithm...), asn1.NullBytes),
		der.OctetString(v.digest(message)),
	)
	if v.RSAPayload != nil {
		payload = v.RSAPayload(v.digest(message))
	}

	signature, err := rsa.SignPKCS1v15(nil, v.Signer.RSAKey, 0, payload)
	requireNoError(t, err)
	return signature
}

// rsaMessage returns a PKCS #7 message with only the signer's certificate.
func (v Value) rsaMessage(t T, content []byte) []byte {
	oidData := der.OID(1, 2, 840, 113549, 1, 7, 1)
	if v.AttachDigest {
		content = v.digest(content)
	}

	signedBytes := content
	var attributes [][]byte
	if v.WithAttributes {
		attributes = [][]byte{
			encodeAttribute(contentType, oidData),
			encodeAttribute(signingTime, der.UTCTime(v.Time)),
			encodeAttribute(messageDigest, der.OctetString(v.digest(content))),
		}
		signedBytes = der.Set(attributes...)
	}

	algorithm := der.Sequence(der.OID(v.DigestAlgorithm...))
	signedData := der.Sequence(
		der.Int(1),
		der.Set(algorithm),
		der.Sequence(oidData, der.If(v.AttachContent || v.AttachDigest, der.Tagged(0, der.OctetString(content)))),
		der.Tagged(0, v.Signer.Certificate.Raw),
		signerInfos(v.Signer, algorithm, attributes, der.OID(1, 2, 840, 113549, 1, 1, 1), v.signRSA(t, signedBytes)),
	)
	return der.Sequence(der.OID(1, 2, 840, 113549, 1, 7, 2), der.Tagged(0, signedData))
}
