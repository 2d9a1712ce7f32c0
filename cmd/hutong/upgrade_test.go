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
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// TestRollingUpgrade follows docs/operate/routine.md in a province that firstRelease has filled with data,
// under cluster version 1 and format 1. A second province stays on that release. After each step, the
// commands of two releases must get the same verdicts from all servers. The second argument of
// assertReleasesAgree is the program that publishes new lists for that comparison.
func TestRollingUpgrade(t *testing.T) {
	u := startOldFederation(t)
	u.writeProvinceData()
	u.assertReleasesAgree("before the upgrade", u.old)
	u.assertVersionsInForce(1, 1)

	listsBefore := u.fetchPublishedLists(u.shanghai.Nodes[0])
	for _, program := range slices.Concat(u.pastReleases[1:], []string{u.candidate}) {
		u.upgradeProvinceUnderLoad(program)
	}

	u.assertListsConverted(listsBefore)
	u.assertVersionsInForce(2, 2)

	u.enrol(u.candidate, "tourism", trusttest.AuthorityCode("310000", 14), "--interval 0")
	u.publishTrustList(u.candidate)
	code := u.issue(u.old, "tourism") // the old release does not list it
	u.run(u.candidate, "issuer", "affirm", code.file, "--dir", "tourism", "--token-file", "tourism.token",
		"--node", u.shanghai.Nodes[0].URL())
	u.recordUsage(u.candidate)
	u.waitForAudits()
	u.assertReleasesAgree("after the upgrade", u.candidate)
	u.waitForFileAnswer("hall", "original-not-allowed")
	u.installBundles(u.candidate)
	u.waitUntilZhejiangReceivesAll()

	assertUpgradeToFutureReleaseLosesNothing(t, u)

	u.readers = []string{u.old, u.candidate}
	u.restoreOldBackup(u.candidate)
	u.assertReleasesAgree("after restoring the old backup", u.candidate)

	u.listSingleSignerUnderLoad()
}

// upgradeProvinceUnderLoad takes Shanghai's nodes to program one at a time, then its mirror and its
// connector. The first node leads while the others still run the former release.
func (u *upgrade) upgradeProvinceUnderLoad(program string) {
	load := startUpgradeLoad(u)
	defer load.stop()

	for i, n := range u.shanghai.Nodes {
		u.restart(n, program)
		if i == 0 {
			u.makeLeader(n)
			u.waitForConversion(n)
			u.assertReleasesAgree(filepath.Base(program)+" leads two nodes of the other release", program)
		}
	}

	load.restartMirror(program)
	u.switchConnector(program)
	load.stopAndAssertNothingLost()
}

// assertUpgradeToFutureReleaseLosesNothing installs a release with the additions of laterEdits under
// load, and finalizes.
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

	for i, n := range nodes {
		u.restart(n, u.later)
		u.waitFor("a command under the old rule", requestLongToken)
		if i < len(nodes)-1 {
			waitForRefusal("behind", finalize)
		}

		if got := clusterVersion(); got != before {
			t.Fatalf("a restart changed the cluster version from %d to %d", before, got)
		}

		if n == first {
			u.makeLeader(n)
			u.assertReleasesAgree("the later release leads two nodes of the candidate", u.later)
		}
	}

	u.waitFor("the later release's version", finalize)
	waitForRefusal("bad-token", requestLongToken)
	u.finalized = true
	u.assertReleasesAgree("after finalizing", u.later)
	load.stopAndAssertNothingLost()
	load.assertLeadersOfBothReleasesSigned()

	u.assertNewerDataIsRefused(first)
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
