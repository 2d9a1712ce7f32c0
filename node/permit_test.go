package node

import (
	"testing"

	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// fixedPrincipal accepts any token as that of one principal.
type fixedPrincipal access.Principal

func (p fixedPrincipal) Principal(string) (access.Principal, error) { return access.Principal(p), nil }

// Any authority's token may forward a CRL batch, but not a different authority's batch. A
// requester's token may not forward a CRL batch.
func TestFollowerForwardsTheCRLsOfAnyAuthority(t *testing.T) {
	const anyToken = "" // fixedPrincipal ignores it

	for _, c := range []struct {
		who       fixedPrincipal
		authority string
		allowed   bool
	}{
		{fixedPrincipal{Role: access.RoleAuthority, Authority: "A"}, statuslog.CRLAuthority, true},
		{fixedPrincipal{Role: access.RoleAuthority, Authority: "A"}, "B", false},
		{fixedPrincipal{Role: access.RoleRequester, Office: "A"}, statuslog.CRLAuthority, false},
	} {
		if err := newAuthorizeFunc(c.who)(anyToken, c.authority); (err == nil) != c.allowed {
			t.Errorf("authorize(%+v, %q) = %v, want allowed: %v", c.who, c.authority, err, c.allowed)
		}
	}
}
