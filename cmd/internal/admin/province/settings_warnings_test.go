package province

import (
	"fmt"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/settings"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// The last settings have one token, which is named "old" and has a key.
func TestSettingsWarnings(t *testing.T) {
	key := fmt.Sprintf("%x", trusttest.NewKey().Public().Point())
	withKeys := func(keys string) string { return "api: {sharing: {clientKeys: {" + keys + "}}}" }
	blockingZhejiangOffice := func(province string) string {
		return fmt.Sprintf("services: {requesters: [{province: %q, authority: %q, blocked: true}]}",
			province, trusttest.AuthorityCode("330000", 1))
	}

	newDocument := func(token, shared string) settings.Document {
		return settings.Document{Access: []access.Principal{{Name: token}}, Shared: shared}
	}

	last := &settings.SignedDocument{Document: newDocument("old", withKeys("old: "+key))}
	for name, c := range map[string]struct{ token, shared, want string }{
		"nothing changes":                {"old", withKeys("old: " + key), ""},
		"the token and its key are new":  {"new", withKeys("new: " + key), ""},
		"the default key takes over":     {"old", "api: {sharing: {publicKey: " + key + "}}", ""},
		"the entry is removed":           {"old", withKeys(""), `"old" loses its key`},
		"the entry loses its value":      {"old", withKeys(`old: ""`), `"old" loses its key`},
		"only the token is renamed":      {"new", withKeys("old: " + key), `entry for "old", but no token`},
		"an office under its province":   {"old", blockingZhejiangOffice("330000"), ""},
		"an office under the wrong code": {"old", blockingZhejiangOffice("310000"), "belongs to 330000"},
	} {
		warnings := SettingsWarnings(last, newDocument(c.token, c.shared), nil)
		if (len(warnings) == 0) != (c.want == "") || !strings.Contains(fmt.Sprint(warnings), c.want) {
			t.Errorf("%s: warnings = %v, want %q", name, warnings, c.want)
		}
	}
}
