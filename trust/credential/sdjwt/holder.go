package sdjwt

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/sha256"
	"math/big"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/jws"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// A HolderKey is the key to which a credential is bound: an EC JSON Web Key (RFC 7517) in cnf (RFC 7800), on P-256 or the privately
// named curve SM2. Other key types and key references give the zero HolderKey, which rejects all proofs.
type HolderKey struct {
	sm2  *sm2sig.PublicKey
	p256 *ecdsa.PublicKey
}

// HolderSM2 returns a HolderKey for an SM2 key.
func HolderSM2(key *sm2sig.PublicKey) *HolderKey { return &HolderKey{sm2: key} }

// Algorithm returns the algorithm that the holder must use: "SM2", "ES256", or "" for an unsupported key.
func (k *HolderKey) Algorithm() string {
	switch {
	case k.sm2 != nil:
		return "SM2"
	case k.p256 != nil:
		return "ES256"
	}
	return ""
}

// Verify reports whether signature, a raw r ‖ s of 64 bytes, is valid for message.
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

// readHolder parses the cnf claim. It returns nil if there is none.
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
		return nil, trust.Refuse(trust.Malformed, "the jwk in cnf is not a point on its curve")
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

// jwk returns the key as a JSON Web Key.
func (k *HolderKey) jwk() strictjson.Value {
	crv, point := "SM2", []byte(nil)
	if k.sm2 != nil {
		point = k.sm2.Point()
	} else {
		crv = "P-256"
		point, _ = k.p256.Bytes() // cannot fail: the point was validated when parsed
	}
	return jws.Object(
		jws.Member("kty", jws.Text("EC")), jws.Member("crv", jws.Text(crv)),
		jws.Member("x", jws.Text(jws.Base64.EncodeToString(point[1:33]))), jws.Member("y", jws.Text(jws.Base64.EncodeToString(point[33:]))))
}
