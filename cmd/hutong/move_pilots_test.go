//go:build release && linux

package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/nodeclient"
	"github.com/hutong-project/hutong/cmd/internal/profile"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/testbed/pkitest"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// A livePilot is a pilot whose commands and nodes are real processes. They all run in its key
// directory. The bureau works in the browser, and the police need a connector.
type livePilot struct {
	testing.TB
	program        string
	dir            string
	pki            *pkitest.PKI
	bureau, police *pkitest.Party
	nodes          map[int]*exec.Cmd
}

// nodeFlags returns the flags that select the directory of node n.
func nodeFlags(n int) string {
	return fmt.Sprintf(" --dir ../node-%d --passphrase-file ../passphrase", n)
}

func startLivePilot(t testing.TB, program, code string) *livePilot {
	p := installLivePilot(t, program, code)
	p.startNode(1)
	p.publish()
	return p
}

func installLivePilot(t testing.TB, program, code string) *livePilot {
	p := &livePilot{TB: t, program: program, dir: t.TempDir(), nodes: map[int]*exec.Cmd{}}
	p.pki = pkitest.New(t, t.TempDir(), pkitest.Options{Province: code, AuthorityCount: 2})
	p.bureau = p.pki.Authorities[0]
	p.police = p.pki.Authorities[1]
	p.pki.WriteLicences(filepath.Join(p.dir, "samples"), 1)
	p.writeFile("samples/ca.cer", string(p.pki.CA.Certificate.Raw))

	p.run(fmt.Sprintf("pilot %s samples --root %s --host 127.0.0.1 --allow 127.0.0.0/8 --base-port %d --enrol 1,2 --manual %.16s",
		code, p.pki.Root.CertificateFile, freeBasePort(t.Fatalf, 1)+1, p.bureau.Certificate.Digest().String()))

	p.dir = filepath.Join(p.dir, "pilot")
	p.writeFile("../passphrase", p.run("province pack --show-passphrase"))
	p.run("node install node-1.tar" + nodeFlags(1))
	return p
}

func (p *livePilot) writeFile(name, content string) {
	trusttest.Must(0, os.WriteFile(filepath.Join(p.dir, name), []byte(content), 0o600))
}

func (p *livePilot) newCommand(line string) *exec.Cmd {
	args := strings.Fields(line)
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Dir = p.dir
	cmd.Env = append(os.Environ(), "HUTONG_LANG=en", "XDG_CONFIG_HOME="+p.dir+"-config",
		keyfile.PassphraseEnvVar+"=a passphrase of the tests", config.TuningVariable+"=diskLimit=2m")
	return cmd
}

// run runs a command of the program, which must succeed, and returns its standard output.
func (p *livePilot) run(args string) string {
	p.Helper()
	var stderr strings.Builder
	cmd := p.newCommand(p.program + " " + args)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		p.Fatalf("hutong %s: %v\n%s%s", args, err, out, &stderr)
	}

	return string(out)
}

func (p *livePilot) startProcess(args string) *exec.Cmd {
	var log strings.Builder
	cmd := p.newCommand(p.program + " " + args)
	cmd.Stdout = &log
	cmd.Stderr = &log
	trusttest.Must(0, cmd.Start())
	p.Cleanup(func() {
		endProcess(cmd, syscall.SIGKILL)
		if p.Failed() {
			p.Logf("hutong %s:\n%s", args, log.String()[max(0, log.Len()-2000):])
		}
	})

	return cmd
}

// endProcess ignores errors, because the process may have ended already.
func endProcess(cmd *exec.Cmd, signal os.Signal) {
	_ = cmd.Process.Signal(signal)
	_ = cmd.Wait()
}

func (p *livePilot) startNode(n int) { p.nodes[n] = p.startProcess("node run" + nodeFlags(n)) }

func (p *livePilot) publish() {
	operator, _ := p.openProfile(profile.FileName)
	p.waitUntil("a node responds", func() bool {
		_, err := operator.Node(p.Context())
		return err == nil
	})

	p.run("province publish --yes --wait 3m")
}

func (p *livePilot) openProfile(name string) (_ *client.Client, token string) {
	content := trusttest.Must(profile.Read(filepath.Join(p.dir, name)))
	c := trusttest.Must(nodeclient.OpenWithProfile(content, strings.Join(content.Nodes, ",")))
	p.Cleanup(c.Close)
	return c, content.Token
}

func (p *livePilot) openOfficer() (_ *client.Client, token string) {
	return p.openProfile("profiles/" + p.bureau.Code + "-officer.profile")
}

func (p *livePilot) waitUntil(what string, isDone func() bool) {
	p.Helper()
	for deadline := time.Now().Add(3 * time.Minute); !isDone(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			p.Fatalf("timed out waiting until %s", what)
		}
	}
}

func (p *livePilot) identifier(signer *pkitest.Party, serial int) string {
	return p.pki.Identifier(pkitest.Licence{Signer: signer, Serial: serial})
}

func (p *livePilot) licence(signer *pkitest.Party, serial int) verdict.Request {
	return verdict.Request{Credential: string(p.pki.Seal(pkitest.Licence{Signer: signer, Serial: serial}).Zip(p))}
}

// waitForResult asks with the clerk's profile as it is now in the key directory.
func (p *livePilot) waitForResult(licence verdict.Request, want verdict.Result) {
	p.Helper()
	clerk, _ := p.openProfile("profiles/clerk.profile")
	defer clerk.Close()

	p.waitUntil(fmt.Sprint("the licence is ", want, " in ", p.pki.Province), func() bool {
		v, err := clerk.Verify(p.Context(), licence)
		return err == nil && v.Result == want
	})
}

// prepareMove runs the commands that precede the installation.
func (p *livePilot) prepareMove(to *livePilot) {
	p.run("province move")
	to.run("national admit " + filepath.Join(p.dir, "move.json"))
	to.run("national root add " + p.pki.Root.CertificateFile)
	to.run("national sign --yes")
	file := filepath.Join(to.dir, "national/national.json")
	digest := trusttest.Must(keydir.ParseFile(file, national.Read)).Digest
	p.run("province move " + file + " --digest " + digest.String())
}
