package certs_test

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"math/big"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/crypto/certs"
)

// A stdlibCert is a certificate made by the standard library, with its key.
type stdlibCert struct {
	*certs.Certificate
	key crypto.Signer
}

func newStdlibCert(
	t *testing.T,
	name string,
	key crypto.Signer,
	issuer *stdlibCert,
	change func(*x509.Certificate),
) *stdlibCert {
	t.Helper()
	template := &x509.Certificate{
		SerialNumber:          big.NewInt(7),
		Subject:               pkix.Name{CommonName: name},
		NotBefore:             validFrom.Std(),
		NotAfter:              validFrom.Add(365 * day).Std(),
		KeyUsage:              x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
		BasicConstraintsValid: true,
		IsCA:                  true,
	}
	if change != nil {
		change(template)
	}

	parent := template
	signer := key
	if issuer != nil {
		var err error
		if parent, err = x509.ParseCertificate(issuer.Raw); err != nil {
			t.Fatal(err)
		}

		signer = issuer.key
	}

	der, err := x509.CreateCertificate(rand.Reader, template, parent, key.Public(), signer)
	if err != nil {
		t.Fatal(err)
	}

	return &stdlibCert{mustParse(t, der), key}
}

func newStdlibRoot(t *testing.T, name string, key crypto.Signer) *stdlibCert {
	t.Helper()
	return newStdlibCert(t, name, key, nil, nil)
}

func newECKey(t *testing.T, curve elliptic.Curve) *ecdsa.PrivateKey {
	t.Helper()
	key, err := ecdsa.GenerateKey(curve, rand.Reader)
	if err != nil {
		t.Fatal(err)
	}

	return key
}

// A key on a NIST curve may certify, and signs no credential.
func TestECKeysSignNoCredentials(t *testing.T) {
	message := []byte("message")
	hash := sha256.Sum256(message)
	for _, curve := range []elliptic.Curve{elliptic.P256(), elliptic.P384()} {
		key := newECKey(t, curve)
		c := newStdlibRoot(t, "EC", key)
		r, s, err := ecdsa.Sign(rand.Reader, key, hash[:])
		if err != nil {
			t.Fatal(err)
		}

		size := curve.Params().BitSize / 8
		raw := append(r.FillBytes(make([]byte, size)), s.FillBytes(make([]byte, size))...)
		_, ok := c.Algorithm()
		if ok {
			t.Errorf("a %s key has an algorithm for credentials", c.KeyType())
		}

		for _, algorithm := range []certs.Algorithm{certs.SM2, certs.RS256, ""} {
			if c.Verify(algorithm, message, raw) {
				t.Errorf("Verify(%q) with a %s key = true, want false", algorithm, c.KeyType())
			}
		}

		if err := c.CheckCanSign(certs.SignDocuments); !errors.Is(err, certs.ErrKeyAlgorithm) {
			t.Errorf("CheckCanSign with %s = %v, want ErrKeyAlgorithm", c.KeyType(), err)
		}
	}
}

func TestVerifyRS256(t *testing.T) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}

	c := newStdlibRoot(t, "RSA", key)
	if alg, ok := c.Algorithm(); alg != certs.RS256 || !ok {
		t.Errorf("Algorithm() = %s, %v, want RS256", alg, ok)
	}

	message := []byte("message")
	hash := sha256.Sum256(message)
	pss, err := rsa.SignPSS(rand.Reader, key, crypto.SHA256, hash[:], &rsa.PSSOptions{SaltLength: 32})
	if err != nil {
		t.Fatal(err)
	}

	pkcs1, err := rsa.SignPKCS1v15(rand.Reader, key, crypto.SHA256, hash[:])
	if err != nil {
		t.Fatal(err)
	}

	if !c.Verify(certs.RS256, message, pkcs1) {
		t.Error("a good signature does not verify")
	}

	for name, bad := range map[string][]byte{"PSS": pss, "none": nil} {
		if c.Verify(certs.RS256, message, bad) {
			t.Errorf("Verify takes a signature with %s", name)
		}
	}

	if c.Verify(certs.RS256, []byte("other"), pkcs1) {
		t.Error("Verify(a different message) = true, want false")
	}

	if c.Verify(certs.SM2, message, pkcs1) {
		t.Error("Verify(a different algorithm) = true, want false")
	}

	ec := newStdlibRoot(t, "EC", newECKey(t, elliptic.P256()))
	for name, alg := range map[string]x509.SignatureAlgorithm{
		"PKCS #1":     x509.SHA256WithRSA,
		"PSS":         x509.SHA256WithRSAPSS,
		"PSS 384":     x509.SHA384WithRSAPSS,
		"PKCS #1 384": x509.SHA384WithRSA,
		"PKCS #1 512": x509.SHA512WithRSA,
	} {
		below := newStdlibCert(t, "Below", ec.key, c, func(t *x509.Certificate) { t.SignatureAlgorithm = alg })
		if err := below.CheckSignatureFrom(c.Certificate); err != nil {
			t.Errorf("CheckSignatureFrom with %s = %v", name, err)
		}

		if below.VerifiesUnder(ec.Certificate) {
			t.Errorf("a signature by %s verifies under an EC key", name)
		}
	}
}

func TestSmallAndLargeRSAKeysAreNotUsed(t *testing.T) {
	root := newRoot(t, caTemplate("Root", anyPathLen))
	for bits, want := range map[uint]bool{1024: false, 2047: false, 2048: true, 8192: true, 8193: false} {
		n := new(big.Int).Lsh(big.NewInt(1), bits-1)
		spki, err := x509.MarshalPKIXPublicKey(&rsa.PublicKey{N: n.SetBit(n, 0, 1), E: 65537})
		if err != nil {
			t.Fatal(err)
		}

		draft := newCertDraft(root, root.key)
		draft.spki = spki
		if _, ok := mustParse(t, draft.sign(t, root.key)).Algorithm(); ok != want {
			t.Errorf("an RSA key of %d bits has an algorithm: %v, want %v", bits, ok, want)
		}
	}
}

func TestChainsOfECKeys(t *testing.T) {
	for _, curve := range []elliptic.Curve{elliptic.P256(), elliptic.P384(), elliptic.P521()} {
		name := curve.Params().Name
		root := newStdlibRoot(t, "Root "+name, newECKey(t, curve))
		leaf := newStdlibCert(t, "Leaf", newECKey(t, elliptic.P256()), root, nil)
		path, err := findPath(leaf.Certificate, noIntermediates, []*certs.Certificate{root.Certificate})
		if err != nil || len(path) != 2 {
			t.Errorf("FindPath under %s = %d certificates, %v", name, len(path), err)
		}

		same := newStdlibRoot(t, "Root "+name, newECKey(t, curve))
		if err := leaf.CheckSignatureFrom(same.Certificate); !errors.Is(err, certs.ErrSignature) {
			t.Errorf("CheckSignatureFrom another key on %s = %v, want ErrSignature", name, err)
		}
	}
}

// The signature algorithm must match the issuer's key. SM2 and ECDSA signatures look alike, so a
// library that ignores the curve could confuse them.
func TestSignatureAlgorithmMustFitTheKey(t *testing.T) {
	root := newRoot(t, caTemplate("Root", anyPathLen))
	for name, algorithm := range map[string][]byte{
		"ECDSA with SHA-256":  sequence(oid(1, 2, 840, 10045, 4, 3, 2)),
		"RSA with SHA-256":    sequence(oid(1, 2, 840, 113549, 1, 1, 11), asn1Null()),
		"RSA-PSS, no params":  sequence(oid(1, 2, 840, 113549, 1, 1, 10)),
		"SHA-1":               sequence(oid(1, 2, 840, 10045, 4, 1)),
		"a known typo of SM2": sequence(oid(1, 2, 156, 10197, 501)),
		"SM2 with parameters": sequence(oid(1, 2, 156, 10197, 1, 501), element(tagInteger, []byte{1})),
		"nothing":             sequence(),
	} {
		draft := newCertDraft(root, newKey(t))
		draft.algorithm = algorithm
		c := mustParse(t, draft.sign(t, root.key))
		want := certs.ErrAlgorithm
		if strings.HasSuffix(name, "with SHA-256") {
			want = certs.ErrSignature
		}

		if err := c.CheckSignatureFrom(root.Certificate); !errors.Is(err, want) {
			t.Errorf("%s: CheckSignatureFrom = %v, want %v", name, err, want)
		}
	}

	draft := newCertDraft(root, newKey(t))
	draft.algorithm = sequence(oid(1, 2, 156, 10197, 1, 501), asn1Null())
	if err := mustParse(t, draft.sign(t, root.key)).CheckSignatureFrom(root.Certificate); err != nil {
		t.Errorf("SM2 with NULL parameters: CheckSignatureFrom = %v, want nil", err)
	}
}
