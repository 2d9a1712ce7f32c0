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
// Its nodes support the newest version, which is not in force yet.
type upgradedCluster struct {
	*cluster
	envelopes map[*list.Document][]byte // as the cluster served them under version 1
}

// startUpgradedCluster calls configure, which may be nil, only for the upgraded nodes.
func startUpgradedCluster(t *testing.T, n int, configure func(*Config)) *upgradedCluster {
	c := &upgradedCluster{
		cluster:   startCluster(t, n, func(cfg *Config) { cfg.MaxClusterVersion = 1 }),
		envelopes: map[*list.Document][]byte{},
	}
	c.publishInitialLists()
	c.publishNextList(local)
	c.publishNextList(foreign)
	c.publishNextList(foreign)
	for code, p := range c.world.Provinces {
		for _, l := range p.Lists {
			c.envelopes[l] = consensustest.Must(c.leader().ListEnvelope(code, l.Digest))
		}
	}

	c.configure = configure
	c.restartEach()
	return c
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

func (c *upgradedCluster) finalize() {
	c.t.Helper()
	if err := c.leader().Cluster().FinalizeUpgrade(c.t.Context()); err != nil {
		c.t.Fatal(err)
	}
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
		"all founders run this release": {"", state.MaxClusterVersion},
		"one founder runs 1.2":          {"n2", 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := startCluster(t, 3, func(cfg *Config) {
					if cfg.NodeID == test.oldNode {
						cfg.MaxClusterVersion = 1
					}
				})

				c.publishInitialLists()
				if got := c.leader().View().ClusterVersion; got != test.want {
					t.Errorf("cluster version = %d, want %d", got, test.want)
				}
			})
		})
	}
}

// An upgraded cluster writes only the old form until it is finalized, and only the new form
// afterwards.
func TestFinalizeConvertsLists(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startUpgradedCluster(t, 3, nil)
		c.publishNextList(foreign)
		time.Sleep(5 * time.Second) // a conversion would have started
		if got := countLegacyLists(c.leader()); got != 5 {
			t.Fatalf("legacy lists before finalizing = %d, want 5", got)
		}

		viewBefore := c.leader().View()
		c.finalize()
		if v, err := c.leader().Cluster().Versions(t.Context()); err != nil || v.Unconverted != 2 {
			t.Errorf("Versions() after finalizing = %+v, %v, want two unconverted provinces", v, err)
		}

		c.publishNextList(local) // its predecessor is still a legacy list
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

func TestConversionFreesDiskSpace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startUpgradedCluster(t, 3, nil) // the restarts have flushed the lists to table files
		c.finalize()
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

// The version may be raised while the leader evaluates a list, which it then has in the old form.
func TestListInTheWrongFormIsVerifiedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startUpgradedCluster(t, 1, nil)
		m := c.leader()
		p := c.world.Provinces[foreign]
		l := p.NextList(nil)
		h := p.NextHead(now(), nil)

		tx := m.ReadTx()
		command := consensustest.Must(m.verifier.VerifyUpdate(t.Context(), tx, newFullUpdate(p, l), h, l))
		tx.Close()

		c.finalize()
		if reply, err := m.leader.Proposer.Propose(t.Context(), command); err != nil || reply.Outcome != state.Stale {
			t.Errorf("Propose(a legacy list) = %+v, %v, want the outcome Stale", reply, err)
		}
	})
}

// The leader must not replace the intact copies of the other nodes with its corrupt one.
func TestCorruptListIsNotConverted(t *testing.T) {
	const offsetFromEnd = 40
	synctest.Test(t, func(t *testing.T) {
		c := startUpgradedCluster(t, 3, nil)
		m := c.leader()
		oldList := c.world.Provinces[local].Lists[0]
		corruptStoredValue(t, m, store.LegacyListKey(local, oldList.Digest), offsetFromEnd)
		c.finalize()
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

func TestFinalizeNeedsDiskSpaceOnEveryNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var freeBytes atomic.Uint64
		freeBytes.Store(10 << 20)
		c := startUpgradedCluster(t, 3, func(cfg *Config) {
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

			if err := leader.Cluster().FinalizeUpgrade(t.Context()); !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("FinalizeUpgrade() on %s = %v, want %q", leader.id, err, want)
			}
		}

		if got := c.leader().View().ClusterVersion; got != 1 {
			t.Errorf("cluster version after the refusals = %d, want 1", got)
		}

		freeBytes.Store(65 << 20)
		c.finalize()
		c.assertConverted()
	})
}
