//go:build release

package main

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// finalizeUnderLoad finalizes the upgrade of Shanghai's nodes, which must run the candidate. Its
// mirror stays on the old release. A second mirror must be able to go back until the nodes have
// finalized, and no longer.
func (u *upgrade) finalizeUnderLoad() {
	first := u.shanghai.Nodes[0]
	syncMirror := "node run --once --dir office --national " + first.Config.NationalPin + " --upstream " + first.URL()
	for _, program := range []string{u.old, u.candidate, u.old} {
		u.runLine(program, syncMirror)
	}

	listsBefore := u.fetchPublishedLists(first)
	load := startUpgradeLoad(u)
	defer load.stop()

	u.waitFor("the candidate's version", func(ctx context.Context) error { return u.finalize(ctx, u.candidate) })
	for _, n := range u.shanghai.Nodes {
		u.waitForConversion(n)
		if !maps.EqualFunc(u.fetchPublishedLists(n), listsBefore, bytes.Equal) {
			u.t.Errorf("%s serves different trust lists after the conversion", n.Name)
		}
	}

	u.assertReleasesAgree("after finalizing the candidate", u.candidate)
	load.stopAndAssertNothingLost()
	u.assertOldReleaseRefusesData(first)

	u.runLine(u.candidate, syncMirror)
	old := u.newCommand(u.t.Context(), u.old, strings.Fields(syncMirror)...)
	out, err := old.CombinedOutput()
	if old.ProcessState.ExitCode() != consensus.ExitUpgradeRequired {
		u.t.Errorf("the old release on a converted mirror: %v, want exit code %d\n%s",
			err, consensus.ExitUpgradeRequired, out)
	}
}

func (u *upgrade) finalize(ctx context.Context, program string) error {
	_, err := u.tryRun(ctx, program, "cluster", "upgrade", "--finalize", "--node", u.shanghai.Nodes[0].URL(),
		"--token-file", "operator.token")
	return err
}

func (u *upgrade) waitForConversion(n *localnet.Node) {
	u.waitFor("the conversion at "+n.Name, func(ctx context.Context) error {
		versions, err := n.Client.Upgrade(ctx, u.readToken("operator"), false)
		if err != nil {
			return err
		}

		if versions.InForce != versions.Nodes[0].Newest || versions.Unconverted > 0 {
			return fmt.Errorf("the versions are %+v", versions)
		}

		return nil
	})
}

// fetchPublishedLists returns, by path, every trust list that Shanghai has published, as n serves it.
func (u *upgrade) fetchPublishedLists(n *localnet.Node) map[string][]byte {
	lists := map[string][]byte{}
	for _, file := range trusttest.Must(filepath.Glob(filepath.Join(u.dir, "shanghai/published/*.json"))) {
		doc := trusttest.Must(list.Read(trusttest.Must(os.ReadFile(file))))
		path := "/v1/trust-lists/310000?digest=" + doc.Digest.String()
		lists[path] = trusttest.Must(n.Client.FetchRaw(u.t.Context(), path))
	}

	if len(lists) < 2 {
		u.t.Fatalf("Shanghai has published %d lists, want several", len(lists))
	}

	return lists
}

// assertOldReleaseRefusesData checks that the old release exits without touching the data of n, and
// starts n again.
func (u *upgrade) assertOldReleaseRefusesData(n *localnet.Node) {
	u.must(n.Stop())
	files := fingerprints(u.t, n.DataDir())
	u.assertAsksForUpgrade(n, u.old)
	if !maps.Equal(files, fingerprints(u.t, n.DataDir())) {
		u.t.Error("the old release changed the data directory")
	}

	u.must(n.Start())
	u.waitFor("readiness", n.CheckReady)
}

// assertAsksForUpgrade runs program on the data of a stopped server.
func (u *upgrade) assertAsksForUpgrade(n *localnet.Node, program string) {
	cmd := u.newCommand(u.t.Context(), program, "node", "run", "--config", n.ConfigFile)
	cmd.Env = append(cmd.Env, n.Env...)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != consensus.ExitUpgradeRequired {
		u.t.Errorf("%s on newer data: %v, want exit code %d\n%s",
			filepath.Base(program), err, consensus.ExitUpgradeRequired, out)
	}
}
