package bench

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"math/big"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/credential/qrcode/qrcodetest"
)

// neighbour does what checkers of EU certificates do for each code, and no more: base45, zlib, CBOR, and the signature by the
// standard library's ES256. It stands in for them (coronaqr among them), as they cannot be had as modules everywhere; the decoder is
// this project's.
func neighbour(int) (func() error, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	now := trust.TimeOf(time.Now())
	text, err := qrcodetest.HC1{Issuer: "AT", Issued: now, Expires: now.Add(24 * time.Hour), Health: qrcodetest.Health("v"), KID: make([]byte, 8)}.Sign(key)
	if err != nil {
		return nil, err
	}
	return func() error {
		c, err := qrcode.Decode(text)
		if err != nil {
			return err
		}
		digest := sha256.Sum256(c.Message)
		r, s := new(big.Int).SetBytes(c.Signature[:32]), new(big.Int).SetBytes(c.Signature[32:])
		if !ecdsa.Verify(&key.PublicKey, digest[:], r, s) {
			return fmt.Errorf("%w: a good EU certificate does not verify", errWrongAnswer)
		}
		return nil
	}, nil
}
