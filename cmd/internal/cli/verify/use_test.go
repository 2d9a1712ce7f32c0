//go:build integration

package verify

import (
	"encoding/pem"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/profile"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// startEchoNode starts a server that answers with its name and the token that it got.
func startEchoNode(t *testing.T, name string, start func(*httptest.Server)) *httptest.Server {
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, name+" got "+r.Header.Get("Authorization"))
	}))

	s.Config.ErrorLog = log.New(io.Discard, "", 0)
	start(s)
	t.Cleanup(s.Close)
	return s
}

// runHutong runs a command line, which may begin with a variable, and returns all output. `hutong
// backup` prints the response of a node from startEchoNode.
func runHutong(t *testing.T, line string) string {
	args := strings.Fields(line)
	if name, value, ok := strings.Cut(args[0], "="); ok {
		t.Setenv(name, value)
		defer t.Setenv(name, "")
		args = args[1:]
	}

	c := cli.MarkMutating(cli.Command("backup", cobra.NoArgs, ""))
	cli.DirFlag(c, "")
	cli.WithNode(c, cli.OperatorTokenUsage, func(n *client.Client, token string, _ []string) error {
		_, err := n.Snapshot(c.Context(), token, c.OutOrStdout())
		return err
	})

	var out strings.Builder
	cli.Run(
		cli.Root(c, UseCommand(), Command(), QueryCommand()),
		append([]string{"--lang=en"}, args...),
		nil,
		&out,
		&out,
	)
	return out.String()
}

// The steps run in order, and show which node and token a command uses. A profile's token goes only
// to that profile's nodes. Each fake node responds with "NAME got AUTHORIZATION", which the command
// prints.
func TestProfilesChooseNodeAndToken(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	for _, name := range cli.OverridingEnvVars() {
		t.Setenv(name, "")
	}

	own := startEchoNode(t, "own", (*httptest.Server).StartTLS)
	other := startEchoNode(t, "other", (*httptest.Server).StartTLS)
	plain := startEchoNode(t, "plain", (*httptest.Server).Start)
	gone := startEchoNode(t, "gone", (*httptest.Server).Start)
	gone.Close()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: own.Certificate().Raw}) // that of all test servers
	police := &profile.Profile{Name: "police", Nodes: []string{own.URL}, CA: string(ca), Token: "secret-1"}
	hall := &profile.Profile{Name: "hall", Nodes: []string{plain.URL}, Token: "secret-3"}
	if err := os.Mkdir("hall", 0o700); err != nil {
		t.Fatal(err)
	}

	for name, content := range map[string][]byte{
		"ca.pem":                   ca,
		"token":                    []byte("secret-2\r\n"),
		"police.profile":           trusttest.Must(profile.Marshal(police)),
		"hall/" + profile.FileName: trusttest.Must(profile.Marshal(hall)),
		"hall/province.json":       nil,
	} {
		if err := os.WriteFile(name, content, 0o600); err != nil {
			t.Fatal(err)
		}
	}

	placeholders := strings.NewReplacer(
		"OWN_AS_HTTP", "http://"+own.Listener.Addr().String(),
		"OWN_BY_NAME", strings.Replace(own.URL, "127.0.0.1", "localhost", 1),
		"PLAIN_AS_HTTPS", "https://"+plain.Listener.Addr().String(),
		"OWN", own.URL,
		"OTHER", other.URL,
		"PLAIN", plain.URL,
		"GONE", gone.URL,
	)
	for _, step := range []struct{ line, want string }{
		{"use", "no profile is in effect"},
		{"backup", "no node is configured; run `hutong use FILE`"},
		{"verify receipt HT1:X", "or pass --node URL; to verify offline, pass --registry DIR"},
		{"use police.profile", "police"},
		{"use", "hutong.profile"},
		{"use -o json", `"hasToken":true`},
		{"backup", "at OWN (profile police)\nown got Bearer secret-1"},
		{"backup --node OWN/", "own got Bearer secret-1"},
		{"backup --token-file token", "own got Bearer secret-2"},
		{"HUTONG_TOKEN=variable backup", "own got Bearer variable"},
		{"HUTONG_TOKEN=variable use", "take precedence: HUTONG_TOKEN"},
		{"backup --dir hall", "at PLAIN (profile hall)\nplain got Bearer secret-3"},

		{"backup --node PLAIN", "is sent only to that profile's nodes"},
		{"HUTONG_NODE=PLAIN backup", "is sent only to that profile's nodes"},
		{"backup --node OWN --node OTHER --cacert ca.pem", "is sent only to that profile's nodes"},
		{"backup --node OTHER --token-file token", "OTHER: the server's certificate is not from a trusted CA"},
		{
			"HUTONG_NODE=PLAIN backup --node OTHER --token-file token --cacert ca.pem",
			"at node OTHER\nother got Bearer secret-2",
		},

		{"backup --token-file token --node OWN_AS_HTTP", "use https:// in its address"},
		{"backup --token-file token --node PLAIN_AS_HTTPS", "start its address with http://"},
		{"backup --token-file token --node OWN_BY_NAME --cacert ca.pem", `127.0.0.1 ::1", not for this host`},
		{"backup --token-file token --node GONE", "; is a node running there?"},
		{"verify HT1:X --record r", "--record requires --registry"},
		{"query mend", "must be an operation: status, compare"},
		{"query status", "usage: `hutong query status IDENTIFIER`"},
		{"query status x --out f", "status does not accept --out"},
		{"query copy x", "this command requires --out, --purpose"},

		{"use nowhere.profile", "expected the name of one existing profile"},
		{"use token", "token is not a profile"},
		{"use OTHER --cacert token", "the CA must consist of PEM"},
		{"use --token-file token", "require a profile or a node address"},
		{"backup", "own got Bearer secret-1"}, // no refusal has changed the profile
		{"HUTONG_TOKEN=variable use OTHER --cacert ca.pem", "OTHER"},
		{"backup", "no access token"},
		{"use OTHER --cacert ca.pem --token-file token --name second", "second"},
		{"backup", "(profile second)\nother got Bearer secret-2"},
		{"use --forget", "deleted "},
		{"use --forget", "there is no saved profile"},
		{"backup", "no node is configured"},

		{"cd hall", ""}, // as if it came in an archive
		{"backup", "plain got Bearer secret-3"},
		{"verify HT1:X", "NOT READ"},
		{"query status x", "no node is configured"},
		{"HUTONG_TOKEN=variable backup", "refusing to send a token or login from elsewhere"},
		{"backup --token-file ../token", "refusing to send a token or login from elsewhere"},
		{"backup --token-file ../token --dir .", "plain got Bearer secret-2"},
		{"use ../police.profile", "police"},
		{"backup", "own got Bearer secret-1"},
		{"use PLAIN", "PLAIN"},
		{"backup", "plain got Bearer secret-3"},
		{"HUTONG_TOKEN=variable backup", "plain got Bearer variable"},
	} {
		if dir, ok := strings.CutPrefix(step.line, "cd "); ok {
			t.Chdir(dir)
			continue
		}

		got := runHutong(t, placeholders.Replace(step.line))
		want := placeholders.Replace(step.want)
		if !strings.Contains(got, want) || strings.Contains(got, "secret") != strings.Contains(want, "secret") {
			t.Errorf("hutong %s printed %q, want %q in it, and no other token", step.line, got, want)
		}
	}
}
