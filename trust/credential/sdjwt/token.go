package sdjwt

import (
	"bytes"
	"encoding/base64"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/encoding/jws"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// A Token is a parsed SD-JWT presentation. It is immutable.
type Token struct {
	Typ       string   // the header's typ in its short form, or ""
	Algorithm string   // the claimed algorithm: "SM2", "ES256" or "PS256"
	KeyID     string   // the header's kid, or ""
	Chain     [][]byte // x5c: certificates in DER, the signer's first; the signature covers them

	// Message is the signed text, header.payload. Signature is the issuer's raw signature over it.
	Message, Signature []byte

	Hash      HashName         // of the disclosures
	Claims    strictjson.Value // plain and disclosed claims, without _sd and _sd_alg
	Disclosed int              // number of disclosures
	Withheld  int              // number of digests without a disclosure: hidden claims and decoys

	Holder  *HolderKey // from cnf; nil if absent
	Binding *Binding   // the holder's proof; nil if absent

	Digest trust.Digest // SM3 of the whole text

	selective map[string]bool // top-level claims that came from a disclosure or contain a digest
	hidesTop  bool            // a top-level digest has no disclosure
}

// Parse parses a compact SD-JWT with optional key binding (RFC 9901 section 4). It rejects surrounding whitespace, does not verify
// signatures and does not retain token. The error is a trust.Refusal (TooLarge or Malformed) that quotes only header parameter names.
func Parse(token []byte) (*Token, error) {
	if len(token) > MaxSize {
		return nil, trust.Refuse(trust.TooLarge, "%d bytes, at most %d", len(token), MaxSize)
	}
	parts := bytes.Split(token, []byte{'~'})
	if len(parts) < 2 {
		return nil, trust.Refuse(trust.Malformed, "no ~ after the issuer's part")
	}
	if n := len(parts) - 2; n > MaxDisclosures {
		return nil, trust.Refuse(trust.TooLarge, "%d disclosures, at most %d", n, MaxDisclosures)
	}
	t := &Token{Digest: sm3.Sum(token)}
	payload, err := t.readIssuerPart(parts[0])
	if err != nil {
		return nil, err
	}
	if err := t.disclose(payload, parts[1:len(parts)-1]); err != nil {
		return nil, err
	}
	if t.Holder, err = readHolder(payload); err != nil {
		return nil, err
	}
	last := parts[len(parts)-1]
	if len(last) == 0 {
		return t, nil
	}
	t.Binding, err = readBinding(last, token[:len(token)-len(last)], t.Hash)
	return t, err
}

// readIssuerPart reads the JWT that the issuer signed and returns its payload.
func (t *Token) readIssuerPart(jwt []byte) (*strictjson.Value, error) {
	j, err := jws.Read(jwt, MaxJWT, "the issuer's part")
	if err != nil {
		return nil, err
	}
	t.Message, t.Signature, t.Algorithm = j.Message, j.Signature, j.Algorithm
	if t.Typ, err = j.Type(); err != nil {
		return nil, err
	}
	if t.KeyID, err = j.Text("kid"); err != nil {
		return nil, err
	}
	if t.Chain, err = readChain(j.Header); err != nil {
		return nil, err
	}
	return j.Payload, nil
}

// readChain reads x5c (RFC 7515 section 4.1.6): standard base64 of DER, the signer's certificate first.
func readChain(header *strictjson.Value) ([][]byte, error) {
	v, found := header.Member("x5c")
	if !found {
		return nil, nil
	}
	if v.Kind != strictjson.Array || len(v.Items) == 0 || len(v.Items) > MaxChain {
		return nil, trust.Refuse(trust.Malformed, "header parameter x5c is not a list of 1 to %d certificates", MaxChain)
	}
	chain := make([][]byte, len(v.Items))
	for i := range v.Items {
		item := &v.Items[i]
		if item.Kind != strictjson.String || len(item.Text) > base64.StdEncoding.EncodedLen(MaxCertificate) {
			return nil, trust.Refuse(trust.Malformed, "certificate %d of x5c is not base64 of at most %d bytes", i, MaxCertificate)
		}
		der, err := base64.StdEncoding.Strict().DecodeString(item.Text)
		if err != nil || len(der) == 0 || base64.StdEncoding.EncodeToString(der) != item.Text {
			return nil, trust.Refuse(trust.Malformed, "certificate %d of x5c is not canonical base64", i)
		}
		chain[i] = der
	}
	return chain, nil
}
