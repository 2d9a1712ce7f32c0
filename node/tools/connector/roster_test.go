package connector

import (
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/tools/connector/authority"
	"github.com/hutong-project/hutong/node/tools/connector/remote"
	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/trust/trusttest"
)

var (
	errBadRow   = errors.New("a bad row")
	errNodeDown = remote.MarkTransient(errors.New("the node is down"))
)

// newOfflineStore returns the connector of a store without a node, whose authorities have the given codes. The
// builder receives the log.
func newOfflineStore(t *testing.T, export string, codes ...string) (*Connector, *strings.Builder) {
	log := new(strings.Builder)
	var profiles []Profile
	c := trusttest.Must(Open(Config{
		Source:   source.File{Content: strings.NewReader(export)},
		StateDir: t.TempDir(),
		Log:      slog.New(slog.NewTextHandler(log, nil)),
		Profiles: func() ([]Profile, error) { return profiles, nil },
	}))
	t.Cleanup(func() { c.Close() })

	for _, code := range codes {
		profiles = append(profiles, Profile{Token: code})
		c.table.(*store).codesByToken[code] = code
	}

	trusttest.Must(0, c.table.refresh(t.Context()))
	return c, log
}

// assertLogged checks that the log contains want, or is empty if want is.
func assertLogged(t *testing.T, name string, log *strings.Builder, want string) {
	t.Helper()
	if got := log.String(); (got == "") != (want == "") || !strings.Contains(got, want) {
		t.Errorf("%s: log = %q, want %q", name, got, want)
	}
}

// The code becomes the name of a directory and the prefix of keys.
func TestStoreAcceptsOnlyPlainAuthorityCodes(t *testing.T) {
	// The fake node takes the token for the authority's code.
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		code := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
		_ = json.NewEncoder(w).Encode(api.AuthorityProfile{Province: "310000", Authority: code})
	}))
	defer node.Close()

	remoteNode := &remote.Node{Client: trusttest.Must(client.New(node.URL, client.Config{}))}
	plainCode := trusttest.AuthorityCode("310000", 1)
	for code, wantAccepted := range map[string]bool{
		plainCode:             true,
		plainCode + "/branch": false,
		"..":                  false,
		"office":              false, // would collide with OFFICE on some file systems
	} {
		got, err := fetchAuthorityCode(t.Context(), remoteNode, code)
		if wantAccepted && (got != code || err != nil) {
			t.Errorf("fetchAuthorityCode() = %q, %v, want %q", got, err, code)
		}

		if !wantAccepted && (err == nil || !strings.Contains(err.Error(), "no credit code")) {
			t.Errorf("fetchAuthorityCode() for %q = %v, want a refusal of the code", code, err)
		}
	}
}

func TestChangesOfMembersAreLogged(t *testing.T) {
	c, log := newOfflineStore(t, "", "A", "B")
	two := c.table.members()
	one := &members{authorities: two.authorities[:1], byCode: map[string]*authority.Authority{"A": two.byCode["A"]}}
	withProfile := func(err error) *members { return &members{unusableProfiles: []Profile{{Name: "a", Err: err}}} }
	for _, test := range []struct {
		name          string
		before, after *members
		want          string
	}{
		{"the start", &members{}, two, ""},
		{"no change", two, two, ""},
		{"a new profile", one, two, "now connected"},
		{"a removed profile", two, one, "no longer has a usable profile"},
		{"a refused profile", withProfile(errNodeDown), withProfile(errBadRow), "cannot use a profile"},
		{"the same again", withProfile(errBadRow), withProfile(errBadRow), ""},
		{"an outage of the node", &members{}, withProfile(errNodeDown), ""},
	} {
		log.Reset()
		logMemberChanges(c.cfg.Log, test.before, test.after)
		assertLogged(t, test.name, log, test.want)
	}
}
