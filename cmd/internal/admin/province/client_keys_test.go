package province

import (
	"fmt"
	"testing"

	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/settings"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func TestLiveTokenKeepsItsClientKey(t *testing.T) {
	key := fmt.Sprintf("%x", trusttest.NewKey().Public().Point())
	newDocument := func(token, keys string) settings.Document {
		return settings.Document{
			Access: []access.Principal{{Name: token}},
			Shared: "api: {sharing: {clientKeys: {" + keys + "}}}",
		}
	}

	p := Province{Membership: &Membership{}}
	last := &settings.SignedDocument{Document: newDocument("old", "old: "+key)}
	for _, c := range []struct {
		token, keys string
		wantErr     bool
	}{
		{"old", "new: " + key, true},
		{"new", "new: " + key, false},
		{"old", `old: ""`, false},
	} {
		if err := p.CheckDroppedClientKeys(last, newDocument(c.token, c.keys)); (err != nil) != c.wantErr {
			t.Errorf("token %s with keys {%s}: error = %v, want an error: %t", c.token, c.keys, err, c.wantErr)
		}
	}
}
