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
	requestType = "CERTIFICATE REQUEST"
	keyType     = "PUBLIC KEY"
)

// A Request asks for a pair. Its file has two PEM blocks: a PKCS #10 request of the signing key,
// and the public encryption key, which cannot sign in a device. Nothing in the file proves who sent
// it, so people compare its Digest.
type Request struct{ Sign, Encrypt *sm2sig.PublicKey }

// MakeRequest returns the content of a request's file.
func MakeRequest(name string, sign *sm2sig.PrivateKey, encrypt *sm2sig.PublicKey) ([]byte, error) {
	der, err := certs.MakeRequest(rand.Reader, name, sign)
	if err != nil {
		return nil, err
	}

	return slices.Concat(pem.EncodeToMemory(&pem.Block{Type: requestType, Bytes: der}), pem.EncodeToMemory(&pem.Block{
		Type:  keyType,
		Bytes: encrypt.Bytes(),
	})), nil
}

// ParseRequest parses the result of MakeRequest and verifies its signature.
func ParseRequest(text []byte) (r Request, err error) {
	first, rest := pem.Decode(text)
	second, rest := pem.Decode(rest)
	if first == nil ||
		first.Type != requestType ||
		second == nil ||
		second.Type != keyType ||
		len(bytes.TrimSpace(rest)) > 0 {
		return r, errors.New("want a certificate request and a public key, as `hutong keys request` writes them")
	}

	if r.Sign, err = certs.KeyFromRequest(first.Bytes); err != nil {
		return Request{}, err
	}

	if r.Encrypt, err = sm2sig.ParsePublicKey(second.Bytes); err != nil {
		return Request{}, err
	}

	if r.Sign.Equal(r.Encrypt) {
		return Request{}, errors.New("the request has the same key twice")
	}

	return r, nil
}

// Digest returns the SM3 of both keys.
func (r Request) Digest() trust.Digest { return sm3.Sum(r.Sign.Bytes(), r.Encrypt.Bytes()) }
