//go:build release

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/ofd/ofdtest"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// waitUntilZhejiangReceivesAll waits for that report in the last column of `national status`. It asks
// Shanghai's leader, because followers start no exchanges.
func (u *upgrade) waitUntilZhejiangReceivesAll() {
	row := regexp.MustCompile(`(?m)^330000 .* all$`)
	u.waitFor("Zhejiang's report", func(ctx context.Context) error {
		leader, err := u.shanghai.Leader(ctx)
		if err != nil {
			return err
		}

		out, err := u.tryRun(ctx, u.candidate, "national", "status", "--dir", "national", "--node", leader.URL())
		if err == nil && !row.MatchString(out) {
			return fmt.Errorf("no row matches %q:\n%s", row, out)
		}

		return err
	})
}

// upgradeUntilFormatCanBeRaised takes Zhejiang through every release, and the mirror to the candidate.
// At each step, `national set format 2` must name exactly the provinces that are not ready. Zhejiang
// has only one node, so these restarts cannot happen under load.
func (u *upgrade) upgradeUntilFormatCanBeRaised() {
	u.restart(u.mirror, u.old)
	u.waitForFormatBlockers("310000 reads 1, 330000 reads 1")
	u.restart(u.mirror, u.candidate)
	u.waitForFormatBlockers("330000 reads 1")

	for _, program := range append(slices.Clone(u.pastReleases[1:]), u.candidate) {
		u.restart(u.zhejiang, program)
		u.assertReleasesAgree("Zhejiang runs "+filepath.Base(program), u.candidate)
		if slices.Contains(u.pastReleases[:len(formatOneReleases)], program) {
			u.waitForFormatBlockers("330000 reads 1")
			u.waitUntilZhejiangReceivesAll()
		} else {
			u.waitForFormatBlockers("")
		}
	}

	// Zhejiang never hears from Shanghai's mirror, but must know about it too.
	u.restart(u.mirror, u.old)
	u.waitForFormatBlockers("310000 reads 1")
	u.restart(u.mirror, u.candidate)
	u.waitForFormatBlockers("")
}

// waitForFormatBlockers waits until `national set format 2` names want as not ready, or succeeds if
// want is empty, whichever node it asks. The command works on a copy of the key directory.
func (u *upgrade) waitForFormatBlockers(want string) {
	u.t.Helper()
	refusal := regexp.MustCompile(`can read format version 2: \[(.+?)\]`)
	trialDir := filepath.Join(u.dir, "national-trial")
	for _, n := range append(slices.Clone(u.shanghai.Nodes), u.zhejiang) {
		u.waitFor(fmt.Sprintf("%s to name %q as not ready", n.Name, want), func(ctx context.Context) error {
			u.must(os.RemoveAll(trialDir))
			u.must(os.CopyFS(trialDir, os.DirFS(filepath.Join(u.dir, "national"))))
			_, err := u.tryRun(ctx, u.candidate, "national", "set", "format", "2", "--dir", trialDir, "--node", n.URL())
			var got string
			if err != nil {
				match := refusal.FindStringSubmatch(err.Error())
				if match == nil {
					return err
				}

				got = match[1]
			}

			if got != want {
				return fmt.Errorf("the command names %q", got)
			}

			return nil
		})
	}
}

// changeNationalList runs a command of the coordinator, and publishes the draft to all servers.
func (u *upgrade) changeNationalList(command string) *national.Document {
	flags := " --dir national --node " + u.shanghai.Nodes[0].URL()
	u.runLine(u.candidate, command+flags)
	u.runLine(u.candidate, "national sign --yes"+flags)
	nationalList, _ := u.waitForLists()
	return trusttest.Must(national.Read(nationalList))
}

func (u *upgrade) raiseFormatUnderLoad() {
	load := startUpgradeLoad(u)
	defer load.stop()

	if got := u.changeNationalList("national set format 2").Policy.FormatVersion; got != 2 {
		u.t.Fatalf("the servers have format version %d, want 2", got)
	}

	u.readers = []string{u.candidate, u.later}
	u.assertReleasesAgree("after raising the format", u.candidate)
	load.stopAndAssertNothingLost()
}

// listSingleSignerUnderLoad gives Shanghai the grant, and has it list the signer of a private CA. All
// servers, including Zhejiang's, must then call that signer's file valid.
func (u *upgrade) listSingleSignerUnderLoad() {
	load := startUpgradeLoad(u)
	defer load.stop()

	code := trusttest.AuthorityCode("310000", 15)
	now := trust.TimeOf(time.Now())
	signer := ofdtest.NewRootCA(u.t, "Private CA").Issue(u.t, certs.Template{
		CommonName:       "patents",
		OrganizationCode: code,
		NotBefore:        now - trusttest.Day,
		NotAfter:         now + 300*trusttest.Day,
	})
	u.sealPDFAs(signer, "patent.pdf", verdict.Valid)

	u.changeNationalList("national admit shanghai/request.json --single-signers")
	u.runLine(u.candidate, "province join national/national.json --dir shanghai")
	u.runLine(u.candidate, "province enrol patent.pdf --dir shanghai --enrol 1 --manual 1 --profiles= --draft")
	token := u.runLine(u.candidate, "province access add patents --dir shanghai --out - --authority "+code)
	u.writeFile("patents.token", token)
	u.publishTrustList(u.candidate)
	node := " --node " + u.shanghai.Nodes[0].URL()
	u.runLine(u.candidate, "issuer affirm patent.pdf --expires never --token-file patents.token"+node)

	u.assertReleasesAgree("after listing a single signer", u.candidate)
	load.stopAndAssertNothingLost()
}

// assertFormatOneReleaseLosesNothing starts 1.2.0 under format 2 on the data of a follower and of a
// province's only node, which have not finalized, and calls assertRefuses for each. Shanghai revokes
// a credential in the meantime. The mirror has converted its data, so 1.2.0 must not open it. The
// candidate must then give all verdicts from the same directories.
func (u *upgrade) assertFormatOneReleaseLosesNothing(assertRefuses func(*localnet.Node)) {
	leader := u.shanghai.Nodes[0]
	u.makeLeader(leader)
	for _, n := range []*localnet.Node{u.shanghai.Nodes[1], u.zhejiang} {
		u.must(n.Stop())
		u.start(n, u.old)
		u.revoke(u.candidate, "police", leader)
		assertRefuses(n)
		u.start(n, u.candidate)
		u.waitFor("readiness", n.CheckReady)
	}

	u.must(u.mirror.Stop())
	u.assertAsksForUpgrade(u.mirror, u.old)
	u.start(u.mirror, u.candidate)
	u.waitFor("readiness", u.mirror.CheckReady)

	u.assertReleasesAgree("after starting "+filepath.Base(u.old)+" under format 2", u.candidate)
}

// assertGivesNoVerdicts checks that n asks for an upgrade instead of judging any credential, and
// stops it. The server may either refuse a request or answer indeterminate.
func (u *upgrade) assertGivesNoVerdicts(n *localnet.Node) {
	const want = "requires format version 2"

	var response string
	for _, c := range u.credentials {
		u.waitFor(n.Name+" to ask for an upgrade", func(ctx context.Context) error {
			v, err := n.Client.Verify(ctx, verdict.Request{Credential: string(u.readFile(c.file))})
			switch {
			case err != nil:
				response = err.Error()
			case v.Result == verdict.Indeterminate:
				response = fmt.Sprint(v.Result, v.Reasons)
			default:
				return localnet.Permanent(fmt.Errorf("%s calls %s %s, want no verdict", n.Name, c.file, v.Result))
			}

			if !strings.Contains(response, want) {
				return fmt.Errorf("got %q, want %q", response, want)
			}

			return nil
		})
	}

	u.t.Logf("%s at %s: %s", filepath.Base(n.Binary), n.URL(), response)
	if n.CheckReady(u.t.Context()) == nil {
		u.t.Errorf("%s is ready, want not ready", n.Name)
	}

	u.must(n.Stop())
}

// assertDoesNotStart checks that n exits because of the grant in the national list.
func (u *upgrade) assertDoesNotStart(n *localnet.Node) {
	u.must(localnet.Retry(u.t.Context(), n.Name+" to exit", 2*time.Minute, func(context.Context) error {
		if n.CheckAlive() == nil {
			return errors.New("it is running")
		}

		return nil
	}))

	err := n.Stop()
	if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != cli.ExitCouldNotRun {
		u.t.Errorf("%v, want exit code %d", err, cli.ExitCouldNotRun)
	}

	const want = "the database contains unreadable data: malformed: national list: reading JSON: provinces[0].singleSigners: unknown field"
	log := trusttest.Must(os.ReadFile(n.ConfigFile + ".log"))[u.logOffsets[n]:]
	if !strings.Contains(string(log), want) {
		u.t.Errorf("%s logged %q, want %q", n.Name, log, want)
	}
}
