package province

import (
	"fmt"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/settings"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func TestTokensLosingTheirKey(t *testing.T) {
	key := fmt.Sprintf("%x", trusttest.NewKey().Public().Point())
	newDocument := func(token, keys string) settings.Document {
		return settings.Document{
			Access: []access.Principal{{Name: token}},
			Shared: "api: {sharing: {clientKeys: {" + keys + "}}}",
		}
	}

	last := &settings.SignedDocument{Document: newDocument("old", "old: "+key)}
	for _, c := range []struct {
		token, keys string
		want        []string
	}{
		{"old", "new: " + key, []string{"old"}},
		{"new", "new: " + key, nil},
		{"old", `old: ""`, nil},
	} {
		if got := TokensLosingTheirKey(last, newDocument(c.token, c.keys)); !slices.Equal(got, c.want) {
			t.Errorf("token %s with keys {%s}: names = %q, want %q", c.token, c.keys, got, c.want)
		}
	}
}
