package province

import (
	"fmt"
	"testing"

	"github.com/emmansun/gmsm/sm2"

	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/settings"
)

func TestLiveTokenKeepsItsClientKey(t *testing.T) {
	curve := sm2.P256().Params()
	key := fmt.Sprintf("04%064x%064x", curve.Gx, curve.Gy)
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
