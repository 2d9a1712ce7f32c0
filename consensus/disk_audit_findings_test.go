package consensus

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/state/liststore"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// startClusterWithAlteredFindings starts a cluster that audits itself every minute, and commits a
// list with findings that this build would not compute. The list is evaluated as if changeAnchor
// had been applied to its last anchor, whose ID is returned.
func startClusterWithAlteredFindings(
	t *testing.T,
	findingsVersion uint64,
	changeAnchor func(*list.Anchor),
) (_ *cluster, anchorID string) {
	c := startCluster(t, 1, func(cfg *Config) { cfg.AuditInterval = time.Minute })
	c.publishInitialLists()
	province := c.leader().View().Provinces[local]
	nationalList := c.world.National()

	doc := c.world.Provinces[local].NextList(nil)
	misread := consensustest.Must(list.Read(doc.Raw))
	anchor := &misread.Anchors[len(misread.Anchors)-1]
	changeAnchor(anchor)
	findings := list.ComputeFindings(misread, province.Entry, nationalList.Roots)
	findings.Version = findingsVersion

	tx := c.leader().ReadTx()
	defer tx.Close()

	proposer := c.leader().leader.Proposer
	envelope, anchors := doc.Envelope()
	split := liststore.NewSplit(envelope, anchors, len(doc.Compressed()))
	putBlocks := func(blocks []liststore.Block) error {
		_, err := proposer.Commit(t.Context(), &state.PutListBlocks{Province: local, Blocks: blocks})
		return err
	}

	consensustest.Must(0, split.EachMissing(tx.StoreReader(), local, state.FragmentBytes, putBlocks))
	consensustest.Must(proposer.Propose(t.Context(), &state.PublishTrustList{
		Now:      now(),
		Basis:    state.VerificationBasis{NationalDigest: nationalList.Digest},
		Raw:      state.EncodeManifest(split.Manifest),
		Metadata: &state.ListMetadata{Facts: *state.NewListFacts(doc, findings), PreviousDigest: province.List.Digest},
	}))

	return c, anchor.ID
}

func assertDifferingAnchorsAfterAudit(t *testing.T, m *node, want ...string) {
	t.Helper()
	time.Sleep(3 * time.Minute)
	if err := m.replica.Supervisor().Failure(); err != nil {
		t.Fatalf("the node stopped: %v", err)
	}

	if got := m.View().Provinces[local].List.DifferingAnchors(); !slices.Equal(got, want) {
		t.Errorf("DifferingAnchors() = %q, want %q", got, want)
	}
}

// Findings are the stored result of evaluating a trust list. Here they were computed from a copy in
// which one anchor was changed, as if by another build. The audit reports that anchor without
// stopping the node, and reports none once the list has been evaluated again.
func TestDifferentFindingsAreReportedUntilTheNextEvaluation(t *testing.T) {
	differences := map[string]func(*list.Anchor){
		"rejected anchor":      func(a *list.Anchor) { a.Subjects = []string{"91310000XX"} },
		"different index term": func(a *list.Anchor) { a.Name = "a different alias" },
	}
	remedies := map[string]func(*testing.T, *cluster) error{
		"new trust list": func(t *testing.T, c *cluster) error {
			return c.leader().PublishTrustList(t.Context(), c.world.Provinces[local].NextList(nil).Raw)
		},
		"new grants": func(t *testing.T, c *cluster) error {
			next := c.world.NextNational(func(l *national.List) {
				l.Provinces[0].Algorithms = []string{"SM2", "RS256"}
			})
			return c.leader().AcceptNationalLists(t.Context(), [][]byte{next.Raw})
		},
	}

	for difference, changeAnchor := range differences {
		for remedy, applyRemedy := range remedies {
			t.Run(difference+"/"+remedy, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c, anchorID := startClusterWithAlteredFindings(t, list.FindingsVersion, changeAnchor)
					c.stop(c.nodes[0])
					c.start(c.nodes[0])
					assertDifferingAnchorsAfterAudit(t, c.leader(), anchorID)

					if err := applyRemedy(t, c); err != nil {
						t.Fatal(err)
					}

					assertDifferingAnchorsAfterAudit(t, c.leader())
				})
			})
		}
	}
}

// The stored findings were computed from an anchor with a different ID, role or grant date than the
// list has. No difference in reading certificates explains that, so the node stops as corrupt.
func TestFindingsThatNoCertificateExplainsStopTheNode(t *testing.T) {
	for name, changeAnchor := range map[string]func(*list.Anchor){
		"ID":    func(a *list.Anchor) { a.ID = "other" },
		"role":  func(a *list.Anchor) { a.Roles = []list.Role{list.RoleIssuer, list.RoleSealMaker} },
		"grant": func(a *list.Anchor) { a.Since-- },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, _ := startClusterWithAlteredFindings(t, list.FindingsVersion, changeAnchor)
				if stopErr := waitForStopError(t, c); stopErr.Code != ExitCorruptState {
					t.Errorf("exit code = %d (%v), want %d", stopErr.Code, stopErr, ExitCorruptState)
				}
			})
		})
	}
}

// A node stops and asks for an upgrade if the stored evaluation of a trust list has a newer version
// than it supports.
func TestFindingsOfALaterVersionAskForAnUpgrade(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := startClusterWithAlteredFindings(t, list.FindingsVersion+1, func(*list.Anchor) {})
		stopErr := waitForStopError(t, c)
		if stopErr.Code != ExitUpgradeRequired {
			t.Errorf("exit code = %d, want %d", stopErr.Code, ExitUpgradeRequired)
		}

		if want := "version 2, but this build supports at most 1; install"; !strings.Contains(stopErr.Error(), want) {
			t.Errorf("error = %q, want it to contain %q", stopErr, want)
		}
	})
}

func waitForStopError(t *testing.T, c *cluster) *StopError {
	t.Helper()
	supervisor := c.nodes[0].replica.Supervisor()
	c.waitFor("the node to stop", func() bool { return supervisor.Failure() != nil })
	stopErr, ok := errors.AsType[*StopError](supervisor.Failure())
	if !ok {
		t.Fatalf("the node stopped with %v, want a StopError", supervisor.Failure())
	}

	return stopErr
}
