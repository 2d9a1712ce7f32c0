//go:build integration

package issuer

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/cli/clitest"
	"github.com/hutong-project/hutong/cmd/internal/profile"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
)

const (
	police         = "11310000002420084Y"
	otherAuthority = "11310000002420164J"
	licence        = "1.2.156.3005.2.11100000000013338W011.11310000002420084Y.8.002.6"
	handle         = "000102030405060708090a0b0c0d0e0f"
)

// A workstation is a current directory and a remembered profile. Its node names the token's
// authority and rejects all other requests.
type workstation struct {
	*testing.T
	mu        sync.Mutex
	authority api.AuthorityProfile
	rejected  []string // paths

	responses map[string]any // by path; these requests are not rejected
}

func newWorkstation(t *testing.T) *workstation {
	d := &workstation{T: t, authority: api.AuthorityProfile{Province: "310000", Authority: police, Name: "上海市公安局"}}
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		d.mu.Lock()
		defer d.mu.Unlock()

		if response, exists := d.responses[r.URL.Path]; exists {
			w.Header().Set("Content-Type", "application/json")
			_ = json.NewEncoder(w).Encode(response)
			return
		}

		if r.URL.Path != "/v1/authority" {
			d.rejected = append(d.rejected, r.URL.Path)
			w.WriteHeader(http.StatusBadRequest)
			return
		}

		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(d.authority)
	}))

	t.Cleanup(node.Close)
	t.Chdir(t.TempDir())
	t.Setenv(keyfile.PassphraseEnvVar, "a passphrase for the tests")
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	_, err := profile.SaveDefault(&profile.Profile{
		Name:     "police",
		Province: "310000",
		Nodes:    []string{node.URL},
		Token:    "token",
	})
	if err != nil {
		t.Fatal(err)
	}

	return d
}

// runAndExpect runs `hutong issuer` and checks its exit code and a part of what it prints.
func (d *workstation) runAndExpect(line string, code int, want string) {
	d.Helper()
	var out strings.Builder
	got := clitest.Run(Command(), strings.Fields("issuer "+line), strings.NewReader(""), &out, &out)
	if got != code || !strings.Contains(out.String(), want) {
		d.Fatalf("issuer %s = %d\n%s\nwant %d and %q", line, got, &out, code, want)
	}
}

func (d *workstation) writeFile(name, text string) {
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		d.Fatal(err)
	}
}

// init takes the authority from the profile's token, and keeps the keys when it is repeated. Later
// commands refuse the token of a different authority. The fake node reports d.authority, at first
// the police, as the owner of the token, and rejects other requests unless d.responses has them.
func TestInitBesideTheProfile(t *testing.T) {
	d := newWorkstation(t)
	d.runAndExpect("init --authority "+otherAuthority, cli.ExitCouldNotRun, "the token belongs to authority "+police)
	d.runAndExpect("init", cli.ExitOK, "上海市公安局 ("+police+")")
	first, _ := authority.Load(".", keyfile.Protector{})
	for _, lost := range []string{authority.CSRFile, authority.RequestFile} { // the second is an interrupted init
		_ = os.Remove(lost)
		d.runAndExpect("init", cli.ExitOK, "issuer.csr")
		a, err := authority.Load(".", keyfile.Protector{})
		if err != nil {
			t.Fatalf("init without %s: %v", lost, err)
		}

		if !a.CredentialKey.Equal(first.CredentialKey) {
			t.Fatalf("init without %s: the credential key has changed", lost)
		}

		if !keydir.Exists(lost) {
			t.Fatalf("init without %s: the file was not written again", lost)
		}
	}

	d.runAndExpect("init --name other", cli.ExitCouldNotRun, "already contains the keys")
	d.runAndExpect("issue 11100000000013338W011 --claim 姓名=张三", cli.ExitOK, "HT1:")
	d.rejected = nil // the fake node could not list the code
	d.responses = map[string]any{"/v1/refusals": api.Refusals{}, "/v1/gaps": api.GapReport{}}
	d.runAndExpect("show", cli.ExitOK, "The authority signs its own statuses")

	d.authority.Authority = otherAuthority
	for _, line := range []string{
		"revoke --handle " + handle,
		"sync events.csv",
		"import ca.crl",
		"resend",
		"issue 11100000000013338W011 --register",
	} {
		d.runAndExpect(line, cli.ExitRefused,
			"belongs to authority "+police+" in 310000, but the token belongs to "+otherAuthority)
	}

	if len(d.rejected) > 0 || first.HasUnconfirmedChanges() {
		t.Errorf("with another authority's token: requests %v, outbox %v; want neither",
			d.rejected, first.HasUnconfirmedChanges())
	}

	t.Setenv(cli.TokenVariable, "token")
	d.runAndExpect("revoke --node http://127.0.0.1:1 --handle "+handle, cli.ExitCouldNotRun, "for authority "+police)
	d.runAndExpect("show --node http://127.0.0.1:1", cli.ExitCouldNotRun, "run `hutong issuer resend`")
}

// With a request file but no keys, revoke relies on the cluster to sign, which the cluster does not
// do for this authority.
func TestARequestAloneIsNotAKeyDirectory(t *testing.T) {
	d := newWorkstation(t)
	d.writeFile(authority.RequestFile, "{}")
	d.runAndExpect("revoke --handle "+handle, cli.ExitCouldNotRun, "the cluster does not sign for authority "+police)
}

// An argument is an identifier, a code or a file that contains a code. An empty selector means an
// error: for a missing file, a bare handle, and an identifier that is also a file's name.
func TestArgumentNamesTheCredential(t *testing.T) {
	d := newWorkstation(t)
	d.writeFile(licence+".txt", "HT1:FILE")
	d.writeFile("LOCAL:11100000000013338W011:"+police+":2", "HT1:FILE")
	for argument, want := range map[string]credentialSelector{
		licence:          {identifier: licence},
		"verbatim:A1":    {identifier: "verbatim:A1"},
		licence + ".txt": {text: "HT1:FILE"},
		"HT1:TEXT":       {text: "HT1:TEXT"},
		licence + ".ofd": {},
		handle:           {},
		"LOCAL:11100000000013338W011:" + police + ":2": {},
	} {
		var got credentialSelector
		err := got.parseArgument(new(cobra.Command), []string{argument})
		if got != want || (err != nil) != (want == credentialSelector{}) {
			t.Errorf("parseArgument(%s) = %+v, %v, want %+v", argument, got, err, want)
		}
	}
}

// sync keeps a state directory for each combination of authority, source and query, whatever the
// password. confirm finds the directory that holds a given ID. The fake node reports d.authority,
// at first the police, as the owner of the token, and rejects other requests, so every sync ends
// with an error.
func TestEachSourceHasItsState(t *testing.T) {
	d := newWorkstation(t)
	d.authority.Operated = true
	for name, text := range map[string]string{
		"a.url":       "postgres://u:SECRET@127.0.0.1/a",
		"renewed.url": "postgres://u:NEW@127.0.0.1/a",
		"b.url":       "postgres://u:SECRET@127.0.0.1/b",
		"a.sql":       "SELECT 1",
		"b.sql":       "SELECT 2",
		"a.csv":       "handle,status\n",
	} {
		d.writeFile(name, text)
	}

	// the node then rejects the connector's first request
	const (
		createsState = "new state directory"
		reusesState  = "\nstate directory"
	)
	for _, args := range []string{
		"a.url a.sql", "b.url a.sql", "a.url b.sql", "a.csv --whole",
	} {
		d.runAndExpect("sync "+args, cli.ExitCouldNotRun, createsState)
		d.runAndExpect("sync "+args, cli.ExitCouldNotRun, reusesState)
	}

	d.runAndExpect("sync renewed.url a.sql", cli.ExitCouldNotRun, reusesState)
	d.authority.Authority = otherAuthority
	d.runAndExpect("sync a.url a.sql", cli.ExitCouldNotRun, createsState)
	d.runAndExpect("sync a.url", cli.ExitCouldNotRun, "specify a database and a query")
	d.runAndExpect("sync a.csv", cli.ExitCouldNotRun, "pass --whole")
	d.runAndExpect("sync - --state s", cli.ExitCouldNotRun, "pass --whole")
	d.runAndExpect("sync - --whole", cli.ExitCouldNotRun, "--state")

	all, _ := filepath.Glob("b.sql*" + stateDirSuffix)
	d.writeFile(filepath.Join(all[0], "held"), "1-abc\n")
	d.runAndExpect("confirm 1-abd", cli.ExitCouldNotRun, "--state")
	d.runAndExpect("confirm 1-abc", cli.ExitOK, all[0])
}

// Every import fails here, and the error shows which kind of file the command recognised.
func TestImportTellsCRLsFromSeals(t *testing.T) {
	d := newWorkstation(t)
	d.authority.Operated = true
	d.writeFile("ended.csv", "sealCode,sealName,revocationTime,invalidType\n31010100000001,章,2020-11-20 17:00:00,1\n")
	d.writeFile("other.csv", "a,b\n1,2\n")
	d.writeFile("cut.crl", "\x30\x82\x01\x00")
	d.runAndExpect("import other.csv", cli.ExitRefused, "not a CRL, and no row has the heading status")
	d.runAndExpect("import cut.crl", cli.ExitRefused, "CRL: ")
	d.runAndExpect("import ended.csv ended.csv", cli.ExitCouldNotRun, "must be imported on its own")
	d.runAndExpect("import ended.csv", cli.ExitCouldNotRun, "role sealMaker")
}
