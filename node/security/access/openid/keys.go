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

// allowedAlgorithms lists the signature algorithms accepted for ID tokens. SM2 has no registered
// name or signature format in JOSE, and HMAC would make the client's secret a signing key.
var allowedAlgorithms = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512,
	jose.EdDSA,
}

// verifySignature returns the payload of an ID token that a published key has signed. It fetches
// the keys each time: sign-ins are rare, and a key that the provider withdraws then stops being
// accepted immediately.
func (c *Client) verifySignature(ctx context.Context, provider *oidc.Provider, rawToken string) ([]byte, error) {
	token, err := jose.ParseSignedCompact(rawToken, allowedAlgorithms)
	if algErr, ok := errors.AsType[*jose.ErrUnexpectedSignatureAlgorithm](err); ok {
		return nil, CauseAlgorithm.Wrap(fmt.Errorf("the ID token is signed with the unsupported algorithm %.20q; set this client to RS256, PS256, ES256 or EdDSA at the provider",
			algErr.Got))
	}

	if err != nil {
		return nil, CauseMalformed.Wrap(errors.New("the ID token is not a signed JWT"))
	}

	publishedKeys, err := c.fetchKeys(ctx, provider)
	if err != nil {
		return nil, err
	}

	usableCount := 0
	for _, entry := range publishedKeys {
		if key := parseMatchingKey(token.Signatures[0].Header, entry); key != nil {
			usableCount++
			if payload, err := token.Verify(key); err == nil {
				return payload, nil
			}
		}
	}

	return nil, CauseSignature.Wrap(
		fmt.Errorf("none of the provider's keys verifies the ID token; usable keys: %d of %d",
			usableCount, len(publishedKeys)),
	)
}

// fetchKeys returns the entries of the provider's JWK Set, unparsed.
func (c *Client) fetchKeys(ctx context.Context, provider *oidc.Provider) ([]json.RawMessage, error) {
	var discoveryDoc struct {
		Address string `json:"jwks_uri"`
	}
	_ = provider.Claims(&discoveryDoc) // already parsed successfully during discovery
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, discoveryDoc.Address, nil)
	if err != nil || discoveryDoc.Address == "" {
		return nil, CauseDiscovery.Wrap(errors.New("the discovery document has no usable jwks_uri"))
	}

	response, err := c.httpClient.Do(request)
	if err != nil {
		return nil, wrapTransportError(err)
	}
	defer response.Body.Close()

	var set struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if response.StatusCode != http.StatusOK || json.NewDecoder(response.Body).Decode(&set) != nil || set.Keys == nil {
		return nil, CauseKeySet.Wrap(
			fmt.Errorf("the provider's jwks_uri did not return a JWK Set: status %d", response.StatusCode),
		)
	}

	return set.Keys, nil
}

// parseMatchingKey returns the public key in an entry of a JWK Set. It returns nil if the entry is
// not for a token with that header, or is not understood: RFC 7517, 5 says to ignore such an entry
// and use the others.
func parseMatchingKey(header jose.Header, entry []byte) any {
	// The library gets only these members. It would otherwise refuse a valid key because of an SM2
	// certificate in x5c.
	var jwk struct {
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
	if json.Unmarshal(entry, &jwk) != nil {
		return nil
	}

	hasOtherID := header.KeyID != "" && jwk.ID != header.KeyID
	hasOtherUse := jwk.Use != "" && jwk.Use != "sig"
	hasOtherAlgorithm := jwk.Algorithm != "" && jwk.Algorithm != header.Algorithm
	if hasOtherID || hasOtherUse || hasOtherAlgorithm {
		return nil
	}

	var key jose.JSONWebKey
	if publicJSON, err := json.Marshal(jwk); err != nil || key.UnmarshalJSON(publicJSON) != nil || !key.IsPublic() {
		return nil
	}

	return key.Key
}
