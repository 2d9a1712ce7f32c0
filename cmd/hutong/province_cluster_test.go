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
		settings *settings.SignedDocument
		down     bool
		restart  []string
	}
	restored trust.Time
	// With a slow disk, the first request for the state after new settings hangs, and the restore is
	// cleared only after a few more requests.
	hasSlowDisk  bool
	slowRequests int // the number of such requests that remain
	mirrors      []api.SettingsPeer
	keys         []trust.Digest // that the nodes have installed; nil: they do not say
	locksOut     bool           // the nodes refuse all settings with api.CodeLocksOut
}

// newCluster founds a province with two list keys, lists the authority police, and gives the
// environment an operator's token.
func newCluster(t *testing.T, threshold int) *fakeCluster {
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
	trusttest.Must(p.ImportNationalList(f.nextNational()))
	trusttest.Must(authority.Create("police", protector, p.Code, policeCode, "上海市公安局", "police"))
	for i := range f.nodes {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			f.serve(i, w, r)
		}))

		t.Cleanup(server.Close)
		f.urls = append(f.urls, server.URL)
	}

	t.Setenv(cli.NodeVariable, strings.Join(f.urls, ","))
	f.run(0, "anchor import --dir sh police/issuer.json --type "+licence, "a heartbeat every 15m",
		"hutong province publish")
	token, _, _ := strings.Cut(f.run(0, "access add --dir sh li --operator --out -"), "\n")
	t.Setenv(cli.TokenVariable, token)
	return f
}

// nextNational puts the next national list in force.
func (f *fakeCluster) nextNational() []byte {
	raw := trusttest.Must(f.coordinator.SignNationalList(30))
	f.change(func() { f.nationals = append(f.nationals, trusttest.Must(national.Read(raw))) })
	return raw
}

func (f *fakeCluster) change(fn func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	fn()
}

// run runs a command of province, checks its exit code and output, and returns standard output.
func (f *fakeCluster) run(exit int, line string, want ...string) string {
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

// inForce checks the number of the list in force and the status of police in it.
func (f *fakeCluster) inForce(number uint64, status list.Status) {
	f.t.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()

	d := f.list()
	if d == nil {
		f.t.Fatal("no list is in force")
	}

	at := slices.IndexFunc(d.Anchors, func(a list.Anchor) bool { return a.ID == "police" })
	if d.Number != number || d.Anchors[at].Status != status {
		f.t.Fatalf("in force: list %d with %+v, want list %d in which police is %s",
			d.Number, d.Anchors[at].Status, number, status)
	}
}

// police returns its anchor in the list in force.
func (f *fakeCluster) police() (a list.Anchor) {
	f.change(func() {
		all := f.list().Anchors
		a = all[slices.IndexFunc(all, func(a list.Anchor) bool { return a.ID == "police" })]
	})

	return a
}

// admits reports whether node i has an entry with a name.
func (f *fakeCluster) admits(i int, name string) (has bool) {
	f.change(func() {
		has = slices.ContainsFunc(f.entries(i), func(e access.Principal) bool { return e.Name == name })
	})

	return has
}

func (f *fakeCluster) list() *list.Document {
	if len(f.lists) == 0 {
		return nil
	}

	return f.lists[len(f.lists)-1]
}

func (f *fakeCluster) signed(i int) *settings.SignedDocument {
	return cmp.Or(f.nodes[i].settings, new(settings.SignedDocument))
}

func (f *fakeCluster) entries(i int) []access.Principal {
	return settings.RemainingEntries(f.signed(i).Access, f.removals)
}

func (f *fakeCluster) state(i int) api.SettingsState {
	s := f.signed(i)
	stamp := api.SettingsStamp{Number: s.Number, Digest: s.Digest, Restart: f.nodes[i].restart}
	if removed := len(s.Access) - len(f.entries(i)); removed > 0 {
		stamp.Removals = sm3.Sum([]byte{byte(removed)})
	}

	return api.SettingsState{InForce: stamp, Replicated: true, Restored: f.restored, Peers: f.mirrors}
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
		f.restored = 0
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
	operator := slices.ContainsFunc(f.entries(i), func(e access.Principal) bool {
		return e.IsOperator() && e.Digest == digest
	})

	switch route := r.Method + " " + r.URL.Path; {
	case f.nodes[i].down:
		return http.StatusInternalServerError, "internal"
	case route == "GET /v1/node":
		d := cmp.Or(f.list(), new(list.Document))
		return http.StatusOK, api.NodeState{
			Kind:     api.KindNode,
			Node:     strconv.Itoa(i),
			Province: "310000",
			Settings: new(f.state(i)),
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
		return http.StatusOK, f.list().Raw
	case route == "POST /v1/trust-lists":
		d := trusttest.Must(list.Read(body))
		if refusal, is := trust.AsRefusal(cmp.Or(d.CheckSigned(&newest.Provinces[0]), d.CheckFollows(f.list()))); is {
			return http.StatusConflict, string(refusal.Code)
		}

		f.lists = append(f.lists, d)
		return http.StatusOK, api.ListAccepted{Number: d.Number, Digest: d.Digest}
	case route == "POST /v1/settings" && f.locksOut:
		return http.StatusConflict, string(api.CodeLocksOut)
	case route == "POST /v1/settings":
		s := trusttest.Must(settings.Read(body))
		if s.Number <= f.signed(i).Number {
			return http.StatusConflict, "rollback"
		}

		f.nodes[i].settings = s
		if f.hasSlowDisk {
			f.slowRequests = slowRequestCount
		} else {
			f.restored = 0
		}

		return http.StatusOK, f.state(i)
	case !operator:
		return http.StatusUnauthorized, "unauthorized"
	case route == "GET /v1/settings":
		return http.StatusOK, api.Settings{
			State:    f.state(i),
			Envelope: f.signed(i).Raw,
			Removals: append([]api.Removal{}, f.removals...),
		}
	}

	var request api.RemovalRequest
	var removed []api.Removal
	_ = json.Unmarshal(body, &request)
	for _, e := range f.signed(i).Access {
		if e.Name == request.NameOrDigest {
			removed = append(removed, api.Removal{Entry: e.EntryID(), Name: e.Name, By: "li", At: cli.Now()})
		}
	}

	if removed == nil {
		return http.StatusNotFound, "not-found"
	}

	f.removals = append(f.removals, removed...)
	return http.StatusOK, api.RemovalResponse{Removals: removed, State: f.state(i)}
}
