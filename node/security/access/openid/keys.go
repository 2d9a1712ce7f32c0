package openid

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/go-jose/go-jose/v4"
)

// algorithms are those of ID tokens. SM2 has no registered name or signature format in JOSE, and
// HMAC would make the client's secret a signing key.
var algorithms = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512,
	jose.EdDSA,
}

// verifySignature returns the payload of an ID token that a published key has signed. It fetches
// the keys each time: sign-ins are rare, and a key that the provider withdraws then ends at once.
func (c *Client) verifySignature(ctx context.Context, provider *oidc.Provider, raw string) ([]byte, error) {
	token, err := jose.ParseSignedCompact(raw, algorithms)
	if other, ok := errors.AsType[*jose.ErrUnexpectedSignatureAlgorithm](err); ok {
		return nil, Algorithm.Wrap(fmt.Errorf(
			"the ID token is signed with %.20q; set this client to RS256, PS256, ES256 or EdDSA at the provider",
			other.Got,
		))
	}

	if err != nil {
		return nil, Malformed.Wrap(errors.New("the ID token is not a signed JWT"))
	}

	published, err := c.fetchKeys(ctx, provider)
	if err != nil {
		return nil, err
	}

	usable := 0
	for _, entry := range published {
		if key := keyFor(token.Signatures[0].Header, entry); key != nil {
			usable++
			if payload, err := token.Verify(key); err == nil {
				return payload, nil
			}
		}
	}

	return nil, Signature.Wrap(fmt.Errorf("no key of the provider verifies the ID token; usable keys: %d of %d",
		usable, len(published)))
}

// fetchKeys returns the entries of the provider's JWK Set, unparsed.
func (c *Client) fetchKeys(ctx context.Context, provider *oidc.Provider) ([]json.RawMessage, error) {
	var document struct {
		Address string `json:"jwks_uri"`
	}
	_ = provider.Claims(&document) // discovery has parsed it
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, document.Address, nil)
	if err != nil || document.Address == "" {
		return nil, Discovery.Wrap(errors.New("the discovery document has no usable jwks_uri"))
	}

	response, err := c.http.Do(request)
	if err != nil {
		return nil, unreachable(err)
	}
	defer response.Body.Close()

	var set struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if response.StatusCode != http.StatusOK || json.NewDecoder(response.Body).Decode(&set) != nil || set.Keys == nil {
		return nil, KeySet.Wrap(fmt.Errorf("the provider's jwks_uri has no JWK Set: status %d", response.StatusCode))
	}

	return set.Keys, nil
}

// keyFor returns the public key in an entry of a JWK Set. It returns nil if the entry is not for a
// token with that header, or is not understood: RFC 7517, 5 says to ignore such an entry and use
// the others.
func keyFor(header jose.Header, entry []byte) any {
	// The library gets only these members. It would refuse a good key for an SM2 certificate in x5c.
	var k struct {
		ID        string `json:"kid,omitempty"`
		Use       string `json:"use,omitempty"`
		Algorithm string `json:"alg,omitempty"`
		Type      string `json:"kty"`
		Curve     string `json:"crv,omitempty"`
		X         string `json:"x,omitempty"`
		Y         string `json:"y,omitempty"`
		N         string `json:"n,omitempty"`
		E         string `json:"e,omitempty"`
	}
	if json.Unmarshal(entry, &k) != nil || (header.KeyID != "" && k.ID != header.KeyID) ||
		(k.Use != "" && k.Use != "sig") || (k.Algorithm != "" && k.Algorithm != header.Algorithm) {
		return nil
	}

	var key jose.JSONWebKey
	if public, err := json.Marshal(k); err != nil || key.UnmarshalJSON(public) != nil || !key.IsPublic() {
		return nil
	}

	return key.Key
}
