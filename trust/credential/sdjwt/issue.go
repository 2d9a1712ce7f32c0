package sdjwt

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"slices"
	"sort"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/encoding/jws"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// Contents describes a credential to issue.
type Contents struct {
	Province  trust.Province   // the province whose trust list contains the anchor
	Anchor    string           // ID of the issuing anchor in that list
	Type      string           // 证照类型代码
	Authority string           // 颁发机构代码
	Handle    [handleSize]byte // identifies the credential in the status log

	Issued    trust.Time // required
	NotBefore trust.Time // zero: valid from Issued on
	Expires   trust.Time // the last second of validity; zero: 长期

	Holder *HolderKey // nil for no holder binding
	Chain  [][]byte   // certificates for x5c, DER, the signer's first; may be empty

	Open   []strictjson.Member // always shown
	Hidden []strictjson.Member // shown if the holder discloses them
}

// Issue signs a credential in the Hutong profile (docs/formats/sdjwt.md) and returns it with all disclosures. It reads salts from
// random. It fails if Parse or Credential would reject the result.
func Issue(random io.Reader, c Contents, key *sm2sig.PrivateKey) ([]byte, error) {
	id := key.Public().ID()
	header := []strictjson.Member{jws.Member("alg", jws.Text("SM2")), jws.Member("typ", jws.Text(Format)), jws.Member("kid", jws.Text(id.String()))}
	if len(c.Chain) > 0 {
		header = append(header, jws.Member("x5c", certificates(c.Chain)))
	}
	payload, disclosures, err := c.payload(random)
	if err != nil {
		return nil, fmt.Errorf("issuing a credential: %w", err)
	}
	token, err := jws.Sign(jws.Object(header...), jws.Object(payload...), key.SignRaw)
	if err != nil {
		return nil, fmt.Errorf("issuing a credential: %w", err)
	}
	token = append(token, '~')
	for _, d := range disclosures {
		token = append(append(token, d...), '~')
	}
	read, err := Parse(token)
	if err == nil {
		_, err = read.Credential()
	}
	if err != nil {
		return nil, fmt.Errorf("issuing a credential: %w", err)
	}
	return token, nil
}

func (c *Contents) payload(random io.Reader) ([]strictjson.Member, [][]byte, error) {
	payload := []strictjson.Member{
		jws.Member("iss", jws.Text(string(c.Province))),
		jws.Member("vct", jws.Text(typePrefix+c.Type)),
		jws.Member("iat", jws.Number(c.Issued)),
	}
	if !c.NotBefore.IsZero() {
		payload = append(payload, jws.Member("nbf", jws.Number(c.NotBefore)))
	}
	if !c.Expires.IsZero() {
		payload = append(payload, jws.Member("exp", jws.Number(c.Expires)))
	}
	if c.Holder != nil {
		payload = append(payload, jws.Member("cnf", jws.Object(jws.Member("jwk", c.Holder.jwk()))))
	}
	payload = append(payload, jws.Member(ownClaim, jws.Object(
		jws.Member("version", jws.Number(ownVersion)),
		jws.Member("anchor", jws.Text(c.Anchor)), jws.Member("authority", jws.Text(c.Authority)),
		jws.Member("handle", jws.Text(jws.Base64.EncodeToString(c.Handle[:]))))))
	payload = append(payload, c.Open...)
	if len(c.Hidden) == 0 {
		return payload, nil, nil
	}
	digests := strictjson.Value{Kind: strictjson.Array}
	var disclosures [][]byte
	for _, m := range c.Hidden {
		var salt [16]byte
		if _, err := io.ReadFull(random, salt[:]); err != nil {
			return nil, nil, fmt.Errorf("generating a salt: %w", err)
		}
		d := strictjson.Value{Kind: strictjson.Array, Items: []strictjson.Value{jws.Text(jws.Base64.EncodeToString(salt[:])), jws.Text(m.Name), m.Value}}
		encoded := jws.Base64.AppendEncode(nil, d.AppendTo(nil))
		disclosures = append(disclosures, encoded)
		digests.Items = append(digests.Items, jws.Text(SM3.sum(encoded)))
	}
	// Sorting hides which digest belongs to which claim (RFC 9901 section 4.2.4.1).
	sort.Slice(digests.Items, func(i, k int) bool { return digests.Items[i].Text < digests.Items[k].Text })
	return append(payload, jws.Member(hashName, jws.Text(string(SM3))), jws.Member(digestsName, digests)), disclosures, nil
}

// ErrNoDisclosure is returned by Present when the credential has no disclosure for a requested claim.
var ErrNoDisclosure = errors.New("the credential has no disclosure of this name")

// Present returns token with only the disclosures of the named fields. It drops array item disclosures and any key binding.
func Present(token []byte, names ...string) ([]byte, error) {
	parts := bytes.Split(token, []byte{'~'})
	if _, err := Parse(token); err != nil {
		return nil, fmt.Errorf("presenting a credential: %w", err)
	}
	out := append(bytes.Clone(parts[0]), '~')
	found := map[string]bool{}
	for i, part := range parts[1 : len(parts)-1] {
		d, err := readDisclosure(part, i)
		if err != nil {
			return nil, fmt.Errorf("presenting a credential: %w", err)
		}
		if !d.item && slices.Contains(names, d.name) {
			out = append(append(out, part...), '~')
			found[d.name] = true
		}
	}
	for _, name := range names {
		if !found[name] {
			return nil, fmt.Errorf("presenting a credential: %w: %q", ErrNoDisclosure, name)
		}
	}
	return out, nil
}

// Bind appends a holder's proof that is valid only for this presentation and verifier.
func Bind(presentation []byte, audience, nonce string, now trust.Time, holder *sm2sig.PrivateKey) ([]byte, error) {
	t, err := Parse(presentation)
	if err != nil {
		return nil, fmt.Errorf("binding a presentation: %w", err)
	}
	if t.Binding != nil {
		return nil, errors.New("binding a presentation: it is bound already")
	}
	if t.Holder == nil || t.Holder.sm2 == nil || !t.Holder.sm2.Equal(holder.Public()) {
		return nil, errors.New("binding a presentation: the credential is bound to another key")
	}
	proof, err := jws.Sign(
		jws.Object(jws.Member("alg", jws.Text("SM2")), jws.Member("typ", jws.Text(bindingType))),
		jws.Object(jws.Member("iat", jws.Number(now)), jws.Member("aud", jws.Text(audience)), jws.Member("nonce", jws.Text(nonce)), jws.Member("sd_hash", jws.Text(t.Hash.sum(presentation)))),
		holder.SignRaw)
	if err != nil {
		return nil, fmt.Errorf("binding a presentation: %w", err)
	}
	return append(bytes.Clone(presentation), proof...), nil
}

// certificates encodes x5c, which uses standard base64 unlike the rest of a JWT.
func certificates(chain [][]byte) strictjson.Value {
	v := strictjson.Value{Kind: strictjson.Array}
	for _, der := range chain {
		v.Items = append(v.Items, jws.Text(base64.StdEncoding.EncodeToString(der)))
	}
	return v
}
