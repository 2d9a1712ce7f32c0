package sdjwt

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/sha256"
	"math/big"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/jws"
	"github.com/hutong-project/hutong/trust/sm2sig"
	"github.com/hutong-project/hutong/trust/strictjson"
)

// A HolderKey is the key to which the issuer bound a credential: an EC JSON Web Key (RFC 7517) in cnf (RFC 7800) on
// P-256, or privately on the curve that we call SM2. Under a key of another kind, or one that is only named, no proof
// holds: the zero HolderKey.
type HolderKey struct {
	sm2  *sm2sig.PublicKey
	p256 *ecdsa.PublicKey
}

// HolderSM2 returns an SM2 key as a holder's.
func HolderSM2(key *sm2sig.PublicKey) *HolderKey { return &HolderKey{sm2: key} }

// Algorithm returns "SM2" or "ES256", what the holder must sign with, or "" for a key that is not understood.
func (k *HolderKey) Algorithm() string {
	switch {
	case k.sm2 != nil:
		return "SM2"
	case k.p256 != nil:
		return "ES256"
	}
	return ""
}

// Verify reports whether signature, raw r ‖ s of 64 bytes, is the holder's over message.
func (k *HolderKey) Verify(message, signature []byte) bool {
	switch {
	case len(signature) != 64 || k.sm2 == nil && k.p256 == nil:
		return false
	case k.sm2 != nil:
		return k.sm2.VerifyRaw(message, signature)
	}
	digest := sha256.Sum256(message)
	r, s := new(big.Int).SetBytes(signature[:32]), new(big.Int).SetBytes(signature[32:])
	return ecdsa.Verify(k.p256, digest[:], r, s)
}

// readHolder reads cnf of a payload. Nil: the credential is bound to nobody.
func readHolder(payload *strictjson.Value) (*HolderKey, error) {
	cnf, found := payload.Member("cnf")
	if !found {
		return nil, nil
	}
	jwk, found := cnf.Member("jwk")
	if !found {
		return new(HolderKey), nil
	}
	if _, private := jwk.Member("d"); private {
		return nil, trust.Refuse(trust.Malformed, "the jwk in cnf is a private key")
	}
	curve, ok := jwk.Member("crv")
	if kty, isKey := jwk.Member("kty"); !isKey || kty.Text != "EC" || !ok || curve.Text != "SM2" && curve.Text != "P-256" {
		return new(HolderKey), nil
	}
	x, err := coordinate(jwk, "x")
	if err != nil {
		return nil, err
	}
	y, err := coordinate(jwk, "y")
	if err != nil {
		return nil, err
	}
	point := append(append([]byte{4}, x...), y...)
	key := new(HolderKey)
	if curve.Text == "SM2" {
		key.sm2, err = sm2sig.FromPoint(point)
	} else {
		key.p256, err = ecdsa.ParseUncompressedPublicKey(elliptic.P256(), point)
	}
	if err != nil {
		return nil, trust.Refuse(trust.Malformed, "the jwk in cnf is no point of its curve")
	}
	return key, nil
}

func coordinate(jwk *strictjson.Value, name string) ([]byte, error) {
	v, found := jwk.Member(name)
	if !found || v.Kind != strictjson.String || len(v.Text) != 43 {
		return nil, trust.Refuse(trust.Malformed, "%s of the jwk in cnf is not 32 bytes in base64url", name)
	}
	return jws.Decode([]byte(v.Text), name+" of the jwk in cnf")
}

// jwk returns the key as it stands in cnf.
func (k *HolderKey) jwk() strictjson.Value {
	crv, point := "SM2", []byte(nil)
	if k.sm2 != nil {
		point = k.sm2.Point()
	} else {
		crv = "P-256"
		point, _ = k.p256.Bytes() // fails for what is no point only, and it was read as one
	}
	return jws.Object(
		jws.Member("kty", jws.Text("EC")), jws.Member("crv", jws.Text(crv)),
		jws.Member("x", jws.Text(jws.Base64.EncodeToString(point[1:33]))), jws.Member("y", jws.Text(jws.Base64.EncodeToString(point[33:]))))
}
