package national

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry/draft"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A fakeNode serves the routes of national lists and their drafts.
type fakeNode struct {
	mu     sync.Mutex
	down   bool
	lists  []*national.Document
	drafts [][]byte
}

func (n *fakeNode) withLock(change func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	change()
}

func (n *fakeNode) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	n.mu.Lock()
	defer n.mu.Unlock()

	body, _ := io.ReadAll(r.Body)
	reply := func(v any) { _ = json.NewEncoder(w).Encode(v) }
	switch route := r.Method + " " + r.URL.Path; {
	case n.down:
		panic(http.ErrAbortHandler)
	case route == "POST /v1/national-list":
		n.lists = append(n.lists, trusttest.Must(national.Read(body)))
		reply(api.ListAccepted{})
	case route == "GET /v1/node" && n.lists == nil:
		reply(api.NodeState{Provinces: []api.ProvinceState{}})
	case n.lists == nil:
		http.NotFound(w, r)
	case route == "GET /v1/node":
		reply(api.NodeState{
			Provinces: []api.ProvinceState{},
			National: &api.NationalState{
				Sequence:   n.lastList().Sequence,
				Digest:     n.lastList().Digest,
				NextUpdate: n.lastList().NextUpdate,
			},
		})
	case route == "GET /v1/national-list":
		d := n.lastList()
		if number, err := strconv.Atoi(r.URL.Query().Get("sequence")); err == nil {
			d = n.lists[number-1]
		}

		_, _ = w.Write(d.Raw)
	case route == "GET /v1/country":
		sentence := api.Sentence{EN: "well", ZH: "正常"}
		reply(api.Country{
			Now:      cli.Now(),
			Province: "310000",
			Level:    api.LevelUnknown,
			Headline: sentence,
			Summary:  sentence,
			Due:      []api.DueAction{},
			Members:  []api.Member{},
		})
	default:
		n.serveDrafts(w, r, body)
	}
}

func (n *fakeNode) lastList() *national.Document { return n.lists[len(n.lists)-1] }

func (n *fakeNode) serveDrafts(w http.ResponseWriter, r *http.Request, posted []byte) {
	n.drafts = append(n.drafts, posted)
	waiting := []api.NationalDraft{}
	for _, d := range draft.Collect(n.lastList(), n.drafts) {
		if strings.HasSuffix(r.URL.Path, d.Digest.String()) {
			_, _ = w.Write(d.Raw)
			return
		}

		waiting = append(waiting, api.NationalDraft{
			Number:   d.Sequence,
			Digest:   d.Digest,
			Previous: d.Previous,
			Issued:   d.Issued,
			Changes:  []api.Sentence{},
			Warnings: []api.Sentence{},
			Signed:   []trust.KeyID{},
			Unsigned: []trust.KeyID{},
		})
		if d.SignaturesNeeded() == 0 {
			n.lists = append(n.lists, d.Document)
		}
	}

	_ = json.NewEncoder(w).Encode(api.NationalDrafts{InForce: n.lastList().Sequence, Drafts: waiting})
}

// A country has the directories of three signers and the coordinator, who has admitted 310000 and
// its node with a private CA.
type country struct {
	*testing.T
	dir  string
	node fakeNode
}

func newCountry(t *testing.T) *country {
	c := &country{T: t, dir: t.TempDir()}
	t.Setenv(keyfile.PassphraseEnvVar, "a passphrase of the test")
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	t.Setenv(cli.NodeVariable, "")
	t.Setenv("HUTONG_LANG", "en")
	server := httptest.NewTLSServer(&c.node)
	t.Cleanup(server.Close)
	for _, name := range []string{"wang", "li", "zhao"} {
		c.mustRunAs(name, "signer")
		c.copyFile(name+"/signer.json", "centre/"+name+".json")
	}

	root := trusttest.Must(certs.CreateSelfSigned(rand.Reader, certs.Template{
		CommonName: "ROOTCA",
		IsCA:       true,
		PathLen:    -1,
		NotBefore:  cli.Now() - 60,
		NotAfter:   cli.Now() + 86400,
	}, newKey()))
	trusttest.Must(0, keydir.WriteCertificate(filepath.Join(c.dir, "centre/root.pem"), root))
	c.writeRequest("310000", &national.API{URLs: []string{server.URL}, CAs: [][]byte{server.Certificate().Raw}})
	c.writeRequest("330000", nil)
	c.mustRunAs("centre", "init 国家政务服务平台 --root root.pem wang.json li.json zhao.json")
	c.mustRunAs("centre", "admit 310000.json")
	return c
}

func newKey() *sm2sig.PrivateKey { return trusttest.Must(sm2sig.Generate(rand.Reader)) }

func (c *country) writeRequest(code trust.Province, at *national.API) {
	list := newKey()
	head := newKey()
	ca := newKey()
	r := province.Request{
		Version:       keydir.RequestVersion,
		Code:          code,
		NameZH:        "省",
		NameEN:        "Province",
		Authority:     string(code),
		ListThreshold: 1,
		CAKey:         ca.Public(),
		API:           at,
		ListKeys:      []national.Key{trusttest.Must(national.NewKey(list, national.RoleList, code))},
		HeadKeys:      []national.Key{trusttest.Must(national.NewKey(head, national.RoleHead, code))},
		Peers:         []national.Peer{},
	}
	raw := trusttest.Must(keydir.SignRequest(province.RequestType, r, list, head, ca))
	trusttest.Must(0, os.WriteFile(filepath.Join(c.dir, "centre", string(code)+".json"), raw, 0o600))
}

// runWantExit runs a subcommand of `hutong national` in a person's directory, and returns what it
// printed.
func (c *country) runWantExit(exit int, who, line string) string {
	c.Helper()
	trusttest.Must(0, os.MkdirAll(filepath.Join(c.dir, who), 0o700))
	c.Chdir(filepath.Join(c.dir, who))
	var out bytes.Buffer
	got := cli.Run(cli.Root(Command()), strings.Fields("national "+line), strings.NewReader("y\n"), &out, &out)
	if got != exit {
		c.Fatalf("%s: %s = exit code %d, want %d:\n%s", who, line, got, exit, &out)
	}

	c.Logf("%s$ %s\n%s", who, line, &out)
	return out.String()
}

// mustRunAs is runWantExit for a command that must succeed.
func (c *country) mustRunAs(who, line string) {
	c.Helper()
	c.runWantExit(cli.ExitOK, who, line)
}

func (c *country) copyFile(from, to string) {
	trusttest.Must(0, os.MkdirAll(filepath.Dir(filepath.Join(c.dir, to)), 0o700))
	content := trusttest.Must(os.ReadFile(filepath.Join(c.dir, from)))
	trusttest.Must(0, os.WriteFile(filepath.Join(c.dir, to), content, 0o600))
}

func (c *country) readList(file string) *national.Document {
	return trusttest.Must(keydir.ParseFile(filepath.Join(c.dir, file), national.Read))
}

// signOfflineByWangAndLi has Wang and Li sign the coordinator's file while the node is down.
func (c *country) signOfflineByWangAndLi() {
	c.node.withLock(func() { c.node.down = true })
	c.copyFile("centre/national.json", "wang/national.json")
	c.mustRunAs("wang", "sign national.json")
	c.copyFile("wang/national.json", "li/national.json")
	c.mustRunAs("li", "sign national.json")
}

// A wantList is the expected number of a national list, and how many provinces it has.
type wantList struct {
	number  uint64
	members int
}

func (c *country) assertListAtNode(want wantList) {
	c.Helper()
	c.node.withLock(func() {
		if d := c.node.lastList(); d.Sequence != want.number || len(d.Provinces) != want.members {
			c.Errorf("the node has list %d with %d members, want list %d with %d",
				d.Sequence, len(d.Provinces), want.number, want.members)
		}
	})
}

// Each step runs a `hutong national` command in one person's directory. The coordinator ("centre")
// has admitted 310000, and a list needs two of the signers wang, li and zhao. List 1 is signed
// offline and reaches only the node, where the commands must find it without being given an
// address.
func TestCoordinatorsJourney(t *testing.T) {
	c := newCountry(t)
	c.signOfflineByWangAndLi()
	c.node.withLock(func() {
		c.node.down = false
		c.node.lists = []*national.Document{c.readList("li/national.json")}
	})

	// List 2 admits a second province. Its signatures are collected at the node.
	c.mustRunAs("centre", "admit 330000.json")
	c.copyFile("centre/national.json", "wang/national.json")
	c.mustRunAs("wang", "sign national.json")
	c.runWantExit(cli.ExitRefused, "centre", "set policy --skew 7s") // the signature at the node has frozen the list
	c.mustRunAs("li", "sign")
	c.assertListAtNode(wantList{number: 2, members: 2})
	d := c.readList("li/national.json")
	if d.Sequence != 2 {
		t.Errorf("the last signer's list: Sequence = %v, want 2", d.Sequence)
	}

	if err := d.CheckPinned(d.Digest); err != nil {
		t.Errorf("the last signer's list: CheckPinned() = %v, want nil", err)
	}

	if d.HasTrialRoot() {
		t.Error("the last signer's list: HasTrialRoot() = true, want false")
	}

	// The signers publish an emergency suspension as list 3, while the coordinator has an
	// unpublished policy change. List 4 must contain both.
	c.mustRunAs("centre", "set policy --skew 7s")
	c.mustRunAs("wang", "member 330000 suspend --reason 密钥失窃")
	c.mustRunAs("li", "sign")
	out := c.runWantExit(cli.ExitRefused, "centre", "sign ../li/national.json")
	if !strings.Contains(out, "is missing some of the draft's changes") {
		t.Errorf("sign(a list without the draft's change) prints %q, want it to say so", out)
	}

	d = c.readList("centre/national.json")
	if d.Sequence != 4 {
		t.Errorf("the coordinator's list: Sequence = %v, want 4", d.Sequence)
	}

	if d.Policy.Skew != 7 {
		t.Errorf("the coordinator's list: Policy.Skew = %v, want 7", d.Policy.Skew)
	}

	if d.Provinces[1].Status != national.Suspended {
		t.Errorf("the coordinator's list: Provinces[1].Status = %v, want %v", d.Provinces[1].Status, national.Suspended)
	}
}

// The coordinator changes the draft without knowing that list 1 is complete. The resulting rival
// gets no second signature, and the change moves to list 2. The coordinator works in the directory
// "centre" and has admitted 310000. A list needs two of the signers wang, li and zhao.
func TestOfflineWorkMakesNoRival(t *testing.T) {
	c := newCountry(t)
	c.signOfflineByWangAndLi()
	c.mustRunAs("centre", "admit 330000.json")
	c.copyFile("centre/national.json", "zhao/national.json")
	c.mustRunAs("zhao", "sign national.json")
	c.runWantExit(cli.ExitRefused, "wang", "sign ../zhao/national.json")

	c.copyFile("li/national.json", "centre/national.json")
	c.mustRunAs("centre", "show")
	d := c.readList("centre/national.json")
	if d.Previous != c.readList("li/national.json").Digest {
		t.Fatalf("the coordinator's list: list %d does not follow the returned list", d.Sequence)
	}

	if len(d.Provinces) != 2 {
		t.Fatalf("the coordinator's list: len(Provinces) = %v, want 2", len(d.Provinces))
	}

	c.runWantExit(cli.ExitRefused, "centre", "sign ../zhao/national.json")

	// Wang signs list 2 offline. The node comes up without a list, and Li's signature joins Wang's
	// there.
	c.copyFile("centre/national.json", "wang/national.json")
	c.mustRunAs("wang", "sign national.json")
	c.node.withLock(func() { c.node.down = false })
	c.mustRunAs("li", "sign national.json")
	c.assertListAtNode(wantList{number: 1, members: 1})
	c.mustRunAs("li", "sign ../wang/national.json")
	c.assertListAtNode(wantList{number: 2, members: 2})
}

// A complete list is discarded only with --never-published, and cannot be brought back. Its signer
// needs --discarded to sign the replacement, which then freezes the draft. The coordinator works in
// the directory "centre" and has admitted 310000. A list needs two of the signers wang, li and
// zhao.
func TestDiscardedListStaysOut(t *testing.T) {
	c := newCountry(t)
	c.signOfflineByWangAndLi()
	c.mustRunAs("centre", "sign ../li/national.json")
	c.runWantExit(cli.ExitRefused, "centre", "discard")
	c.mustRunAs("centre", "discard --never-published")
	c.runWantExit(cli.ExitRefused, "centre", "sign ../li/national.json")
	c.runWantExit(cli.ExitRefused, "wang", "sign ../centre/national.json")
	c.mustRunAs("wang", "sign ../centre/national.json --discarded")
	c.runWantExit(cli.ExitRefused, "centre", "admit 330000.json")
}

// With a threshold of one of two keys, the signers' histories cannot prevent two rival lists. The
// coordinator therefore offers a list only after freezing it.
func TestMinorityFreezesFirst(t *testing.T) {
	c := newCountry(t)
	c.mustRunAs("few", "init x --threshold 1 ../centre/wang.json ../centre/li.json")
	c.mustRunAs("few", "admit ../centre/310000.json")
	if keydir.Exists("national.json") {
		t.Error("a list is offered before it is frozen")
	}

	c.mustRunAs("few", "sign")
	if !c.readList("few/national.json").HasTrialRoot() {
		t.Error("HasTrialRoot() = false for a root of the coordinator's own")
	}

	c.runWantExit(cli.ExitRefused, "few", "admit ../centre/330000.json")
}

// An action fails if arguments are missing or a flag belongs to a different action. With the right
// flags, `set code` adds and removes codes.
func TestActionsRefuseForeignFlags(t *testing.T) {
	c := newCountry(t)
	for _, line := range []string{
		"root --force",
		"root drop",
		"types add",
		"set",
		"set policy --remove",
		"set code 310000 --app x",
		"member 310000 end --reason 其他",
	} {
		c.runWantExit(cli.ExitCouldNotRun, "centre", line)
	}

	c.mustRunAs("centre", "set code 310000 --start https://s.sh.gov.cn/ --kind live")
	c.mustRunAs("centre", "set code yibao --name 医保码 --no-start --length 28 --alphabet digits --kind live --app 平台")
	c.mustRunAs("centre", "set code 310000 --start https://s.sh.gov.cn/ --remove")
	d := trusttest.Must(coordinator.Load(".")).Draft
	if len(d.OutsideCodes) != 1 || len(d.Provinces[0].CodeStarts) != 0 {
		t.Errorf("the draft has %v and %v, want the ministry's code alone", d.OutsideCodes, d.Provinces[0].CodeStarts)
	}
}
