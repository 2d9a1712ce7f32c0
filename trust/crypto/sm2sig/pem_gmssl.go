package sm2sig

import (
	"crypto/rand"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"

	"github.com/emmansun/gmsm/pkcs"
)

var (
	oidECPublicKey = asn1.ObjectIdentifier{1, 2, 840, 10045, 2, 1}
	oidSM2Curve    = asn1.ObjectIdentifier{1, 2, 156, 10197, 1, 301}
)

// EncryptPEMForGmSSL returns k in the only encrypted form that GmSSL 3 reads: PKCS#8 under PBES2
// with PBKDF2-HMAC-SM3 and SM4-CBC. The salt and the rounds are those of EncryptPEM. DecryptPEM can
// read the result; OpenSSL 3.0 and BouncyCastle 1.72 cannot.
func (k *PrivateKey) EncryptPEMForGmSSL(passphrase []byte) ([]byte, error) {
	if err := k.checkExportable(passphrase); err != nil {
		return nil, err
	}

	der, err := k.encryptForGmSSL(passphrase)
	if err != nil {
		return nil, fmt.Errorf("encrypting a private key: %w", err)
	}

	return pem.EncodeToMemory(&pem.Block{Type: encryptedPEMType, Bytes: der}), nil
}

func (k *PrivateKey) encryptForGmSSL(passphrase []byte) ([]byte, error) {
	plaintext, err := k.keyInfoWithCurve()
	if err != nil {
		return nil, err
	}
	defer clear(plaintext)

	encrypter := pkcs.NewPBESEncrypter(
		pkcs.SM4CBC,
		gmsslKDFOpts{pkcs.NewPBKDF2Opts(pkcs.SM3, saltSize, DefaultPBKDF2Rounds)},
	)
	algorithm, ciphertext, err := encrypter.Encrypt(rand.Reader, passphrase, plaintext)
	if err != nil {
		return nil, err
	}

	return asn1.Marshal(encryptedKeyInfo{*algorithm, ciphertext})
}

// keyInfoWithCurve returns a PrivateKeyInfo whose ECPrivateKey (RFC 5915) repeats the curve. The
// library omits it, and GmSSL requires it.
func (k *PrivateKey) keyInfoWithCurve() ([]byte, error) {
	spki := k.public.Bytes()
	point := spki[len(spki)-65:] // 04 ‖ x ‖ y
	ecKey, err := asn1.Marshal(struct {
		Version int
		Scalar  []byte
		Curve   asn1.ObjectIdentifier `asn1:"explicit,tag:0"`
		Point   asn1.BitString        `asn1:"explicit,tag:1"`
	}{
		1,
		k.localKey.D.FillBytes(make([]byte, 32)),
		oidSM2Curve,
		asn1.BitString{Bytes: point, BitLength: 8 * len(point)},
	})
	if err != nil {
		return nil, err
	}
	defer clear(ecKey)

	return asn1.Marshal(struct {
		Version   int
		Algorithm []asn1.ObjectIdentifier
		Key       []byte
	}{0, []asn1.ObjectIdentifier{oidECPublicKey, oidSM2Curve}, ecKey})
}

// gmsslKDFOpts names HMAC-SM3 without parameters. The library adds a NULL, which GmSSL refuses.
type gmsslKDFOpts struct{ pkcs.PBKDF2Opts }

// DeriveKey implements pkcs.KDFOpts.
func (k gmsslKDFOpts) DeriveKey(passphrase, salt []byte, size int) ([]byte, pkcs.KDFParameters, error) {
	key, _, err := k.PBKDF2Opts.DeriveKey(passphrase, salt, size)
	return key, pbkdf2Params{salt, k.IterationCount, size, pkix.AlgorithmIdentifier{Algorithm: oidHMACSM3}}, err
}

// KeyLength implements pkcs.KDFParameters.
func (p pbkdf2Params) KeyLength() int { return p.KeySize }

// DeriveKey implements pkcs.KDFParameters. The library only encodes these parameters; it decrypts
// with its own.
func (pbkdf2Params) DeriveKey(asn1.ObjectIdentifier, []byte, int) ([]byte, error) {
	return nil, errors.ErrUnsupported
}
