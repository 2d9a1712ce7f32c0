package connector

import (
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/registry/list"
)

func TestCheckAuthority(t *testing.T) {
	for _, c := range []struct {
		name             string
		ofState, ofToken string
		operated         bool
		want             string // in the error
	}{
		{"new state", "", localAuthority, true, ""},
		{"same authority", "310000 " + localAuthority, localAuthority, true, ""},
		{"state of another authority", "310000 " + localAuthority, listedAuthority, true, "belongs to"},
		{"unlisted authority", "", unlistedAuthority, true, "no anchor"},
		{"authority signs for itself", "", localAuthority, false, "signs its own batches"},
	} {
		t.Run(c.name, func(t *testing.T) {
			a := newParserWithKeys().authorityInfo
			a.Authority = c.ofToken
			a.Operated = c.operated
			if c.ofToken != unlistedAuthority {
				a.Anchors = []list.Anchor{{Authority: c.ofToken}}
			}

			tenant := tenant{cfg: &Config{}, store: &store{syncState: syncState{Authority: c.ofState}}}
			err := tenant.checkAuthority(a)
			if (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
				t.Errorf("checkAuthority(%+v) = %v", c, err)
			}
		})
	}
}
