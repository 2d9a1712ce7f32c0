//go:build integration && linux

package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/testbed/browsertest"
	"github.com/hutong-project/hutong/node/testbed/pkitest"
	"github.com/hutong-project/hutong/node/testbed/servers"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/credential/pdf/pdftest"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

const pilotReference = "../../docs/reference/pilots.md"

// A pilotTest plays the pilot's pages. The health commission works in the browser and has issued the
// permit. The police connect their database and have issued the licence.
//
// The certificates are like real ones: they have no credit code, their common names are a host and an
// employee, the commission has a second key, and they name a CRL to which the node has no route.
type pilotTest struct {
	*stage
	database                *servers.Database
	permitFile, licenceFile string
	healthCode              string
	ca                      *closedNetworkCA
}

// The commands on the manual's pilot page work. answers are typed at the prompts of `hutong pilot`,
// and steps implements the page's hidden test steps and its SQL and YAML blocks.
func TestPilotPage(t *testing.T) {
	t.Parallel()
	tier.RequireTool(t, "openssl")
	browsertest.RequireBrowser(t)
	t.Cleanup(browsertest.StopBrowser)

	page := string(trusttest.Must(os.ReadFile(pilotPage))) + string(trusttest.Must(os.ReadFile(pilotReference)))
	p := newPilotTest(t, regexp.MustCompile("`(SELECT .*?)`").FindStringSubmatch(page)[1])
	p.answers = []string{
		"1 9", // there is no signer 9
		"1，2 3",
		p.healthCode[:17], // the code is asked for again, but the signers are not
		p.healthCode,
		"",  // accepts the organization's name
		"1", // signer 2 is the commission's second key
		"1", // the commission works in the browser
		"",  // the question about CRLs has no default
		"no",
	}
	p.steps = map[string]func(string){
		"browsers": func(string) { p.affirmAndRevoke() },
		"service":  func(string) { p.runConnectorService() },
		"table":    func(string) { p.waitForVerdict(p.licenceFile, cli.ExitOK, "VALID\n") },
		"sql": func(statement string) {
			p.must(p.database.Exec(t.Context(), statement))
			p.waitForVerdict(p.licenceFile, cli.ExitRefused, "  credential-revoked: …\n")
		},
		"unreachable": func(string) { p.checkWithoutRoute() },
		"yaml":        p.configureProxy,
		"crls":        func(string) { p.checkCRLsThroughProxy() },
		"restart": func(string) {
			p.stopJob(p.person("machine 1"))
			p.startService(p.person("machine 1"))
			p.waitForVerdict(p.permitFile, cli.ExitRefused, "  credential-revoked: …\n")
		},
		"send":   func(string) { p.sharedFiles["national.json"] = p.path("workstation", "national/national.json") },
		"joined": func(string) { p.assertFederationHasGrown() },
		"second": func(string) { p.startSecondPilot() },
		"moved": func(string) {
			p.waitForVerdict(p.sharedFiles["jiangsu/valid.ofd"], cli.ExitOK, "VALID\n")
			p.waitForVerdict(p.sharedFiles["jiangsu/revoked.ofd"], cli.ExitRefused, "  credential-revoked: …\n")
			p.assertSurvivesFirstNode()
		},
	}

	// On the stage, a machine's directory stands for /etc/hutong, so the node cannot share the operator's,
	// and `node install` does not stop the service.
	const moveInstall = "hutong node install node-1.tar # machine J\n"
	page = strings.ReplaceAll(page, moveInstall, "systemctl stop hutong # machine J\n"+moveInstall)
	page = strings.ReplaceAll(page, " # exit code 2\n", " # workstation; exit code 2\nsystemctl stop hutong # machine 1\n")
	p.play("workstation", strings.ReplaceAll(page, "node-1.tar\n", "node-1.tar # machine 1\n"))
}

// startSecondPilot starts Jiangsu's pilot under a root of its own, lists one licence and revokes another.
func (p *pilotTest) startSecondPilot() {
	pki := pkitest.New(p.T, p.TempDir(), pkitest.Options{Province: "320000", AuthorityCount: 1})
	signer := pki.Authorities[0]
	p.writeFile("Jiangsu", "jiangsu-root.pem", trusttest.Must(os.ReadFile(pki.Root.CertificateFile)))
	p.writeFile("Jiangsu", "jiangsu/ca.cer", pki.CA.Certificate.Raw)
	p.writeFile("Jiangsu", "jiangsu/valid.ofd", pki.Seal(pkitest.Licence{Signer: signer, Serial: 1}).Zip(p.T))
	p.writeFile("Jiangsu", "jiangsu/revoked.ofd", pki.Seal(pkitest.Licence{Signer: signer, Serial: 2}).Zip(p.T))
	for _, line := range []string{
		"hutong pilot 320000 jiangsu --root jiangsu-root.pem --host 10.32.0.1 --allow 127.0.0.0/8 --enrol 1 --manual 1",
		"cd pilot",
		"hutong node install node-1.tar # machine J",
		"hutong province publish",
		"hutong use " + signer.Code + "-officer.profile # officer",
		"hutong issuer affirm jiangsu/valid.ofd # officer",
		"hutong issuer revoke jiangsu/revoked.ofd # officer",
	} {
		p.runLine("Jiangsu", p.addresses.Replace(line), anyOutput)
	}
}

// assertSurvivesFirstNode checks that the clerk and the coordinator can work without Shanghai's first
// node. The other provinces are stopped too, so no address in the national list responds.
func (p *pilotTest) assertSurvivesFirstNode() {
	p.runLine("clerk", "hutong use "+p.path("workstation", "profiles/clerk.profile"), anyOutput)
	p.runLine("workstation", "systemctl stop hutong # machine 1, machine Z, machine J", anyOutput)
	p.waitForVerdict(p.permitFile, cli.ExitRefused, "  credential-revoked: …\n")
	p.runLine("coordinator", "hutong national status --dir "+p.path("workstation", "national"), anyOutput)
}

func newPilotTest(t *testing.T, query string) *pilotTest {
	p := &pilotTest{stage: newStage(t), database: servers.StartForTest(t, servers.StartPostgreSQL)}
	pki := pkitest.New(t, t.TempDir(), pkitest.Options{HTTPAddress: unreachableCRLServer})
	police := pki.Issue(pkitest.Profile{Name: "示例市公安局"})
	health := pki.Issue(pkitest.Profile{Name: "seal01.example", Organization: "示例市卫生健康委员会"})
	secondKey := pki.Issue(pkitest.Profile{Name: "张三", NotBefore: time.Now().AddDate(-1, 0, 0)})
	licence := pkitest.Licence{Signer: police, Serial: 1, Authority: pki.CreditCode("11", 0)}
	p.ca = p.startClosedNetworkCA(pki, pkitest.Licence{Signer: police, Serial: 2, Authority: licence.Authority})

	signedAt := trust.TimeOf(time.Now()) - trusttest.Day
	signature := pdftest.SignatureSpec{Value: ofdtest.Value{Signer: health.Identity, Time: signedAt}}
	secondSignature := pdftest.SignatureSpec{Value: ofdtest.Value{Signer: secondKey.Identity, Time: signedAt}}
	permit := pdftest.Seal(t, pdftest.Seal(t, pdftest.Document(), signature), secondSignature)
	p.writeFile("workstation", "root.pem", trusttest.Must(os.ReadFile(pki.Root.CertificateFile)))
	p.writeFile("workstation", "samples/ca.cer", pki.CA.Certificate.Raw)
	p.writeFile("workstation", "samples/licence.ofd", pki.Seal(licence).Zip(t))
	p.writeFile("workstation", "samples/permit.pdf", permit.Data)
	p.licenceFile = p.sharedFiles["samples/licence.ofd"]
	p.permitFile = p.sharedFiles["samples/permit.pdf"]
	p.healthCode = pki.CreditCode("11", 1)

	p.writeFile("authority", "database.url", []byte(p.database.Address))
	p.writeFile("authority", "licences.sql", []byte(query))
	p.must(p.database.Exec(t.Context(), fmt.Sprintf(
		"CREATE TABLE licences (id int, zzbs text, zt text, jzrq text, gxsj timestamptz);"+
			"INSERT INTO licences VALUES (1, '%s', '正常', '长期', now() - INTERVAL '30' DAY);"+
			"INSERT INTO licences VALUES (2, '%s', '正常', '长期', now() - INTERVAL '30' DAY);",
		pki.Identifier(licence), p.ca.identifier)))
	return p
}

func (p *pilotTest) waitForVerdict(file string, exitCode int, shown string) {
	p.Helper()
	p.runAndExpect(p.person("clerk"), "hutong verify "+file, exitCode, shown)
}

// affirmAndRevoke follows the page's steps for the clerk, the officer and the operator, each in a browser.
func (p *pilotTest) affirmAndRevoke() {
	p.runLine("clerk", "hutong use clerk.profile", anyOutput)
	// The police have not connected their database.
	p.waitForVerdict(p.licenceFile, cli.ExitIndeterminate, "  status-not-reported: …\n")

	console := p.addresses.Replace("https://10.31.0.1:8100/console/")
	clerk := browsertest.Open(p.T, console)
	assertClerkSees := func(result string) {
		clerk.Navigate(console)
		clerk.Upload("#files", p.permitFile)
		clerk.WaitForText(".verdict .word", result)
	}

	if path := p.sharedFiles[p.healthCode+".profile"]; path != "" {
		p.Errorf("an authority that works only in the browser has the connector's profile %s", path)
	}

	officer := browsertest.Open(p.T, console+"issue.html")
	openPermit := func() {
		officer.Upload(`input[type=file]:not([webkitdirectory]):not(#signin-file)`, p.permitFile)
	}

	confirm := func() {
		officer.WaitFor(`document.querySelector("#confirm")`)
		officer.Eval(
			`document.querySelector("#confirm").click(); document.querySelector("button.destructive").click()`,
			nil,
		)
	}

	assertClerkSees("无法判定")
	officer.Upload("#signin-file", p.sharedFiles[p.healthCode+"-officer.profile"])
	openPermit()
	officer.Press("确认签发")
	officer.Fill(".date", "长期")
	confirm()
	p.waitForVerdict(p.permitFile, cli.ExitOK, "VALID\n")
	assertClerkSees("有效")

	officer.Navigate(console + "issue.html")
	openPermit()
	officer.Press("吊销、注销或撤销")
	confirm()
	officer.WaitForText("h1", "已吊销")
	assertClerkSees("无效")

	operator := browsertest.Open(p.T, console+"operate.html")
	operator.Upload("#signin-file", p.path("workstation", "hutong.profile"))
	operator.WaitForText("main", "未获取 CRL") // the page agrees with doctor
}

// assertFederationHasGrown checks that the pilot has three voters, and that a second province learns of
// a revocation from the time when there was only one node.
func (p *pilotTest) assertFederationHasGrown() {
	p.runLine("Zhejiang", "hutong use ./hutong.profile", anyOutput)
	p.runAndExpect(p.person("Zhejiang"), "hutong verify "+p.permitFile, cli.ExitRefused, "  credential-revoked: …\n")

	voter := regexp.MustCompile(`(?m)^310000-\d +(voter|leader) `)
	if !waitFor(3*time.Minute, func() bool {
		out, _ := p.run(p.person("workstation"), "hutong status members")
		return len(voter.FindAllString(out, -1)) == 3
	}) {
		p.Fatal("the cluster does not have three voters")
	}
}

// BenchmarkPilot times `hutong pilot` and `hutong demo` on the same 100 samples from 20 issuers. The
// pilot starts no node, so "running" adds the commands after which its node gives verdicts.
func BenchmarkPilot(b *testing.B) {
	tier.RequireTool(b, "openssl")
	pki := pkitest.New(b, b.TempDir(), pkitest.Options{AuthorityCount: 20})
	samples := filepath.Join(b.TempDir(), "samples")
	pki.WriteLicences(samples, 5)
	if err := os.WriteFile(filepath.Join(samples, "ca.cer"), pki.CA.Certificate.Raw, 0o600); err != nil {
		b.Fatal(err)
	}

	pilot := fmt.Sprintf("hutong pilot 310000 %s --root %s --host 127.0.0.1 --allow 127.0.0.0/8 --enrol proposed --base-port %d",
		samples, pki.Root.CertificateFile, freeBasePort(b.Fatalf, 1)+1)
	for _, c := range []struct{ name, script string }{
		{"demo", "hutong demo " + samples},
		{"pilot", pilot},
		{"running", pilot + `
			hutong province pack --dir pilot --show-passphrase >passphrase
			hutong node install pilot/node-1.tar --dir node --passphrase-file passphrase
			hutong node run --dir node --passphrase-file passphrase &
			trap "kill $!; wait" EXIT
			cd pilot
			hutong status --wait 1m
			hutong province publish`},
	} {
		b.Run(c.name, func(b *testing.B) {
			for b.Loop() {
				shell := exec.Command("sh", "-ec", "umask 077\n"+c.script)
				shell.Dir = b.TempDir()
				shell.Env = append(os.Environ(), keyfile.PassphraseEnvVar+"=a passphrase of the benchmark")
				if out, err := shell.CombinedOutput(); err != nil {
					b.Fatalf("%v\n%s", err, out)
				}
			}
		})
	}
}
