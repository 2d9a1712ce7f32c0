package httpapi

import (
	"net/http"

	"github.com/hutong-project/hutong/node/access"
)

// A policy decides whether a call may proceed. If it checks an access token, it sets c.principal.
type policy func(c *call) error

// The policies that require an access token.
var (
	operatorOnly        = requireToken(access.Principal.Operator, errNotOperator)
	authorityOnly       = requireToken(func(p access.Principal) bool { return p.Authority != "" }, errOtherAuthority)
	authorityOrOperator = requireToken(func(p access.Principal) bool { return p.Authority != "" || p.Operator() }, errOnlyUses)
	authorityOrHolders  = requireToken(access.Principal.MaySeeUses, errUsesForbidden)
	askersOnly          = requireToken(func(p access.Principal) bool { return p.Asker() != "" }, forbidden("This requires the access token of an authority or an asker"))
	holdersOnly         = requireToken(access.Principal.Holders, forbidden("This requires the access token of the holder platform"))
)

func anyone(*call) error { return nil }

// anonymousOrOperator accepts calls without a token. It rejects a wrong token, so that the client does not silently get less detail.
func anonymousOrOperator(c *call) error {
	if c.r.Header.Get("Authorization") == "" {
		return nil
	}
	return operatorOnly(c)
}

func requireToken(allowed func(access.Principal) bool, forbidden error) policy {
	return func(c *call) (err error) {
		if c.principal, err = c.tokens.Principal(bearerToken(c.r)); err == nil && !allowed(c.principal) {
			return forbidden
		}
		return err
	}
}

func bearerToken(r *http.Request) string { return access.BearerToken(r.Header.Get("Authorization")) }
