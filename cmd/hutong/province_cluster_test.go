package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/authority"
	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/founding"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	provincecli "github.com/hutong-project/hutong/cmd/internal/cli/province"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/settings"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	policeCode = "11310000002420084Y"
	licence    = "11100000000013338W011"

	nextPosition = 7 // in the status log of a fakeCluster

	slowRequestCount = 9 // see fakeCluster.hasSlowDisk
)

// exitStepRemains is the exit code of a command that has done its part, but needs another step.
const exitStepRemains = cli.ExitIndeterminate

// The number of officers who must sign a trust list.
const (
	oneOfficer  = 1
	twoOfficers = 2
)

// A fakeCluster is two nodes that share their lists and removals, and check lists as nodes do. Each
// has its own settings. The key directory sh is in the current directory.
type fakeCluster struct {
	t           *testing.T
	coordinator *founding.Coordinator
	urls        []string

	mu        sync.Mutex
	nationals []*national.Document
	lists     []*list.Document
	removals  []api.Removal
	nodes     [2]struct {
		settings        *settings.SignedDocument
		down            bool
		needsRestartFor []string
	}
	restoredAt trust.Time
	// With a slow disk, the first request for the state after new settings hangs, and the restore is
	// cleared only after a few more requests.
	hasSlowDisk  bool
	slowRequests int // the number of such requests that remain
	mirrors      []api.SettingsPeer
	keys         []trust.Digest // that the nodes have installed; nil: they do not say
	locksOut     bool           // the nodes refuse all settings with api.CodeLocksOut
}

// newFakeCluster founds a province with two list keys, lists the authority police, and gives the
// environment an operator's token.
func newFakeCluster(t *testing.T, threshold int) *fakeCluster {
	t.Chdir(t.TempDir())
	protector := keyfile.Protector{Passphrase: []byte("a passphrase of the tests"), Rounds: 1}
	t.Setenv(keyfile.PassphraseEnvVar, string(protector.Passphrase))
	t.Setenv("HUTONG_LANG", "en")
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	f := &fakeCluster{t: t}
	f.coordinator = trusttest.Must(founding.CreateCoordinator("national", protector, coordinator.Options{
		OperatorName: "国家政务服务平台",
	}, cli.Now))
	nodes := []province.Addresses{{Host: "127.0.0.1", Raft: 7101, P2P: 7201, API: 8101}}
	p := trusttest.Must(province.Create("sh", protector, province.Options{
		Code:          "310000",
		NodeAddresses: nodes,
		ListKeyCount:  2,
		ListThreshold: threshold,
	}))
	trusttest.Must(f.coordinator.Admit(
		trusttest.Must(os.ReadFile(filepath.Join("sh", province.RequestFile))),
		coordinator.AdmissionTerms{},
		protector,
		cli.Now(),
	))
	trusttest.Must(p.ImportNationalList(f.publishNationalList()))
	trusttest.Must(authority.Create("police", protector, p.Code, policeCode, "上海市公安局", "police"))
	for i := range f.nodes {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			f.serve(i, w, r)
		}))

		t.Cleanup(server.Close)
		f.urls = append(f.urls, server.URL)
	}

	t.Setenv(cli.NodeVariable, strings.Join(f.urls, ","))
	f.assertCommand(cli.ExitOK, "anchor import --dir sh police/issuer.json --type "+licence, "a heartbeat every 15m",
		"hutong province publish")
	token, _, _ := strings.Cut(f.mustRun("access add --dir sh li --operator --out -"), "\n")
	t.Setenv(cli.TokenVariable, token)
	return f
}

// publishNationalList puts the next national list in force.
func (f *fakeCluster) publishNationalList() []byte {
	raw := trusttest.Must(f.coordinator.SignNationalList(30))
	f.withLock(func() { f.nationals = append(f.nationals, trusttest.Must(national.Read(raw))) })
	return raw
}

func (f *fakeCluster) withLock(fn func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	fn()
}

// mustRun runs a subcommand of `hutong province` that must succeed, and returns its standard output.
func (f *fakeCluster) mustRun(line string) string {
	f.t.Helper()
	return f.assertCommand(cli.ExitOK, line)
}

// assertCommand runs a subcommand of `hutong province`, checks its exit code and that it prints each
// text in want, and returns its standard output.
func (f *fakeCluster) assertCommand(exit int, line string, want ...string) string {
	f.t.Helper()
	var out, errs bytes.Buffer
	args := strings.Fields("province " + line)
	got := cli.Run(cli.Root(provincecli.Command()), args, strings.NewReader(""), &out, &errs)
	text := strings.Join(strings.Fields(out.String()+errs.String()), " ")
	if got != exit || slices.ContainsFunc(want, func(w string) bool { return !strings.Contains(text, w) }) {
		f.t.Fatalf("province %s = %d, want %d and %q\n%s%s", line, got, exit, want, &out, &errs)
	}

	return out.String()
}

// A wantList is the expected number of a trust list, and the status of the anchor police in it.
type wantList struct {
	number uint64
	police list.Status
}

func (f *fakeCluster) assertListInForce(want wantList) {
	f.t.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()

	d := f.listInForce()
	if d == nil {
		f.t.Fatal("no list is in force")
	}

	at := slices.IndexFunc(d.Anchors, func(a list.Anchor) bool { return a.ID == "police" })
	if d.Number != want.number || d.Anchors[at].Status != want.police {
		f.t.Fatalf("in force: list %d with %+v, want list %d in which police is %s",
			d.Number, d.Anchors[at].Status, want.number, want.police)
	}
}

// policeAnchor returns the anchor of police in the list in force.
func (f *fakeCluster) policeAnchor() (a list.Anchor) {
	f.withLock(func() {
		all := f.listInForce().Anchors
		a = all[slices.IndexFunc(all, func(a list.Anchor) bool { return a.ID == "police" })]
	})

	return a
}

// Indexes into the nodes of a fakeCluster.
const (
	firstNode = iota
	secondNode
)

// nodeAdmits reports whether node i has an entry with a name.
func (f *fakeCluster) nodeAdmits(i int, name string) (has bool) {
	f.withLock(func() {
		has = slices.ContainsFunc(f.accessEntries(i), func(e access.Principal) bool { return e.Name == name })
	})

	return has
}

func (f *fakeCluster) listInForce() *list.Document {
	if len(f.lists) == 0 {
		return nil
	}

	return f.lists[len(f.lists)-1]
}

func (f *fakeCluster) nodeSettings(i int) *settings.SignedDocument {
	return cmp.Or(f.nodes[i].settings, new(settings.SignedDocument))
}

func (f *fakeCluster) accessEntries(i int) []access.Principal {
	return settings.RemainingEntries(f.nodeSettings(i).Access, f.removals)
}

func (f *fakeCluster) settingsState(i int) api.SettingsState {
	s := f.nodeSettings(i)
	stamp := api.SettingsStamp{Number: s.Number, Digest: s.Digest, Restart: f.nodes[i].needsRestartFor}
	if removed := len(s.Access) - len(f.accessEntries(i)); removed > 0 {
		stamp.Removals = sm3.Sum([]byte{byte(removed)})
	}

	return api.SettingsState{InForce: stamp, Replicated: true, Restored: f.restoredAt, Peers: f.mirrors}
}

// countSlowRequest counts a request for a node's state, and reports whether it hangs.
func (f *fakeCluster) countSlowRequest() (hangs bool) {
	f.mu.Lock()
	defer f.mu.Unlock()

	if f.slowRequests == 0 {
		return false
	}

	f.slowRequests--
	if f.slowRequests == 0 {
		f.restoredAt = 0
	}

	return f.slowRequests == slowRequestCount-1
}

func (f *fakeCluster) serve(i int, w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/v1/node" && f.countSlowRequest() {
		<-r.Context().Done()
		return
	}

	f.mu.Lock()
	defer f.mu.Unlock()

	body, _ := io.ReadAll(r.Body)
	status, answer := f.answer(i, r, body)
	w.Header().Set("Content-Type", "application/json")
	if status != http.StatusOK {
		w.Header().Set("Content-Type", "application/problem+json")
		answer = api.Problem{Status: status, Code: answer.(string), Title: "refused"}
	}

	raw, isRaw := answer.([]byte)
	if !isRaw {
		raw = trusttest.Must(json.Marshal(answer))
	}

	w.WriteHeader(status)
	_, _ = w.Write(raw)
}

func (f *fakeCluster) answer(i int, r *http.Request, body []byte) (int, any) {
	newest := f.nationals[len(f.nationals)-1]
	digest := sm3.Sum([]byte(access.BearerToken(r.Header.Get("Authorization")))).String()
	operator := slices.ContainsFunc(f.accessEntries(i), func(e access.Principal) bool {
		return e.IsOperator() && e.Digest == digest
	})

	switch route := r.Method + " " + r.URL.Path; {
	case f.nodes[i].down:
		return http.StatusInternalServerError, "internal"
	case route == "GET /v1/node":
		d := cmp.Or(f.listInForce(), new(list.Document))
		return http.StatusOK, api.NodeState{
			Kind:     api.KindNode,
			Node:     strconv.Itoa(i),
			Province: "310000",
			Settings: new(f.settingsState(i)),
			Keys:     f.keys,
			National: &api.NationalState{Sequence: newest.Sequence, NextUpdate: newest.NextUpdate},
			Provinces: []api.ProvinceState{{
				Province:        "310000",
				TrustList:       d.Number,
				TrustListDigest: d.Digest,
				RefusedAnchors:  []api.RefusedAnchor{},
				Local:           true,
				Log:             api.LogState{NextPosition: nextPosition},
			}},
		}
	case route == "GET /v1/national-list":
		return http.StatusOK, f.nationals[trusttest.Must(strconv.Atoi(r.FormValue("sequence")))-1].Raw
	case route == "GET /v1/trust-lists/310000":
		return http.StatusOK, f.listInForce().Raw
	case route == "POST /v1/trust-lists":
		d := trusttest.Must(list.Read(body))
		err := cmp.Or(d.CheckSigned(&newest.Provinces[0]), d.CheckFollows(f.listInForce()))
		if refusal, ok := trust.AsRefusal(err); ok {
			return http.StatusConflict, string(refusal.Code)
		}

		f.lists = append(f.lists, d)
		return http.StatusOK, api.ListAccepted{Number: d.Number, Digest: d.Digest}
	case route == "POST /v1/settings" && f.locksOut:
		return http.StatusConflict, string(api.CodeLocksOut)
	case route == "POST /v1/settings":
		s := trusttest.Must(settings.Read(body))
		if s.Number <= f.nodeSettings(i).Number {
			return http.StatusConflict, "rollback"
		}

		f.nodes[i].settings = s
		if f.hasSlowDisk {
			f.slowRequests = slowRequestCount
		} else {
			f.restoredAt = 0
		}

		return http.StatusOK, f.settingsState(i)
	case !operator:
		return http.StatusUnauthorized, "unauthorized"
	case route == "GET /v1/settings":
		return http.StatusOK, api.Settings{
			State:    f.settingsState(i),
			Envelope: f.nodeSettings(i).Raw,
			Removals: append([]api.Removal{}, f.removals...),
		}
	}

	var request api.RemovalRequest
	var removed []api.Removal
	_ = json.Unmarshal(body, &request)
	for _, e := range f.nodeSettings(i).Access {
		if slices.Contains(request.NamesOrDigests, e.Name) {
			removed = append(removed, api.Removal{Entry: e.EntryID(), Name: e.Name, By: "li", At: cli.Now()})
		}
	}

	if removed == nil {
		return http.StatusNotFound, "not-found"
	}

	f.removals = append(f.removals, removed...)
	return http.StatusOK, api.RemovalResponse{Removals: removed, State: f.settingsState(i)}
}
