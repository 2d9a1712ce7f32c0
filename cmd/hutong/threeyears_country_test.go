//go:build integration

package main

import (
	"bytes"
	"context"
	"encoding/csv"
	"encoding/pem"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/connect"
	"github.com/hutong-project/hutong/node/testbed/memnet"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/node/testbed/pkitest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// This file runs the nodes and the commands of TestThreeYears.

// enrolCommand is the manual's procedure for a renewal that an authority has announced.
const enrolCommand = "hutong province enrol FOLDER"

type simCountry struct {
	t         *testing.T
	dir       string
	network   *memnet.Network
	week      int
	provinces []*simProvince

	root, ca ofdtest.Identity
	maker    simHolder
	bureaus  []*simBureau
	serial   int // of the latest licence

	crlIssuer  *certs.Certificate // nil until a CA publishes CRLs
	crlEntries []certs.RevokedEntry

	revoked, forgeries, sealedBeforeTheft []simLicence

	doneByKind      map[string]int
	turnedAwayCount int
}

type simProvince struct {
	code         string // also the name of its key directory
	platformCode string // the authority under which the seal maker is listed
	url, caFile  string
	token        string // the operator's
	client       *client.Client
	stopNode     func()

	// The letters that wait for the operator: files by name, and the commands for requested changes.
	inbox    map[string][]byte
	requests []string
}

// startCountry sets up two provinces with 12 authorities each, and starts their nodes.
func startCountry(t *testing.T) *simCountry {
	c := &simCountry{t: t, dir: t.TempDir(), network: memnet.New(), doneByKind: map[string]int{}}
	t.Chdir(c.dir)
	t.Setenv("HUTONG_PASSPHRASE", "a passphrase of the tests")
	realTransport := http.DefaultTransport
	http.DefaultTransport = &http.Transport{DialContext: c.network.DialContext}
	t.Cleanup(func() { http.DefaultTransport = realTransport })

	root := trusttest.NewWorld(trusttest.Config{}).Root
	c.root = ofdtest.Identity{Certificate: root.Certificate, Key: root.Key}
	c.ca = c.newCA("示例CA", 100*oneWeek)
	c.maker.name = "示例制章系统"
	c.maker.current = c.certify(&c.maker, c.root, 70*oneWeek)
	rootFile := c.writeFile("root.cer", c.root.Certificate.Raw)
	c.run(".", "hutong national init 国家平台 --dir national --keys 1 --threshold 1 --root "+rootFile)
	for i, code := range []string{"310000", "330000"} {
		basePort := 7100 + 10*i
		c.run(".", fmt.Sprintf("hutong province init %s --dir %[1]s --nodes 1 --base-port %d", code, basePort))
		c.run("national", "hutong national admit ../"+code+"/request.json")
		c.provinces = append(c.provinces, &simProvince{
			code:         code,
			platformCode: trusttest.AuthorityCode(trust.Province(code), 99),
			url:          fmt.Sprint("https://127.0.0.1:", basePort+1001),
			caFile:       filepath.Join(c.dir, code, "https-ca.pem"),
			stopNode:     func() {},
			inbox:        map[string][]byte{},
		})
	}

	c.run("national", "hutong national sign --yes")
	for _, p := range c.provinces {
		c.startProvince(p)
	}

	c.waitForExchange()
	time.Sleep(2 * time.Minute) // the provinces also fetch each other's subject keys
	return c
}

func (c *simCountry) startProvince(p *simProvince) {
	c.run(p.code, "hutong province join ../national/national.json")
	c.enrol(p, &c.maker, p.platformCode, "--id maker --role sealMaker")
	for range 12 {
		n := len(c.bureaus)
		b := &simBureau{
			simHolder: simHolder{name: fmt.Sprintf("示例第%d局", n), keepsKey: n%2 == 1},
			code:      trusttest.AuthorityCode(trust.Province(p.code), n+1),
			home:      p,
			habit:     renewalHabit(n % 3),
			isIssuing: true,
		}
		b.current = c.certify(&b.simHolder, c.ca, time.Duration(12+n)*oneWeek)
		c.bureaus = append(c.bureaus, b)
		c.enrol(p, &b.simHolder, b.code, fmt.Sprintf("--id bureau%d --interval 0 --type %s", n, pkitest.DefaultType))
		token := c.run(p.code, fmt.Sprintf("hutong province access add officer%d --out - --authority %s", n, b.code))
		c.writeFile(b.code+".token", []byte(token))
	}

	p.token = c.run(p.code, "hutong province access add duty --operator --out -")
	c.writeFile(p.code+".passphrase", []byte(c.run(p.code, "hutong province pack --show-passphrase")))
	p.client = trusttest.Must(connect.NewClient(p.url, connect.Config{CAFile: p.caFile}))
	c.t.Cleanup(func() { p.stopNode() })
	c.runAsOperator(p, "hutong node install BUNDLE\nhutong province publish")
}

func (c *simCountry) enrol(p *simProvince, h *simHolder, code, flags string) {
	var chain []byte
	for _, der := range [][]byte{h.current.Certificate.Raw, h.current.ca.Raw} {
		chain = append(chain, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	}

	c.run(p.code, fmt.Sprintf("hutong province anchor import %s --name %s --authority %s --format OFD %s",
		c.writeFile("chain.pem", chain), h.name, code, flags))
}

func (c *simCountry) writeFile(name string, content []byte) (path string) {
	path = filepath.Join(c.dir, name)
	trusttest.Must(0, os.MkdirAll(filepath.Dir(path), 0o700))
	trusttest.Must(0, os.WriteFile(path, content, 0o600))
	return path
}

// run runs a command in a directory, in this process, and returns its output.
func (c *simCountry) run(dir, command string) string {
	c.t.Helper()
	trusttest.Must(0, os.Chdir(filepath.Join(c.dir, dir)))
	var stdout, stderr bytes.Buffer
	root := newRootCommand()
	root.SetArgs(strings.Fields(command)[1:])
	root.SetIn(strings.NewReader(""))
	root.SetOut(&stdout)
	root.SetErr(&stderr)
	if err := root.ExecuteContext(c.t.Context()); err != nil {
		c.t.Fatalf("week %d: %s: %v\n%s%s", c.week, command, err, &stdout, &stderr)
	}

	return strings.TrimSpace(stdout.String())
}

// runAsOperator runs a task's commands. It fills in their placeholders, and confirms their questions.
func (c *simCountry) runAsOperator(p *simProvince, commands string) {
	c.t.Helper()
	for command := range strings.SplitSeq(commands, "\n") {
		switch command {
		case enrolCommand:
			c.run(p.code, command+" --sheet SHEET.csv")
			giveConsent("SHEET.csv")
			c.run(p.code, "hutong province enrol SHEET.csv --yes")
		case "hutong province publish":
			c.run(p.code, command+" --yes")
		case "hutong node install BUNDLE":
			p.stopNode()
			c.run(".", fmt.Sprintf("hutong node install %s/node-1.tar --dir %[1]s-1 --passphrase-file %[1]s.passphrase", p.code))
			c.startNode(p)
			c.run(p.code, "hutong status --ready --wait 5m")
		default:
			c.run(p.code, command)
		}
	}
}

// enrolInbox runs the commands on the files that the authorities have sent, if there are any.
func (c *simCountry) enrolInbox(p *simProvince, commands string) {
	if len(p.inbox) == 0 {
		return
	}

	for name, content := range p.inbox {
		c.writeFile(filepath.Join(p.code, "FOLDER", name), content)
	}

	c.runAsOperator(p, commands)
	clear(p.inbox)
	trusttest.Must(0, os.RemoveAll(filepath.Join(c.dir, p.code, "FOLDER")))
	trusttest.Must(0, os.Remove(filepath.Join(c.dir, p.code, "SHEET.csv")))
}

// giveConsent accepts every row as it is, because all files came from the authorities themselves.
func giveConsent(sheetFile string) {
	text := strings.TrimPrefix(string(trusttest.Must(os.ReadFile(sheetFile))), "\ufeff")
	rows := trusttest.Must(csv.NewReader(strings.NewReader(text)).ReadAll())
	columnOf := func(name string) int {
		return slices.IndexFunc(rows[0], func(heading string) bool { return strings.Contains(heading, name) })
	}

	for _, row := range rows[1:] {
		row[columnOf("consent")] = "yes"
	}

	var edited bytes.Buffer
	trusttest.Must(0, csv.NewWriter(&edited).WriteAll(rows))
	trusttest.Must(0, os.WriteFile(sheetFile, edited.Bytes(), 0o600))
}

// runAsOfficer runs a command of the licence's authority, with the file as its last argument.
func (c *simCountry) runAsOfficer(l simLicence, command string) {
	home := l.bureau.home
	c.run(".", fmt.Sprintf("%s %s --token-file %s.token --node %s --cacert %s",
		command, c.writeFile("licence.ofd", l.file), l.bureau.code, home.url, home.caFile))
	time.Sleep(5 * time.Second) // the change reaches the other province
}

func (c *simCountry) startNode(p *simProvince) {
	cfg := trusttest.Must(config.Load(filepath.Join(c.dir, p.code+"-1", config.NodeFile)))
	cfg.Keys.PassphraseFile = filepath.Join(c.dir, p.code+".passphrase")
	env := node.Environment{Network: c.network, KeyRounds: 1}
	n, err := node.OpenWithEnvironment(env, cfg, slog.New(slog.DiscardHandler))
	if err != nil {
		c.t.Fatalf("week %d: starting the node of %s: %v", c.week, p.code, err)
	}

	ctx, cancel := context.WithCancel(context.Background())
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		if err := n.Run(ctx); err != nil {
			c.t.Errorf("running the node of %s: %v", p.code, err)
		}
	}()

	p.stopNode = func() {
		p.client.Close()
		cancel()
		<-stopped
	}
}

func (c *simCountry) jumpToWeek() {
	for _, p := range c.provinces {
		p.stopNode()
	}

	time.Sleep(time.Until(nodetest.BubbleStart.Add(time.Duration(c.week)*oneWeek + time.Hour)))
	for _, p := range c.provinces {
		c.startNode(p)
	}

	c.waitForExchange()
}

// waitForExchange waits until both nodes have the same lists, and fresh data of both provinces.
func (c *simCountry) waitForExchange() {
	c.t.Helper()
	isExchanged := func(a, b api.ProvinceState) bool {
		return a.Freshness == "fresh" && b.Freshness == "fresh" && a.TrustListDigest == b.TrustListDigest
	}

	for deadline := time.Now().Add(5 * time.Minute); ; time.Sleep(time.Second) {
		a := trusttest.Must(c.provinces[0].client.Node(c.t.Context()))
		b := trusttest.Must(c.provinces[1].client.Node(c.t.Context()))
		if slices.EqualFunc(a.Provinces, b.Provinces, isExchanged) && a.National.Digest == b.National.Digest {
			return
		}

		if time.Now().After(deadline) {
			c.t.Fatalf("week %d: the provinces have no fresh data:\n%+v\n%+v", c.week, a, b)
		}
	}
}

func (c *simCountry) tasksOf(p *simProvince) []api.DueAction {
	return trusttest.Must(p.client.Tasks(c.t.Context(), p.token)).Tasks
}

// verify presents a licence in the province that did not issue it.
func (c *simCountry) verify(l simLicence) *verdict.Verdict {
	abroad := c.provinces[1-slices.Index(c.provinces, l.bureau.home)]
	return trusttest.Must(abroad.client.Verify(c.t.Context(), verdict.Request{Credential: string(l.file)}))
}
