package consensus

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/fxamacker/cbor/v2"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/state/liststore"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// An upgradedCluster was founded under cluster version 1, and has two legacy lists of each province.
type upgradedCluster struct {
	*cluster
	envelopes  map[*list.Document][]byte // as the cluster served them under version 1
	batchCount uint64
}

// startVersionOneCluster starts nodes that support only cluster version 1.
func startVersionOneCluster(t *testing.T, n int) *upgradedCluster {
	c := &upgradedCluster{
		cluster:   startCluster(t, n, func(cfg *Config) { cfg.MaxClusterVersion = 1 }),
		envelopes: map[*list.Document][]byte{},
	}
	consensustest.Must(0, c.leader().AcceptNationalLists(t.Context(), c.world.RawNationalLists()))
	for _, code := range []trust.Province{local, local, foreign, foreign} {
		c.commitLegacyList(code)
	}

	return c
}

// upgrade restarts all nodes together with support for the newest version. configure may be nil.
func (c *upgradedCluster) upgrade(configure func(*Config)) {
	c.waitForReplication()
	for _, m := range c.nodes {
		c.stop(m)
	}

	c.configure = configure
	for _, m := range c.nodes {
		c.start(m)
	}
}

// commitLegacyList commits a province's next list as a leader of cluster version 1 does.
func (c *upgradedCluster) commitLegacyList(code trust.Province) {
	m := c.leader()
	l := c.world.Provinces[code].NextList(nil)
	consensustest.Must(m.leader.Proposer.VerifyAndCommit(c.t.Context(), func(tx *state.ReadTx) (any, error) {
		return c.newLegacyCommand(tx, l), nil
	}))

	c.envelopes[l] = consensustest.Must(m.ListEnvelope(code, l.Digest))
}

func (c *upgradedCluster) newLegacyCommand(tx *state.ReadTx, l *list.Document) any {
	province := tx.View.Provinces[l.Province]
	basis := state.VerificationBasis{NationalDigest: tx.View.National.Digest}
	findings := list.ComputeFindings(l, province.Entry, tx.View.National.Roots)
	metadata := &state.ListMetadata{Facts: *state.NewListFacts(l, findings)}
	if province.List != nil {
		metadata.PreviousDigest = province.List.Digest
	}

	if l.Province == local {
		return &state.PublishTrustList{Now: now(), Basis: basis, Raw: l.Compressed(), Metadata: metadata}
	}

	return &state.AcceptUpdate{
		Now:      now(),
		Basis:    basis,
		Province: l.Province,
		Head:     c.world.Provinces[l.Province].NextHead(now(), nil).Raw,
		List:     l.Compressed(),
		Metadata: metadata,
	}
}

func (c *cluster) publishNextList(code trust.Province) *list.Document {
	c.t.Helper()
	p := c.world.Provinces[code]
	l := p.NextList(nil)

	var err error
	if code == local {
		err = c.leader().PublishTrustList(c.t.Context(), l.Raw)
	} else {
		p.NextHead(now(), nil)
		err = c.leader().AcceptUpdate(c.t.Context(), newFullUpdate(p, l))
	}

	if err != nil {
		c.t.Fatal(err)
	}

	return l
}

// countLegacyLists returns how many lists a node has in the form of cluster version 1.
func countLegacyLists(m *node) (count int) {
	tx := m.ReadTx()
	defer tx.Close()

	lower, upper := store.AllLegacyListsRange()
	consensustest.Must(0, tx.StoreReader().Scan(lower, upper, func(_, _ []byte) error {
		count++
		return nil
	}))

	return count
}

// assertConverted waits for the conversion. It checks that all nodes agree, that they serve every
// list as before, and that they can read the anchors in force.
func (c *upgradedCluster) assertConverted() {
	c.t.Helper()
	c.waitFor("the conversion", func() bool {
		return !slices.ContainsFunc(c.nodes, func(m *node) bool { return countLegacyLists(m) > 0 })
	})

	c.assertStatesEqual()
	for _, m := range c.nodes {
		for l, want := range c.envelopes {
			if got, err := m.ListEnvelope(l.Province, l.Digest); err != nil || !bytes.Equal(got, want) {
				c.t.Errorf("%s: list %d of %s = %.60q, %v, want %.60q", m.id, l.Number, l.Province, got, err, want)
			}
		}

		for code, p := range m.View().Provinces {
			if !hasAnchorEntry(p) {
				c.t.Errorf("%s: the list of %s has no anchor: %v", m.id, code, p.List.CorruptionErr())
			}
		}

		if err := runAudit(c.t, m, foreign); err != nil {
			c.t.Errorf("%s: AuditOnce() = %v, want nil", m.id, err)
		}
	}
}

// hasAnchorEntry reports whether an anchor can be read from p's list, whether it counts or not.
func hasAnchorEntry(p *registry.Province) bool {
	return len(slices.Collect(p.List.Select(list.ByID("police")).Entries())) == 1
}

// lastBlockKey returns the key of the last block of a stored list.
func lastBlockKey(t *testing.T, m *node, province trust.Province, digest trust.Digest) []byte {
	t.Helper()
	var manifest liststore.Manifest
	raw := consensustest.Must(m.replica.Store().Load(store.ListManifestKey(province, digest)))
	if err := cbor.Unmarshal(raw, &manifest); err != nil {
		t.Fatal(err)
	}

	return store.ListBlockKey(province, manifest.Blocks[len(manifest.Blocks)-1].Digest)
}

func TestVersionOfANewCluster(t *testing.T) {
	for name, test := range map[string]struct {
		oldNode string
		want    uint64
	}{
		"all founders run this release":       {"", state.MaxClusterVersion},
		"one founder supports only version 1": {"n2", 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := startCluster(t, 3, func(cfg *Config) {
					if cfg.NodeID == test.oldNode {
						cfg.MaxClusterVersion = 1
					}
				})

				consensustest.Must(0, c.leader().AcceptNationalLists(t.Context(), c.world.RawNationalLists()))
				if got := c.leader().View().ClusterVersion; got != test.want {
					t.Errorf("cluster version = %d, want %d", got, test.want)
				}
			})
		})
	}
}

func TestClusterConvertsItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startVersionOneCluster(t, 3)
		c.upgrade(nil)
		viewBefore := c.leader().View()
		c.assertConverted()
		if v, err := c.leader().Cluster().Versions(t.Context()); err != nil || v.Unconverted != 0 {
			t.Errorf("Versions() after the conversion = %+v, %v, want nothing unconverted", v, err)
		}

		if !hasAnchorEntry(viewBefore.Provinces[foreign]) {
			t.Error("a request that began before the conversion cannot read its list")
		}

		c.publishNextList(foreign)
		c.restartEach()
		c.assertConverted()
	})
}

// A list does not wait for the leader's next attempt. Writes and reads work while legacy lists remain.
func TestNewListStartsTheMigration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startVersionOneCluster(t, 1)
		c.upgrade(nil)
		c.publishNextList(local)
		c.revokeHandleInBatch("before the lists are converted", 1)
		if !hasAnchorEntry(c.leader().View().Provinces[foreign]) {
			t.Error("the unconverted list has no anchor")
		}

		if v, err := c.leader().Cluster().Versions(t.Context()); err != nil || v.InForce != 2 || v.Unconverted != 2 {
			t.Errorf("Versions() = %+v, %v, want version 2 with two unconverted provinces", v, err)
		}

		c.assertConverted()
	})
}

func TestMigrationWaitsForAllNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startVersionOneCluster(t, 3)
		c.upgrade(func(cfg *Config) {
			if cfg.NodeID == "n3" {
				cfg.MaxClusterVersion = 1
			}
		})

		c.assertMigrationWaits("n3 supports cluster version 1")
		c.stop(c.nodes[2])
		c.assertMigrationWaits("n3 is not responding")

		c.configure = nil
		c.start(c.nodes[2])
		c.assertConverted()
	})
}

// assertMigrationWaits checks that the leader reports the reason, refuses a trust list for it, and
// still accepts revocations.
func (c *upgradedCluster) assertMigrationWaits(reason string) {
	c.t.Helper()
	c.waitFor("the report that "+reason, func() bool {
		return strings.Contains(c.leader().Health().MigrationProblem, reason)
	})

	p := c.world.Provinces[local]
	err := c.leader().PublishTrustList(c.t.Context(), p.NextList(nil).Raw)
	p.Lists = p.Lists[:len(p.Lists)-1]
	refusal, ok := trust.AsRefusal(err)
	if !ok || refusal.Code != trust.NotReady || !strings.Contains(refusal.Detail, reason) {
		c.t.Errorf("PublishTrustList() = %v, want %s because %s", err, trust.NotReady, reason)
	}

	c.batchCount++
	c.revokeHandleInBatch(fmt.Sprint("revoked while waiting ", c.batchCount), c.batchCount)
	if got := c.leader().View().ClusterVersion; got != 1 {
		c.t.Errorf("cluster version = %d, want 1", got)
	}

	if got := countLegacyLists(c.leader()); got != len(c.envelopes) {
		c.t.Errorf("legacy lists = %d, want %d", got, len(c.envelopes))
	}
}

func TestConversionFreesDiskSpace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startVersionOneCluster(t, 3)
		c.upgrade(nil) // the restarts have flushed the lists to table files
		for _, m := range c.nodes {
			if legacyFileBytes(m) == 0 {
				t.Fatalf("%s has no files with legacy lists before the conversion", m.id)
			}
		}

		for _, m := range c.nodes {
			c.waitFor("the space to be freed on "+m.id, func() bool { return legacyFileBytes(m) == 0 })
		}
	})
}

func legacyFileBytes(m *node) uint64 {
	view := consensustest.Must(m.replica.Store().View())
	defer view.Close()

	return consensustest.Must(view.FileBytes(store.AllLegacyListsRange()))
}

// A Raft log may have a legacy list after the raise, if its leader was evaluating the list meanwhile.
func TestLegacyListAfterTheRaiseIsStale(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startVersionOneCluster(t, 1)
		c.upgrade(nil)
		c.assertConverted()

		m := c.leader()
		tx := m.ReadTx()
		command := c.newLegacyCommand(tx, c.world.Provinces[foreign].NextList(nil))
		tx.Close()

		if reply, err := m.leader.Proposer.Propose(t.Context(), command); err != nil || reply.Outcome != state.Stale {
			t.Errorf("Propose(a legacy list) = %+v, %v, want the outcome Stale", reply, err)
		}
	})
}

// The leader must not replace the intact copies of the other nodes with its corrupt one.
func TestCorruptListIsNotConverted(t *testing.T) {
	const offsetFromEnd = 40
	synctest.Test(t, func(t *testing.T) {
		c := startVersionOneCluster(t, 3)
		var freeBytes atomic.Uint64 // none, until the list has been corrupted
		c.upgrade(func(cfg *Config) { cfg.FS = smallDisk{cfg.FS, &freeBytes} })
		m := c.leader()
		oldList := c.world.Provinces[local].Lists[0]
		corruptStoredValue(t, m, store.LegacyListKey(local, oldList.Digest), offsetFromEnd)
		freeBytes.Store(1 << 30)
		c.waitFor("the other lists", func() bool { return countLegacyLists(m) <= 1 })
		time.Sleep(5 * time.Second)
		if got := countLegacyLists(m); got != 1 {
			t.Fatalf("legacy lists = %d, want the corrupt one", got)
		}

		if err := m.Cluster().TransferLeader(t.Context(), c.follower().id); err != nil {
			t.Fatal(err)
		}

		c.assertConverted()
	})
}

// A smallDisk reports a given amount of free space.
type smallDisk struct {
	vfs.FS
	freeBytes *atomic.Uint64
}

func (d smallDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: d.freeBytes.Load()}, nil
}

func TestMigrationNeedsDiskSpaceOnEveryNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var freeBytes atomic.Uint64
		freeBytes.Store(10 << 20)
		c := startVersionOneCluster(t, 3)
		c.upgrade(func(cfg *Config) {
			if cfg.NodeID == "n2" {
				cfg.FS = smallDisk{cfg.FS, &freeBytes}
			}
		})

		const want = "n2 has 10 MiB of free disk space, but converting the trust lists needs 65 MiB"
		for _, leader := range c.nodes[:2] {
			c.waitFor("the leader", func() bool {
				_ = leader.Cluster().TransferLeader(t.Context(), leader.id)
				return c.leader() == leader
			})

			c.assertMigrationWaits(want)
			if err := leader.Cluster().FinalizeUpgrade(t.Context()); !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("FinalizeUpgrade() on %s = %v, want %q", leader.id, err, want)
			}
		}

		freeBytes.Store(65 << 20)
		c.assertConverted()
		if got := c.leader().Health().MigrationProblem; got != "" {
			t.Errorf("MigrationProblem after the conversion = %q, want none", got)
		}
	})
}
