package node

import (
	"testing"

	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// oneCaller accepts any token as that of one principal.
type oneCaller access.Principal

func (p oneCaller) Principal(string) (access.Principal, error) { return access.Principal(p), nil }

func TestFollowerForwardsTheCRLsOfAnyAuthority(t *testing.T) {
	for _, c := range []struct {
		who       oneCaller
		authority string
		allowed   bool
	}{
		{oneCaller{Role: access.RoleAuthority, Authority: "A"}, statuslog.CRLAuthority, true},
		{oneCaller{Role: access.RoleAuthority, Authority: "A"}, "B", false},
		{oneCaller{Role: access.RoleRequester, Office: "A"}, statuslog.CRLAuthority, false},
	} {
		if err := newAuthorizeFunc(c.who)("", c.authority); (err == nil) != c.allowed {
			t.Errorf("permit(%+v, %q) = %v, want allowed: %v", c.who, c.authority, err, c.allowed)
		}
	}
}
