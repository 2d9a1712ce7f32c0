//go:build release

package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// TestRollingUpgrade follows docs/operate/nodes.md in a province that 1.2.0 has filled with data, and
// repeats the upgrade from the last release at the end. A second province runs 1.0.0 until the
// coordinator wants to raise the format. After each step, the commands of two releases must get the
// same verdicts from all servers. The second argument of assertReleasesAgree is the program that
// publishes new lists for that comparison.
func TestRollingUpgrade(t *testing.T) {
	u := startOldFederation(t)
	u.writeProvinceData()
	u.assertReleasesAgree("before the upgrade", u.old)

	u.upgradeProvince()
	u.enrol(u.candidate, "tourism", trusttest.AuthorityCode("310000", 14), "--interval 0")
	u.publishTrustList(u.candidate)
	code := u.issue(u.old, "tourism") // the old release does not list it
	u.run(u.candidate, "issuer", "affirm", code.file, "--dir", "tourism", "--token-file", "tourism.token",
		"--node", u.shanghai.Nodes[0].URL())
	u.recordUsage(u.candidate)
	u.waitForAudits()
	u.assertReleasesAgree("after the upgrade", u.candidate)
	u.useAndRemoveQuerySettings()
	u.assertOldReleaseReadsMirrorFiles()
	u.installBundles(u.candidate, u.old)

	u.rollBackProvince(u.old)
	u.recordUsage(u.old)
	u.waitForAudits()
	u.assertReleasesAgree("after the rollback", u.old)
	u.waitForFileAnswer("hall", "original-not-allowed")

	u.switchNodesUnderLoad(u.candidate)
	u.assertReleasesAgree("after the second upgrade", u.candidate)
	u.waitUntilZhejiangReceivesAll()
	u.finalizeUnderLoad()

	assertUpgradeToFutureReleaseLosesNothing(t, u)

	// Only a backup leads back from a finalized upgrade.
	u.readers = []string{u.old, u.candidate}
	u.restoreOldBackup(u.candidate)
	u.assertReleasesAgree("after restoring the old backup", u.candidate)

	// Format 2 comes late, because 1.2.0 cannot run under it.
	u.upgradeUntilFormatCanBeRaised()
	u.raiseFormatUnderLoad()
	u.assertFormatOneReleaseLosesNothing(u.assertGivesNoVerdicts)
	u.listSingleSignerUnderLoad()
	u.assertFormatOneReleaseLosesNothing(u.assertDoesNotStart)

	u.assertUpgradeFromLastReleaseCanBeUndone()
}

// upgradeProvince takes Shanghai to the candidate, beginning with its nodes.
func (u *upgrade) upgradeProvince() {
	u.switchNodesUnderLoad(u.candidate)
	u.restart(u.mirror, u.candidate)
	u.switchConnector(u.candidate)
}

// rollBackProvince takes Shanghai back to program, ending with its nodes.
func (u *upgrade) rollBackProvince(program string) {
	u.switchConnector(program)
	u.restart(u.mirror, program)
	u.switchNodesUnderLoad(program)
}

// assertUpgradeFromLastReleaseCanBeUndone puts Shanghai on the last release and finalizes that release's
// cluster version. It then upgrades the province to the candidate, and rolls it back.
func (u *upgrade) assertUpgradeFromLastReleaseCanBeUndone() {
	u.readers = []string{u.last, u.candidate}
	u.rollBackProvince(u.last)
	u.waitFor("the last release's version", func(ctx context.Context) error { return u.finalize(ctx, u.last) })
	for _, n := range u.shanghai.Nodes {
		u.waitForConversion(n)
	}

	u.upgradeProvince()
	u.assertReleasesAgree("after the upgrade from the last release", u.candidate)
	u.installBundles(u.candidate, u.last)

	u.rollBackProvince(u.last)
	u.waitForAudits()
	u.assertReleasesAgree("after the rollback to the last release", u.last)
}

// switchNodesUnderLoad restarts Shanghai's nodes with program, one at a time.
func (u *upgrade) switchNodesUnderLoad(program string) {
	load := startUpgradeLoad(u)
	defer load.stop()

	for i, n := range u.shanghai.Nodes {
		u.restart(n, program)
		if i == 0 {
			u.makeLeader(n)
			u.assertReleasesAgree(filepath.Base(program)+" leads two nodes of the other release", program)
		}
	}

	load.stopAndAssertNothingLost()
}

// assertUpgradeToFutureReleaseLosesNothing installs a release with the additions of laterEdits
// under load, goes back to the candidate, upgrades again and finalizes.
func assertUpgradeToFutureReleaseLosesNothing(t *testing.T, u *upgrade) {
	u.readers = []string{u.old, u.later}
	nodes := u.shanghai.Nodes
	first := nodes[0]
	finalize := func(ctx context.Context) error { return u.finalize(ctx, u.later) }

	requestLongToken := func(ctx context.Context) error {
		_, err := first.Client.NewJoinToken(ctx, u.readToken("operator"), 2*time.Hour)
		return err
	}

	waitForRefusal := func(code string, try func(context.Context) error) {
		t.Helper()
		u.waitFor("the refusal "+code, func(ctx context.Context) error {
			if err := try(ctx); err == nil {
				return localnet.Permanent(errors.New("success, want " + code))
			} else if !strings.Contains(err.Error(), code) {
				return err
			}

			return nil
		})
	}

	clusterVersion := func() uint64 {
		return trusttest.Must(first.Client.Upgrade(t.Context(), u.readToken("operator"), false)).InForce
	}

	before := clusterVersion()

	load := startUpgradeLoad(u)
	defer load.stop()

	for _, program := range []string{u.later, u.candidate, u.later} {
		for i, n := range nodes {
			u.restart(n, program)
			u.waitFor("a command under the old rule", requestLongToken)
			if i < len(nodes)-1 {
				waitForRefusal("behind", finalize)
			}

			if got := clusterVersion(); got != before {
				t.Fatalf("a restart changed the cluster version from %d to %d", before, got)
			}

			if n == first {
				u.makeLeader(n)
				u.assertReleasesAgree(filepath.Base(program)+" leads two nodes of the other release", program)
			}
		}
	}

	u.waitFor("the later release's version", finalize)
	waitForRefusal("bad-token", requestLongToken)
	u.finalized = true
	u.assertReleasesAgree("after finalizing", u.later)
	load.stopAndAssertNothingLost()
	load.assertLeadersOfBothReleasesSigned()

	u.assertOldReleaseRefusesData(first)
	for _, n := range u.servers {
		u.waitFor("readiness", n.CheckReady)
		u.waitFor("all revocations", func(ctx context.Context) error { return checkAllRevoked(ctx, n, load.revoked) })
	}
}

// fingerprints returns the mode, time and digest of everything below dir.
func fingerprints(t *testing.T, dir string) map[string]string {
	all := map[string]string{}
	err := filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil {
			content, _ := os.ReadFile(path) // a directory has none
			all[path] = fmt.Sprint(info.Mode(), info.ModTime(), sha256.Sum256(content))
		}

		return err
	})
	if err != nil {
		t.Fatal(err)
	}

	return all
}
