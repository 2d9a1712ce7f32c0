package connector

import (
	"strings"
	"testing"
)

func TestCheckAuthority(t *testing.T) {
	for _, c := range []struct {
		ofState, ofToken string
		operated         bool
		want             string // in the error
	}{
		{"", own, true, ""},
		{"310000 " + own, own, true, ""},
		{"310000 " + own, neighbour, true, "belongs to"},
		{"", stranger, true, "no anchor"},
		{"", own, false, "signs for itself"},
	} {
		a := testParser().authority
		a.Authority = c.ofToken
		a.Operated = c.operated
		connector := Connector{store: &store{progress: progress{Authority: c.ofState}}}
		err := connector.checkAuthority(a)
		if (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
			t.Errorf("checkAuthority(%+v) = %v", c, err)
		}
	}
}
