//go:build release

package main

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/node/testbed/localnet"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// assertVersionsInForce checks Shanghai's cluster version, and the format version that Zhejiang has.
func (u *upgrade) assertVersionsInForce(wantCluster uint64, wantFormat int) {
	u.t.Helper()
	versions := trusttest.Must(u.shanghai.Nodes[0].Client.Upgrade(u.t.Context(), u.readToken("operator"), false))
	if versions.InForce != wantCluster {
		u.t.Fatalf("Shanghai has cluster version %d, want %d", versions.InForce, wantCluster)
	}

	raw := trusttest.Must(u.zhejiang.Client.FetchRaw(u.t.Context(), "/v1/national-list"))
	if got := trusttest.Must(national.Read(raw)).Policy.FormatVersion; got != wantFormat {
		u.t.Fatalf("Zhejiang has format version %d, want %d", got, wantFormat)
	}
}

// assertListsConverted waits for the conversion. Each node must then serve the lists of fetchPublishedLists
// unchanged.
func (u *upgrade) assertListsConverted(listsBefore map[string][]byte) {
	for _, n := range u.shanghai.Nodes {
		u.waitForConversion(n)
		lists := u.fetchPublishedLists(n)
		for path, want := range listsBefore {
			if !bytes.Equal(lists[path], want) {
				u.t.Errorf("%s serves a different %s after the conversion", n.Name, path)
			}
		}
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

		if versions.InForce < state.VersionListBlocks || versions.Unconverted > 0 {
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

// assertNewerDataIsRefused checks that the candidate exits without touching the data of n, which has the
// later release's cluster version, and starts n again.
func (u *upgrade) assertNewerDataIsRefused(n *localnet.Node) {
	u.must(n.Stop())
	files := fingerprints(u.t, n.DataDir())
	cmd := u.newCommand(u.t.Context(), u.candidate, "node", "run", "--config", n.ConfigFile)
	cmd.Env = append(cmd.Env, n.Env...)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != consensus.ExitUpgradeRequired {
		u.t.Errorf("the candidate on newer data: %v, want exit code %d\n%s", err, consensus.ExitUpgradeRequired, out)
	}

	if !maps.Equal(files, fingerprints(u.t, n.DataDir())) {
		u.t.Error("the candidate changed the data directory")
	}

	u.must(n.Start())
	u.waitFor("readiness", n.CheckReady)
}
