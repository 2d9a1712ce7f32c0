package main

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/founding"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	provincecli "github.com/hutong-project/hutong/cmd/internal/cli/province"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// These tests are here because cli/province links Pebble, and so has no untagged test program.

// createKeyDirectory changes to a directory with the key directory sh of an admitted province, whose
// lists need two signatures, and the request of the authority police.
func createKeyDirectory(t *testing.T) {
	t.Chdir(t.TempDir())
	protector := keyfile.Protector{Passphrase: []byte("a passphrase of the tests"), Rounds: 1}
	t.Setenv(keyfile.PassphraseEnvVar, string(protector.Passphrase))
	t.Setenv("HUTONG_LANG", "en")
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())

	p := trusttest.Must(province.Create("sh", protector, province.Options{
		Code:          "310000",
		NodeAddresses: []province.Addresses{{Host: "127.0.0.1", Raft: 7101, P2P: 7201, API: 8101}},
		ListKeyCount:  2,
		ListThreshold: 2,
	}))
	request := trusttest.Must(os.ReadFile(filepath.Join("sh", province.RequestFile)))

	options := coordinator.Options{OperatorName: "国家政务服务平台"}
	centre := trusttest.Must(founding.CreateCoordinator("national", protector, options, cli.Now))
	trusttest.Must(centre.Admit(request, coordinator.AdmissionTerms{}, protector, cli.Now()))
	trusttest.Must(p.ImportNationalList(trusttest.Must(centre.SignNationalList(30))))
	trusttest.Must(authority.Create("police", protector, p.Code, "11310000002420084Y", "上海市公安局", "police"))
}

// assertProvinceCommand runs a command of province on the directory sh, and checks its exit code
// and output.
func assertProvinceCommand(t *testing.T, line string, exit int, want string) {
	t.Helper()
	var out strings.Builder
	args := strings.Fields("province " + line + " --dir sh")
	got := cli.Run(cli.Root(provincecli.Command()), args, strings.NewReader(""), &out, &out)

	unwrapped := strings.Join(strings.Fields(out.String()), " ")
	if got != exit || !strings.Contains(unwrapped, want) {
		t.Errorf("province %s = %d, want %d and %q\n%s", line, got, exit, want, &out)
	}
}

func TestProvinceRefusesContradictoryArguments(t *testing.T) {
	createKeyDirectory(t)
	const theft = " --compromised-since 2026-01-01"
	for _, test := range []struct{ line, want string }{
		{"access add li --authority 1", "is not a valid 统一社会信用代码"},
		{"access add a/b --operator", "cannot be used as a file name"},
		{"anchor change police", "no change specified"},
		{"anchor change police --grant --name x", "use separate commands"},
		{"anchor change police --withdraw", "missing reason"},
		{"anchor change police --reason 其他", "requires a status change"},
		{"anchor change police --withdraw" + theft, "must be used together"},
		{"anchor change police --suspend --last-trusted 0" + theft, "add --withdraw"},
		{"anchor change police --interval 15m0.5s", "whole number of seconds"},
		{"anchor import rows.csv", "hutong province enrol rows.csv"},
		{"enrol week/licence.ofd week/stranger.csv", "must be the only argument"},
		{"enrol rows.csv --enrol proposed", "applies only to samples"},
		{"enrol police --single", "applies only to a spreadsheet"},
		{"enrol police --sheet rows.csv --enrol 1", "omit --enrol"},
		{"enrol police --sheet rows.txt", "must end in .csv"},
		{"enrol police --draft --out x.json", "omit --out"},
		{"anchor import police/issuer.json --id x", "applies only to a certificate"},
		{"anchor import police/issuer.json --format HT1 --digest x", "next status key"},
		{"anchor import sh/settings.yaml --renews x --id x", "keeps the anchor's terms"},
		{"discard police", "requires --draft"},
		{"discard --old-node x", "requires --restore"},
		{"key drop", "specify exactly one of a key id"},
		{"key drop x --name y", "specify exactly one of a key id"},
		{"key rotate x", "unknown kind of key"},
		{"key rotate peer", "missing node"},
		{"key rotate list x", "unexpected name"},
		{"key rotate subject --list-threshold 2", "applies only to list and head"},
		{"node add 10.0.0.2 x", "takes only its host"},
		{"node add 10.0.0.2 --subject-keys", "takes only its host"},
		{"set x", "unknown setting"},
		{"set plain-http --above 1", "does not apply"},
		{"set plain-http x", "takes only flags"},
		{"set second-officer --above 1 --off", "cannot be used together"},
		{"set second-officer --above 0", "at least 1"},
		{"set code --off", "missing code ID"},
		{"set counter --type x", "requires --field"},
		{"set open --off", "requires --type"},
		{"set open --type=", "requires --type"},
		{"set complete --type=", "requires --type"},
		{"set open --type x,y", "takes only one --type"},
	} {
		assertProvinceCommand(t, test.line, cli.ExitCouldNotRun, test.want)
	}
}

// The steps run in order in one key directory, without any node. Its trust lists need two
// signatures. Each is a `hutong province` command with its expected exit code and a part of its
// output.
func TestProvinceWithoutANetwork(t *testing.T) {
	createKeyDirectory(t)
	const ofType = " --type 11100000000013338W011"
	for _, step := range []struct {
		line string
		exit int
		want string
	}{
		{"anchor import police/issuer.json" + ofType, cli.ExitOK, "is granted"},
		{"access add li --operator", cli.ExitOK, "wrote li.profile"},
		{"publish --yes --key sh/keys/list-1.pem --out file", exitStepRemains, "trust list 1 needs more signatures"},
		{"publish file --yes --key sh/keys/list-2.pem --out file", exitStepRemains, "has all its signatures"},
		{"publish --yes --settings-only --out file", exitStepRemains, "on a machine that can reach the nodes"},
		{"anchor change police --withdraw --reason 机构撤销", cli.ExitOK, "stays valid for revocations"},
		{"anchor list", cli.ExitOK, "withdrawn"},
		{"set complete" + ofType, cli.ExitOK, "is invalid"},
		{"set counter --field 姓名" + ofType, cli.ExitOK, "a verdict includes 姓名"},
		{"set counter --off" + ofType, cli.ExitOK, "includes no fields"},
		{"key list", cli.ExitOK, "open police"},
		{"try police/issuer.json", cli.ExitNotRead, "Not judged"},
		{"show --offline", cli.ExitOK, "the draft has changes"},
		{"publish file --out file", exitStepRemains, "the draft has changes that are not in the file"},
		{"publish --yes --key sh/keys/list-1.pem --out file", exitStepRemains, "trust list 2 needs more signatures"},
		{"set second-officer", cli.ExitOK, "does not include this change"},
		{"publish --yes --key sh/keys/list-2.pem --out file", exitStepRemains, "this replaces trust list 2"},
		{"discard", cli.ExitOK, "discarded"},
		{"discard --draft", cli.ExitOK, "reset to the last published list"},
	} {
		assertProvinceCommand(t, step.line, step.exit, step.want)
	}
}

// startNodeThatRefusesWrites returns the address of a node that serves its state and a trust list, and refuses
// everything else.
func startNodeThatRefusesWrites(t *testing.T, state api.NodeState, trustList []byte) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		switch r.URL.Path {
		case "/v1/node":
			_, _ = w.Write(trusttest.Must(json.Marshal(state)))
		case "/v1/trust-lists/310000":
			_, _ = w.Write(trustList)
		default:
			problem := api.Problem{Status: http.StatusConflict, Code: "rollback", Title: "refused"}
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(problem.Status)
			_, _ = w.Write(trusttest.Must(json.Marshal(problem)))
		}
	}))

	t.Cleanup(server.Close)
	return server.URL
}

// Each case runs a command against a node whose state differs from the published one in at most one
// respect.
func TestProvinceComparesWithTheNodes(t *testing.T) {
	createKeyDirectory(t)
	t.Setenv(cli.TokenVariable, "unknown")
	assertProvinceCommand(t, "publish --yes --out file", exitStepRemains, "wrote file")
	published := trusttest.Must(province.ReadPublication("file"))

	type state = api.NodeState
	unchanged := func(*state) {}
	withoutTrustList := func(s *state) { s.Provinces[0].TrustListDigest = trust.Digest{} }
	withOtherSettings := func(s *state) { s.Settings.InForce.Digest = trust.Digest{1} }
	withPeer := func(p api.SettingsPeer) func(*state) {
		return func(s *state) { s.Settings.Peers = []api.SettingsPeer{p} }
	}

	const send = "publish file --wait 0"
	now := cli.Now()
	for _, test := range []struct {
		line   string
		change func(*state)
		exit   int
		want   string
	}{
		{send, unchanged, cli.ExitOK, "In force: trust list 1"},
		{send, withoutTrustList, cli.ExitRefused, "has lost its data"},
		{send, withOtherSettings, cli.ExitRefused, "older than what the nodes have"},
		{send, func(s *state) { s.Province = "320000" }, cli.ExitRefused, "this node belongs to 320000"},
		{send, func(s *state) { s.Kind = api.KindMirror }, cli.ExitCouldNotRun, "this server is a mirror"},
		{send, func(s *state) { s.Settings.Replicated = false }, exitStepRemains, "has not replicated"},
		{send, func(s *state) { s.Settings.Restored = now }, exitStepRemains, "with --settings-only"},
		{send, func(s *state) { s.Settings.InForce.Restart = []string{"records"} }, exitStepRemains, "needs a restart"},
		{send, func(s *state) { s.Settings.InForce.Removals = trust.Digest{1} }, exitStepRemains, "stay removed"},
		{send, withPeer(api.SettingsPeer{LastContact: now}), cli.ExitCouldNotRun, "has not confirmed"},
		{send, withPeer(api.SettingsPeer{Mirror: true}), cli.ExitOK, "has not reported yet"},
		{
			send,
			withPeer(api.SettingsPeer{Mirror: true, LastContact: now}),
			exitStepRemains,
			"still has outdated access entries",
		},
		{send, withPeer(api.SettingsPeer{Mirror: true, LastContact: now, Following: true}), cli.ExitOK, "next report"},
		{send, func(s *state) { s.Provinces[0].TrustListDigest = trust.Digest{1} }, cli.ExitRefused, "has digest"},
		{"show", unchanged, cli.ExitOK, "The draft is in force"},
		{"show", withoutTrustList, cli.ExitOK, "does not have the newest documents"},
		{"try police/issuer.json", withoutTrustList, cli.ExitCouldNotRun, "the key directory last published 1"},
		{"node remove 310000-1", unchanged, cli.ExitRefused, "refused"},
		{"access list", unchanged, cli.ExitOK, "in force"},
		{"access list", withOtherSettings, cli.ExitOK, "not confirmed by the nodes"},
		{"access remove li", unchanged, cli.ExitRefused, "did not confirm"},
		{"discard --never-published", unchanged, cli.ExitRefused, "is in force on the nodes"},
		{"discard --restore", unchanged, cli.ExitOK, "nothing was changed"},
		{"discard --restore", withOtherSettings, cli.ExitRefused, "remaining operator token"},
		{"publish --yes --wait 0", withoutTrustList, cli.ExitRefused, "has lost its data"},
		{"publish --yes --wait 0", withOtherSettings, cli.ExitRefused, "which this key directory did not publish"},
		{"publish --yes --wait 0", unchanged, cli.ExitRefused, "sending trust list 2"}, // a renewal
		{"publish --yes --wait 0 --overwrite-settings", withOtherSettings, cli.ExitRefused, "may be lost"},
	} {
		s := state{
			Kind:     api.KindNode,
			Node:     "310000-1",
			Province: "310000",
			Settings: &api.SettingsState{
				InForce:    api.SettingsStamp{Number: published.Settings.Number, Digest: published.Settings.Digest},
				Replicated: true,
			},
			Provinces: []api.ProvinceState{{
				Province:        "310000",
				TrustListDigest: published.TrustList.Digest,
				RefusedAnchors:  []api.RefusedAnchor{},
			}},
		}
		test.change(&s)
		nodeURL := startNodeThatRefusesWrites(t, s, published.TrustList.Raw)
		assertProvinceCommand(t, test.line+" --node "+nodeURL, test.exit, test.want)
	}
}

// startNodeThatRecordsChanges returns the address of a node that reports members, and accepts every change. sent
// has the last part of the path of the last change.
func startNodeThatRecordsChanges(t *testing.T, members []api.ClusterNode, sent *atomic.Value) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var response any = api.MemberChangeResponse{Done: true}
		name := path.Base(r.URL.Path)
		switch name {
		case "members", "join":
			response = api.Cluster{Nodes: members}
		case "join-tokens":
			response = api.JoinToken{Token: "token", Expires: cli.Now()}
		}

		if r.Method == http.MethodPost {
			sent.Store(name)
		}

		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write(trusttest.Must(json.Marshal(response)))
	}))

	t.Cleanup(server.Close)
	return server.URL
}

// The steps run in order in one key directory, each against a node that reports the given members.
// sent is the last change that the node must receive, or empty if it must receive none.
func TestProvinceSendsOnlyMissingChanges(t *testing.T) {
	createKeyDirectory(t)
	t.Setenv(cli.TokenVariable, "token")

	type members = []api.ClusterNode
	leader := api.ClusterNode{ID: "310000-1", Address: "127.0.0.1:7101", Leader: true}
	added := api.ClusterNode{ID: "310000-2", Address: "127.0.0.1:7102"}
	for _, step := range []struct {
		line    string
		members members
		exit    int
		want    string
		sent    string
	}{
		{"node add 127.0.0.1", members{{ID: leader.ID}}, exitStepRemains, "no cluster leader responded", ""},
		{"node add 310000-2 " + added.Address, members{leader}, cli.ExitOK, "node 310000-2", "join"},
		{"node add 310000-2 " + added.Address, members{leader, added}, cli.ExitOK, "node 310000-2", ""},
		{"node move 310000-2 " + added.Address, members{leader, added}, cli.ExitOK, "is now at", ""},
		{"node move 310000-2 " + added.Address, members{leader, {ID: added.ID}}, cli.ExitOK, "is now at", "move"},
		{"node remove 310000-2", members{{ID: "320000-1", Leader: true}}, cli.ExitRefused, "not a node of 310000", ""},
		{"node remove 310000-2", members{leader, added}, cli.ExitOK, "has been removed", "remove"},
		{"node remove 310000-2", members{leader}, cli.ExitOK, "has been removed", ""},
		{"node add 310000-2", members{leader}, cli.ExitCouldNotRun, "cannot be reused", ""},
	} {
		var sent atomic.Value
		sent.Store("")
		nodeURL := startNodeThatRecordsChanges(t, step.members, &sent)
		assertProvinceCommand(t, step.line+" --node "+nodeURL, step.exit, step.want)
		if got := sent.Load(); got != step.sent {
			t.Errorf("province %s sent %q, want %q", step.line, got, step.sent)
		}
	}
}
