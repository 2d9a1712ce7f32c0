//go:build release

package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/consensus/transport/freeports"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	upgradePassphrase = "a passphrase of the tests"
	upgradeLicence    = "11100000000013338W011"
)

// An upgrade is the federation of TestRollingUpgrade. The old release's commands wrote all its key
// directories and bundles.
//
// In Shanghai the authority police signs its own batches, and the cluster signs those of welfare.
// Zhejiang has the authority traffic.
type upgrade struct {
	t   *testing.T
	dir string // the working directory of all commands

	pastReleases []string // the programs of buildPastReleases
	old          string   // the program of firstRelease
	candidate    string   // the program of this source
	later        string   // the program of this source with laterEdits
	readers      []string // the programs whose commands assertReleasesAgree compares, oldest first

	shanghai         *localnet.Cluster
	zhejiang, mirror *localnet.Node
	servers          []*localnet.Node         // all of those
	logOffsets       map[*localnet.Node]int64 // the size of each server's log at its last restart

	finalized     bool                // Shanghai has the later release's cluster version
	credentials   []*issuedCredential // those that assertReleasesAgree verifies
	storedLicence string              // the identifier of the licence in Shanghai's store
	tableRows     []string            // of the connector's table
	proposalStage string              // expected of the proposal that writeProvinceData opens
	usageCount    int                 // the verifications by recordUsage
	notReadCount  uint64              // the unreadable inputs that recordUsage has sent
}

func startOldFederation(t *testing.T) *upgrade {
	u := &upgrade{
		t:          t,
		dir:        t.TempDir(),
		shanghai:   &localnet.Cluster{Province: "310000"},
		logOffsets: map[*localnet.Node]int64{},
	}
	u.pastReleases = buildPastReleases(t)
	u.old = u.pastReleases[0]
	founder := buildVersionOneFounder(t)
	u.candidate = buildCandidate(t)
	u.readers = []string{u.old, u.candidate}
	u.later = buildLater(t)
	t.Cleanup(func() {
		if err := localnet.Parallel(u.servers, (*localnet.Node).Stop); err != nil {
			t.Error(err)
		}
	})

	runOld := func(line string) string {
		t.Helper()
		return u.runLine(u.old, line)
	}

	runOld("national init 国家政务服务平台 --dir national --keys 1 --threshold 1 --format 1")
	runOld("province init 310000 --dir shanghai --plain-http --nodes 3 --base-port " + strconv.Itoa(freeBasePort(t.Fatalf, 3)))
	runOld("province init 330000 --dir zhejiang --plain-http --nodes 1 --base-port " + strconv.Itoa(freeBasePort(t.Fatalf, 1)))
	u.writeFile("shanghai/settings.yaml", fmt.Sprintf("nodes: {all: {api: {drain: %v}}}\n", drain))
	u.addStoreAndOffices()
	runOld("national admit shanghai/request.json --dir national")
	runOld("national admit zhejiang/request.json --dir national")
	runOld("national sign --dir national --offline --yes")
	runOld("province join national/national.json --dir shanghai")
	runOld("province join national/national.json --dir zhejiang")
	for _, a := range []struct{ id, code, province, dir, signer string }{
		{"police", "11310000002420084Y", "310000", "shanghai", "self"},
		{"welfare", "11310000002420164J", "310000", "shanghai", "operator"},
		{"traffic", trusttest.AuthorityCode("330000", 1), "330000", "zhejiang", "self"},
	} {
		runOld(fmt.Sprintf("issuer init --dir %s --id %[1]s --name %[1]s --authority %s --province %s",
			a.id, a.code, a.province))
		runOld(fmt.Sprintf("province anchor import %s/issuer.json --dir %s --signer %s --type %s --interval 0",
			a.id, a.dir, a.signer, upgradeLicence))
		u.writeFile(
			a.id+".token",
			runOld(fmt.Sprintf("province access add %s --dir %s --authority %s --out -", a.id, a.dir, a.code)),
		)
	}

	u.writeFile("operator.token", runOld("province access add li --dir shanghai --operator --out -"))

	// start installs and starts a bundle. packed is empty for a node, and otherwise the mirror's name.
	start := func(program, dir, bundle, packed string) *localnet.Node {
		name := dir + "-" + bundle
		passphrase := runOld(fmt.Sprintf("province pack %s --dir %s --show-passphrase", packed, dir))
		u.writeFile(name+".passphrase", passphrase)
		runOld(fmt.Sprintf("node install %s/%s.tar --dir %s --passphrase-file %[3]s.passphrase", dir, bundle, name))
		n := &localnet.Node{Binary: program, ConfigFile: filepath.Join(u.dir, name, config.NodeFile)}
		n.Env = []string{keyfile.PassphraseEnvVar + "=" + strings.TrimSpace(passphrase)}
		u.must(n.LoadConfig())

		// The nodes share one disk, so a slow sync must not terminate a process.
		u.must(n.Config.ApplyTuning("diskLimit=2m reserveMiB=1 exchange=500ms reportEvery=1s"))
		u.must(n.Start())
		u.servers = append(u.servers, n)
		return n
	}

	for _, bundle := range []string{"node-1", "node-2", "node-3"} {
		u.shanghai.Nodes = append(u.shanghai.Nodes, start(founder, "shanghai", bundle, ""))
	}

	u.zhejiang = start(u.old, "zhejiang", "node-1", "")
	for _, n := range u.servers {
		runOld("status --wait 3m --node " + n.URL())
	}

	runOld("province node add pudong http://" + freeports.Address() + " --dir shanghai --mirror --subject-keys")
	runOld("province publish --dir shanghai --yes")
	runOld("province publish --dir zhejiang --yes")
	u.mirror = start(u.old, "shanghai", "pudong", "pudong")
	u.waitForLists()
	for _, n := range u.servers {
		u.waitFor("readiness", n.CheckReady)
	}

	for _, n := range u.shanghai.Nodes {
		u.restart(n, u.old)
	}

	return u
}

// restart stops a server, starts it with program, and waits until it is ready.
func (u *upgrade) restart(n *localnet.Node, program string) {
	u.t.Helper()
	u.must(n.Stop())
	u.start(n, program)
	u.waitFor("readiness", n.CheckReady)
}

func (u *upgrade) start(n *localnet.Node, program string) {
	u.t.Helper()
	u.logOffsets[n] = trusttest.Must(os.Stat(n.ConfigFile + ".log")).Size()
	n.Binary = program
	u.must(n.Start())
}

// makeLeader makes n the leader of Shanghai.
func (u *upgrade) makeLeader(n *localnet.Node) {
	u.t.Helper()
	u.waitFor(n.Name+" to lead", func(ctx context.Context) error {
		if leader, err := u.shanghai.Leader(ctx); err != nil || leader == n {
			return err
		}

		_, err := u.tryRun(
			ctx, u.readers[0], "cluster", "transfer-leader", n.Name, "--node", n.URL(),
			"--token-file", "operator.token",
		)
		return err
	})
}

func (u *upgrade) newCommand(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = u.dir
	cmd.Env = append(os.Environ(), "HUTONG_LANG=en", "XDG_CONFIG_HOME="+noProfile,
		keyfile.PassphraseEnvVar+"="+upgradePassphrase)
	return cmd
}

// tryRun returns the standard output, also with an error. The error wraps an *exec.ExitError if the
// program has run.
func (u *upgrade) tryRun(ctx context.Context, program string, args ...string) (string, error) {
	var stderr strings.Builder
	cmd := u.newCommand(ctx, program, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s %s: %w\n%s%s", filepath.Base(program), strings.Join(args, " "), err, out, &stderr)
	}

	return string(out), err
}

// run is tryRun for a command that must succeed at once.
func (u *upgrade) run(program string, args ...string) string {
	u.t.Helper()
	out, err := u.tryRun(u.t.Context(), program, args...)
	u.must(err)
	return out
}

// runLine is run for arguments that are separated by spaces.
func (u *upgrade) runLine(program, line string) string {
	u.t.Helper()
	return u.run(program, strings.Fields(line)...)
}

func (u *upgrade) waitFor(what string, try func(context.Context) error) {
	u.t.Helper()
	u.must(localnet.Retry(u.t.Context(), what, 2*time.Minute, try, u.servers...))
}

func (u *upgrade) must(err error) {
	u.t.Helper()
	if err != nil {
		u.t.Fatal(err)
	}
}

func (u *upgrade) writeFile(name, text string) {
	u.must(os.WriteFile(filepath.Join(u.dir, name), []byte(text), 0o600))
}

// readFile returns the last of the files that match a pattern.
func (u *upgrade) readFile(pattern string) []byte {
	u.t.Helper()
	files := trusttest.Must(filepath.Glob(filepath.Join(u.dir, pattern)))
	if len(files) == 0 {
		u.t.Fatalf("no file matches %s", pattern)
	}

	return trusttest.Must(os.ReadFile(files[len(files)-1]))
}

func (u *upgrade) readToken(name string) string {
	return strings.TrimSpace(string(u.readFile(name + ".token")))
}
