package openid

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/coreos/go-oidc/v3/oidc"

	"github.com/hutong-project/hutong/node/security/access/session"
)

// maxName is the length limit of a name in bytes, as for sub in OpenID Connect Core, section 2.
const maxName = 255

// identityOf checks the claims of the ID token raw, whose signature covers payload, and returns
// whom they name.
func (c *Client) identityOf(
	ctx context.Context,
	raw string,
	payload []byte,
	nonce string,
) (id session.Identity, err error) {
	var claims map[string]any
	if json.Unmarshal(payload, &claims) != nil {
		return id, Malformed.Wrap(errors.New("the ID token is not a signed JWT"))
	}

	if _, ok := claims["sub"].(string); !ok {
		return id, Malformed.Wrap(errors.New(`the claim "sub" of the ID token is not a text`))
	}

	token, err := c.inForce(ctx, raw, payload)
	switch party, named := claims["azp"]; {
	case err != nil:
		return id, err
	case token.Issuer != c.cfg.Issuer:
		return id, OtherIssuer.Wrap(fmt.Errorf("the issuer of the ID token is %.100q, want api.oidc.issuer",
			token.Issuer))
	case !slices.Contains(token.Audience, c.cfg.ClientID),
		(named || len(token.Audience) > 1) && party != c.cfg.ClientID:
		return id, OtherClient.Wrap(errors.New("the ID token was issued to another client"))
	case token.Nonce != nonce:
		return id, OtherAttempt.Wrap(errors.New("the ID token belongs to another attempt"))
	}

	if id.Name, _ = claims[c.cfg.NameClaim].(string); id.Name == "" || len(id.Name) > maxName {
		return session.Identity{}, NoName.Wrap(fmt.Errorf("the claim %q of the ID token is not a text of 1 to %d bytes",
			c.cfg.NameClaim, maxName))
	}

	if name, ok := claims["name"].(string); ok {
		id.DisplayName = fmt.Sprintf("%.40s", name)
	}

	groups, ok := claims[c.cfg.GroupsClaim].([]any)
	if !ok {
		groups = []any{claims[c.cfg.GroupsClaim]} // some providers send a single group as a string
	}

	for _, group := range groups {
		if name, ok := group.(string); ok {
			id.Groups = append(id.Groups, name)
		}
	}

	return id, nil
}

// inForce parses the standard claims and checks only the times. The library's errors have no types
// and may quote a claim, so it runs once without the times and once with them.
func (c *Client) inForce(ctx context.Context, raw string, payload []byte) (*oidc.IDToken, error) {
	cfg := oidc.Config{SkipIssuerCheck: true, SkipClientIDCheck: true, SkipExpiryCheck: true, Now: c.cfg.Clock}
	for _, a := range algorithms {
		cfg.SupportedSigningAlgs = append(cfg.SupportedSigningAlgs, string(a))
	}

	if _, err := oidc.NewVerifier("", verified(payload), &cfg).Verify(ctx, raw); err != nil {
		return nil, Malformed.Wrap(errors.New("a standard claim of the ID token has the wrong type"))
	}

	cfg.SkipExpiryCheck = false
	token, err := oidc.NewVerifier("", verified(payload), &cfg).Verify(ctx, raw)
	if err != nil {
		return nil, Clock.Wrap(
			errors.New(
				"the ID token has expired or is not yet valid; compare the clocks of this node and the provider",
			),
		)
	}

	return token, nil
}

// verified is a payload that verifySignature has returned.
type verified []byte

// VerifySignature implements oidc.KeySet.
func (v verified) VerifySignature(context.Context, string) ([]byte, error) { return v, nil }
