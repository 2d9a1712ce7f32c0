package access

import (
	"slices"
	"testing"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// Two principals are one person if they share a normalized name, a certificate subject or a key.
func TestOnePersonSharesAnIdentity(t *testing.T) {
	w := trusttest.NewWorld(trusttest.Config{})
	first := w.Root.NewSubordinate("li").Certificate
	renewed := w.Root.NewSubordinate("li").Certificate
	other := w.Root.NewSubordinate("wang").Certificate
	renamed := *first
	renamed.RawSubject = other.RawSubject
	li := Principal{Name: "Li Wei", enrolledCert: first}
	for what, c := range map[string]struct {
		p    Principal
		want bool
	}{
		"another spelling": {Principal{Name: "ｌｉwei"}, true},
		"a declared name":  {Principal{Name: "a", Person: "li wei"}, true},
		"the same subject": {Principal{Name: "a", enrolledCert: renewed}, true},
		"the same key":     {Principal{Name: "a", enrolledCert: &renamed}, true},
		"a colleague":      {Principal{Name: "wang", enrolledCert: other}, false},
	} {
		got := slices.ContainsFunc(c.p.IdentityDigests(), func(d trust.Digest) bool {
			return slices.Contains(li.IdentityDigests(), d)
		})
		if got != c.want {
			t.Errorf("%s: one person = %t, want %t", what, got, c.want)
		}
	}
}
