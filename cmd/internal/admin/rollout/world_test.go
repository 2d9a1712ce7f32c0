package rollout

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/admin/bundle"
	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/security/settings"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const shanghai = trust.Province("310000")

var (
	protector = keyfile.Protector{Passphrase: []byte("a passphrase of the tests"), Rounds: 1}
	startTime = time.Date(2026, 11, 2, 8, 0, 0, 0, time.UTC)
)

func must[T any](v T, err error) T { return trusttest.Must(v, err) }

// A world is a coordinator, a province with two list keys that must both sign, and three simulated
// nodes that run the province's first bundles. Nothing has been published. It is also the officer, who
// records everything that is shown.
type world struct {
	t     *testing.T
	dir   string
	p     *province.Province
	nodes []*fakeNode

	mu            sync.Mutex // the nodes are called concurrently
	nationalLists []*national.Document
	trustLists    []*list.Document
	removals      []api.Removal
	restoredAt    trust.Time

	shown      strings.Builder
	declines   bool
	passphrase keyfile.Protector
}

type fakeNode struct {
	id       string
	settings *settings.SignedDocument
	bundle   *api.BundleState

	isDown     bool
	hangsUntil time.Time
	editState  func(*api.NodeState)
	problems   map[string]api.Problem // by method and path
}

// foundedFiles holds the files of a new world, because deriving the bundles' passphrase is slow.
var foundedFiles map[string][]byte

// runInWorld runs test in fake time.
func runInWorld(t *testing.T, test func(w *world)) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(startTime))
		w := &world{t: t, dir: t.TempDir(), passphrase: protector}
		if foundedFiles == nil {
			foundedFiles = foundProvince(t.TempDir())
		}

		writeTree(w.dir, foundedFiles)
		time.Sleep(time.Minute)
		w.useKeyDir("keys")
		w.nationalLists = []*national.Document{w.p.NationalList}
		for _, n := range w.p.Nodes {
			w.nodes = append(w.nodes, &fakeNode{id: n.ID, problems: map[string]api.Problem{}})
		}

		w.install(1, 2, 3)
		test(w)
	})
}

// A publishedWorld is what a world has after its first publication.
type publishedWorld struct {
	files     map[string][]byte
	trustList *list.Document
	settings  *settings.SignedDocument
	at        time.Time
}

var firstPublication *publishedWorld

// runAfterFirstPublication is like runInWorld, but trust list 1 and province settings 1 are in force.
// Only the first call publishes them, and later calls copy the result.
func runAfterFirstPublication(t *testing.T, test func(w *world)) {
	runInWorld(t, func(w *world) {
		if firstPublication == nil {
			w.mustPublish()
			firstPublication = &publishedWorld{readTree(w.dir), w.listInForce(), w.nodes[0].settings, time.Now()}
		}

		time.Sleep(time.Until(firstPublication.at))
		writeTree(w.dir, firstPublication.files)
		w.useKeyDir("keys")
		w.trustLists = []*list.Document{firstPublication.trustList}
		for _, n := range w.nodes {
			n.settings = firstPublication.settings
		}

		test(w)
	})
}

func foundProvince(dir string) map[string][]byte {
	w := &world{dir: dir}
	opts := coordinator.Options{OperatorName: "国家政务服务平台"}
	must(coordinator.Create(w.path("national"), protector, opts, now()))
	w.p = must(province.Create(w.path("keys"), protector, province.Options{
		Code:          shanghai,
		NodeAddresses: must(province.LayOutNodes([]string{"127.0.0.1"}, 7100, 3)),
		ListKeyCount:  2,
		ListThreshold: 2,
	}))

	request := must(os.ReadFile(w.path("keys/" + province.RequestFile)))
	must(w.coordinator().Admit(request, coordinator.AdmissionTerms{}, protector, now()))
	must(w.p.ImportNationalList(w.signNationalList().Raw))
	w.pack()
	return readTree(dir)
}

func readTree(dir string) map[string][]byte {
	files := map[string][]byte{}
	must(0, fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}

		files[name] = nil
		if !d.IsDir() {
			files[name], err = os.ReadFile(filepath.Join(dir, name))
		}

		return err
	}))

	return files
}

// writeTree takes a nil content for a directory.
func writeTree(dir string, files map[string][]byte) {
	for name, content := range files {
		path := filepath.Join(dir, name)
		if content == nil {
			must(0, os.MkdirAll(path, 0o700))
			continue
		}

		must(0, os.MkdirAll(filepath.Dir(path), 0o700))
		must(0, os.WriteFile(path, content, 0o600))
	}
}

func (w *world) path(name string) string { return filepath.Join(w.dir, name) }

func (w *world) useKeyDir(name string) { w.p = must(province.Load(w.path(name))) }

// copyKeyDir copies the key directory to "copy", and goes on using the original.
func (w *world) copyKeyDir() { writeTree(w.path("copy"), readTree(w.p.Dir())) }

func (w *world) writeFile(name, text string) {
	must(0, os.WriteFile(filepath.Join(w.p.Dir(), name), []byte(text), 0o600))
}

func (w *world) removeFile(name string) { must(0, os.Remove(filepath.Join(w.p.Dir(), name))) }

func (w *world) coordinator() *coordinator.Coordinator {
	return must(coordinator.Load(w.path("national")))
}

func (w *world) signNationalList() *national.Document {
	c := w.coordinator()
	for i := range 2 {
		must(c.Sign(c.KeyFile(i), protector, now(), 365))
	}

	doc := must(c.ListToPublish())
	must(0, c.MarkPublished())
	return doc
}

// startEpoch has the coordinator start the province's next epoch, and tells the nodes.
func (w *world) startEpoch() {
	must(w.coordinator().StartEpoch(shanghai, national.LogState{Size: 5, Root: trust.Digest{5}}, now()))
	w.nationalLists = append(w.nationalLists, w.signNationalList())
}

func (w *world) pack() { must(w.p.WriteBundles(protector, time.Now(), nil)) }

// install makes the nodes with these numbers run the bundles in the key directory.
func (w *world) install(numbers ...int) {
	for _, number := range numbers {
		b := must(bundle.Open(w.p.BundleFile(fmt.Sprint("node-", number))))
		w.nodes[number-1].bundle = &api.BundleState{Serial: b.Serial, Inputs: b.Inputs()}
	}
}

// rotate does what `hutong province key rotate` does.
func (w *world) rotate(kind province.KeyKind) {
	must(w.p.RotateKey(kind, "", protector, now()))
	w.pack()
}

func (w *world) addAccount(name string) {
	must(access.AddPrincipal(w.p.AccessFilePath(), access.Principal{Name: name, Role: access.RoleOperator}))
}

// changeTrustList makes a different change to the draft each time.
func (w *world) changeTrustList() {
	must(0, w.p.TrustList.SetApprovalThreshold(w.p.TrustList.Draft.ApprovalAbove+1, now()))
}

func (w *world) listKey(number int) string { return w.p.ListKeyFile(number - 1) }

func (w *world) editStates(edit func(*api.NodeState)) {
	for _, n := range w.nodes {
		n.editState = edit
	}
}

// refuse makes all nodes respond to a method and path with a problem.
func (w *world) refuse(route string, status int, code string) {
	for _, n := range w.nodes {
		n.problems[route] = api.Problem{Status: status, Code: code, Title: "refused"}
	}
}

func (w *world) openNodes() (*Nodes, error) {
	nodes := &Nodes{
		Province:  shanghai,
		MaxWait:   30 * time.Second,
		ReadToken: func() (string, error) { return "token", nil },
		Display:   w,
	}
	for _, n := range w.nodes {
		address := "http://" + n.id
		c := must(client.New(address, client.Config{HTTP: &http.Client{Transport: w}}))
		nodes.All = append(nodes.All, &Node{Client: c, Address: address})
	}

	return nodes, nil
}

// connect returns the nodes with their current states.
func (w *world) connect() *Nodes {
	nodes := must(w.openNodes())
	w.t.Cleanup(nodes.Close)
	must(0, nodes.RefreshStates(w.t.Context()))
	return nodes
}

// begin starts the record of a new command, and completes its options.
func (w *world) begin(opts Options) Options {
	time.Sleep(time.Second)
	w.shown.Reset()
	opts.Display = w
	opts.Signer = w
	opts.OpenNodes = w.openNodes
	opts.LifetimeDays = signing.DefaultLifetimeDays
	return opts
}

func (w *world) publish(opts Options) result {
	w.p = must(province.Load(w.p.Dir()))
	return w.resultOf(Publish(w.t.Context(), w.p, w.begin(opts)))
}

// publishFile runs on a machine without a key directory if w.p is nil.
func (w *world) publishFile(name string, opts Options) result {
	updateKeyDir := func(change func(*province.Province) error) error {
		if w.p == nil {
			return nil
		}

		return change(must(province.Load(w.p.Dir())))
	}

	return w.resultOf(PublishFile(w.t.Context(), w.path(name), updateKeyDir, w.begin(opts)))
}

func (w *world) mustPublish() {
	w.t.Helper()
	w.assert(w.publish(Options{}), want{outcome: inForce})
}

// mustWrite runs `hutong province publish --out name`.
func (w *world) mustWrite(name string, opts Options) {
	w.t.Helper()
	opts.OutFile = w.path(name)
	w.assert(w.publish(opts), want{outcome: stepRemains, text: "wrote " + opts.OutFile})
}

// An outcome corresponds to an exit code of `hutong province publish`.
type outcome string

const (
	inForce     outcome = "in force"
	stepRemains outcome = "a step remains"
	refused     outcome = "refused"
	couldNotRun outcome = "could not run"
)

type result struct {
	outcome outcome
	text    string // everything that the officer sees
}

func (w *world) resultOf(report *Report, err error) result {
	r := result{inForce, w.shown.String()}
	if err != nil {
		r.text += err.Error()
	} else {
		r.text += fmt.Sprint(report.Problems)
		err = report.Failure
	}

	switch {
	case isRefusal(err):
		r.outcome = refused
	case err != nil:
		r.outcome = couldNotRun
	case !report.InForce:
		r.outcome = stepRemains
	}

	return r
}

// A want is the expected end of a command. Zero fields other than outcome are not checked.
type want struct {
	outcome    outcome
	text       string
	absentText string
	trustList  uint64 // in force in the cluster
	settings   uint64 // in force on the first node
}

func (w *world) assert(got result, want want) {
	w.t.Helper()
	if got.outcome != want.outcome {
		w.t.Errorf("outcome = %q, want %q", got.outcome, want.outcome)
	}

	if !strings.Contains(got.text, want.text) {
		w.t.Errorf("the output does not contain %q", want.text)
	}

	if want.absentText != "" && strings.Contains(got.text, want.absentText) {
		w.t.Errorf("the output contains %q", want.absentText)
	}

	if number := cmp.Or(w.listInForce(), new(list.Document)).Number; want.trustList != 0 && number != want.trustList {
		w.t.Errorf("trust list in force = %d, want %d", number, want.trustList)
	}

	if number := w.nodes[0].settingsInForce().Number; want.settings != 0 && number != want.settings {
		w.t.Errorf("settings in force = %d, want %d", number, want.settings)
	}

	if w.t.Failed() {
		w.t.Fatalf("output:\n%s", got.text)
	}
}

func (w *world) Printf(format string, args ...any) { fmt.Fprintf(&w.shown, format, args...) }

func (w *world) Warnf(format string, args ...any) { w.Printf(format, args...) }

func (w *world) ShowWait(phrase.Text) (stop func()) { return func() {} }

func (w *world) ShowTransfer(ctx context.Context, _ Transfer) (_ context.Context, stop func()) {
	return ctx, func() {}
}

func (w *world) ShowSettings(p *SettingsPreview) {
	w.Printf("settings preview: %s %s\n", p.Changes, p.Warnings)
	w.Printf("restored: %t, overwrites: %t, entries shown: %d\n", !p.RestoredAt.IsZero(), p.Overwrites, len(p.Access))
}

func (w *world) ShowComparedList(d *list.Document) { w.Printf("compared with list %d\n", d.Number) }

func (w *world) ShowList(p *signing.Preview) error {
	w.Printf("preview of %s, summarized: %t: %s %s\n", p.Title, p.Summary != nil, p.Changes, p.Warnings)
	return nil
}

func (w *world) ShowSignatures(p *signing.Progress) {
	w.Printf("%d of %d signatures\n", p.Signatures, p.Threshold)
}

func (w *world) Protector() (keyfile.Protector, error) {
	return w.passphrase, nil
}

func (w *world) Confirm() error {
	w.Printf("Sign this?\n")
	if w.declines {
		return errors.New("the officer said no")
	}

	return nil
}

func (w *world) listInForce() *list.Document {
	if len(w.trustLists) == 0 {
		return nil
	}

	return w.trustLists[len(w.trustLists)-1]
}

func (w *world) newestNationalList() *national.Document {
	return w.nationalLists[len(w.nationalLists)-1]
}

func (n *fakeNode) settingsInForce() *settings.SignedDocument {
	return cmp.Or(n.settings, new(settings.SignedDocument))
}

// RoundTrip serves a request as the node that its host names.
func (w *world) RoundTrip(r *http.Request) (*http.Response, error) {
	n := w.nodes[slices.IndexFunc(w.nodes, func(n *fakeNode) bool { return n.id == r.URL.Host })]
	if n.isDown {
		return nil, errors.New("connection refused")
	}

	if time.Now().Before(n.hangsUntil) {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}

	w.mu.Lock()
	defer w.mu.Unlock()

	var body []byte
	if r.Body != nil {
		body = must(io.ReadAll(r.Body))
	}

	recorder := httptest.NewRecorder()
	recorder.Header().Set("Content-Type", "application/json")
	switch response := w.respond(n, r, body).(type) {
	case []byte:
		must(recorder.Write(response))
	case api.Problem:
		recorder.Header().Set("Content-Type", "application/problem+json")
		recorder.WriteHeader(response.Status)
		must(0, json.NewEncoder(recorder).Encode(response))
	default:
		must(0, json.NewEncoder(recorder).Encode(response))
	}

	return recorder.Result(), nil
}

func (w *world) respond(n *fakeNode, r *http.Request, body []byte) any {
	route := r.Method + " " + r.URL.Path
	if problem, ok := n.problems[route]; ok {
		return problem
	}

	conflict := api.Problem{Status: http.StatusConflict, Code: "rollback", Title: "refused"}
	switch route {
	case "GET /v1/node":
		return w.stateOf(n)
	case "GET /v1/national-list":
		return w.nationalLists[must(strconv.Atoi(r.FormValue("sequence")))-1].Raw
	case "POST /v1/national-list":
		w.nationalLists = append(w.nationalLists, must(national.Read(body)))
		return api.ListAccepted{Number: w.newestNationalList().Sequence, Digest: w.newestNationalList().Digest}
	case "GET /v1/trust-lists/310000":
		return w.listInForce().Raw
	case "POST /v1/trust-lists":
		doc := must(list.Read(body))
		if doc.CheckSigned(&w.newestNationalList().Provinces[0]) != nil || doc.CheckFollows(w.listInForce()) != nil {
			return conflict
		}

		w.trustLists = append(w.trustLists, doc)
		return api.ListAccepted{Number: doc.Number, Digest: doc.Digest}
	case "GET /v1/settings":
		return api.Settings{State: *w.stateOf(n).Settings, Envelope: n.settings.Raw, Removals: w.removals}
	case "POST /v1/settings":
		doc := must(settings.Read(body))
		if doc.Number <= n.settingsInForce().Number && doc.Digest != n.settingsInForce().Digest {
			return conflict
		}

		n.settings = doc
		if doc.Issued > w.restoredAt {
			w.restoredAt = 0
		}

		return w.stateOf(n).Settings
	}

	return []api.FirstHeartbeat{}
}

func (w *world) stateOf(n *fakeNode) api.NodeState {
	doc := n.settingsInForce()
	stamp := api.SettingsStamp{Number: doc.Number, Digest: doc.Digest}
	if len(settings.RemainingEntries(doc.Access, w.removals)) < len(doc.Access) {
		stamp.Removals = trust.Digest{1}
	}

	nationalList := w.newestNationalList()
	trustList := cmp.Or(w.listInForce(), new(list.Document))
	state := api.NodeState{
		Kind:     api.KindNode,
		Node:     n.id,
		Province: shanghai,
		Bundle:   n.bundle,
		Settings: &api.SettingsState{InForce: stamp, Replicated: true, Restored: w.restoredAt},
		National: &api.NationalState{Sequence: nationalList.Sequence, NextUpdate: nationalList.NextUpdate},
		Provinces: []api.ProvinceState{
			{Province: "110000", TrustListDigest: trust.Digest{11}, RefusedAnchors: []api.RefusedAnchor{}},
			{
				Province:        shanghai,
				Local:           true,
				Epoch:           nationalList.Provinces[0].Epoch,
				TrustList:       trustList.Number,
				TrustListDigest: trustList.Digest,
				RefusedAnchors:  []api.RefusedAnchor{},
			},
		},
	}
	if n.editState != nil {
		n.editState(&state)
	}

	return state
}
