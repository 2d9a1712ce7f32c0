package tlcpcert

import (
	"bytes"
	"crypto/rand"
	"encoding/pem"
	"errors"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

const (
	requestPEMType   = "CERTIFICATE REQUEST"
	publicKeyPEMType = "PUBLIC KEY"
)

// A Request asks for a certificate pair. Its file has two PEM blocks: a PKCS #10 request for the
// signing key, and the bare public encryption key, because an encryption key in a device cannot
// sign. Nothing in the file proves who sent it, so people compare its Digest.
type Request struct{ SignKey, EncryptKey *sm2sig.PublicKey }

// MakeRequest returns the content of a request's file.
func MakeRequest(name string, signKey *sm2sig.PrivateKey, encryptKey *sm2sig.PublicKey) ([]byte, error) {
	der, err := certs.MakeCSR(rand.Reader, name, signKey)
	if err != nil {
		return nil, err
	}

	return slices.Concat(
		pem.EncodeToMemory(&pem.Block{Type: requestPEMType, Bytes: der}),
		pem.EncodeToMemory(&pem.Block{
			Type:  publicKeyPEMType,
			Bytes: encryptKey.Bytes(),
		}),
	), nil
}

// ParseRequest parses the result of MakeRequest and verifies its signature.
func ParseRequest(text []byte) (r Request, err error) {
	requestBlock, rest := pem.Decode(text)
	keyBlock, rest := pem.Decode(rest)
	if requestBlock == nil ||
		requestBlock.Type != requestPEMType ||
		keyBlock == nil ||
		keyBlock.Type != publicKeyPEMType ||
		len(bytes.TrimSpace(rest)) > 0 {
		return r, errors.New("expected a certificate request and a public key, as written by `hutong keys request`")
	}

	if r.SignKey, err = certs.KeyFromCSR(requestBlock.Bytes); err != nil {
		return Request{}, err
	}

	if r.EncryptKey, err = sm2sig.ParsePublicKey(keyBlock.Bytes); err != nil {
		return Request{}, err
	}

	if r.SignKey.Equal(r.EncryptKey) {
		return Request{}, errors.New("the request must not contain the same key twice")
	}

	return r, nil
}

// Digest returns the SM3 of both keys.
func (r Request) Digest() trust.Digest { return sm3.Sum(r.SignKey.Bytes(), r.EncryptKey.Bytes()) }
