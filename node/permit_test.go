package node

import (
	"testing"

	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// fixedPrincipal accepts any token as that of one principal.
type fixedPrincipal access.Principal

func (p fixedPrincipal) Principal(string) (access.Principal, error) { return access.Principal(p), nil }

func TestFollowerForwardsTheCRLsOfAnyAuthority(t *testing.T) {
	for _, c := range []struct {
		who       fixedPrincipal
		authority string
		allowed   bool
	}{
		{fixedPrincipal{Role: access.RoleAuthority, Authority: "A"}, statuslog.CRLAuthority, true},
		{fixedPrincipal{Role: access.RoleAuthority, Authority: "A"}, "B", false},
		{fixedPrincipal{Role: access.RoleRequester, Office: "A"}, statuslog.CRLAuthority, false},
	} {
		if err := newAuthorizeFunc(c.who)("", c.authority); (err == nil) != c.allowed {
			t.Errorf("permit(%+v, %q) = %v, want allowed: %v", c.who, c.authority, err, c.allowed)
		}
	}
}
