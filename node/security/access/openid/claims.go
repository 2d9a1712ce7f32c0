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

// maxNameBytes is the length limit of a name in bytes, as for sub in OpenID Connect Core, section
// 2.
const maxNameBytes = 255

// verifyClaims checks the claims of the ID token rawToken, whose signature covers payload, and
// returns the identity that they describe.
func (c *Client) verifyClaims(
	ctx context.Context,
	rawToken string,
	payload []byte,
	nonce string,
) (id session.Identity, err error) {
	var claims map[string]any
	if json.Unmarshal(payload, &claims) != nil {
		return id, CauseMalformed.Wrap(errors.New("the ID token is not a signed JWT"))
	}

	if _, ok := claims["sub"].(string); !ok {
		return id, CauseMalformed.Wrap(errors.New(`the claim "sub" of the ID token must be a string`))
	}

	token, err := c.parseAndCheckTimes(ctx, rawToken, payload)
	switch authorizedParty, hasAuthorizedParty := claims["azp"]; {
	case err != nil:
		return id, err
	case token.Issuer != c.cfg.Issuer:
		return id, CauseOtherIssuer.Wrap(fmt.Errorf("the ID token's issuer %.100q does not match api.oidc.issuer",
			token.Issuer))
	case !slices.Contains(token.Audience, c.cfg.ClientID),
		(hasAuthorizedParty || len(token.Audience) > 1) && authorizedParty != c.cfg.ClientID:
		return id, CauseOtherClient.Wrap(errors.New("the ID token was issued to a different client"))
	case token.Nonce != nonce:
		return id, CauseOtherAttempt.Wrap(errors.New("the ID token belongs to a different sign-in attempt"))
	}

	if id.Name, _ = claims[c.cfg.NameClaim].(string); id.Name == "" || len(id.Name) > maxNameBytes {
		return session.Identity{}, CauseNoName.Wrap(
			fmt.Errorf("the claim %q of the ID token must be a string of 1 to %d bytes",
				c.cfg.NameClaim, maxNameBytes),
		)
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

// parseAndCheckTimes parses the standard claims and checks only the times. The library's errors are
// untyped and may quote a claim, so the library's verifier runs twice: once without the time checks
// and once with them.
func (c *Client) parseAndCheckTimes(ctx context.Context, rawToken string, payload []byte) (*oidc.IDToken, error) {
	cfg := oidc.Config{SkipIssuerCheck: true, SkipClientIDCheck: true, SkipExpiryCheck: true, Now: c.cfg.Clock}
	for _, a := range allowedAlgorithms {
		cfg.SupportedSigningAlgs = append(cfg.SupportedSigningAlgs, string(a))
	}

	if _, err := oidc.NewVerifier("", verifiedPayload(payload), &cfg).Verify(ctx, rawToken); err != nil {
		return nil, CauseMalformed.Wrap(errors.New("a standard claim of the ID token has the wrong type"))
	}

	cfg.SkipExpiryCheck = false
	token, err := oidc.NewVerifier("", verifiedPayload(payload), &cfg).Verify(ctx, rawToken)
	if err != nil {
		return nil, CauseClock.Wrap(
			errors.New("the ID token has expired or is not yet valid; compare the clocks of this node and the provider"),
		)
	}

	return token, nil
}

// verifiedPayload is a payload that verifySignature has returned.
type verifiedPayload []byte

// VerifySignature implements oidc.KeySet.
func (v verifiedPayload) VerifySignature(context.Context, string) ([]byte, error) { return v, nil }
