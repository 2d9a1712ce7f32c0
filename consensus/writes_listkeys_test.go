package consensus

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A stored trust list loses effect when the coordinator drops its signing key, just as a newcomer
// would reject it. A list signed with a listed key restores the province.
func TestDroppedListKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, defaultConfig)
		c.publishInitialLists()
		p := c.world.Provinces[foreign]
		l := p.NextList(nil)
		p.Append(now(), p.SignBatch(1, consensustest.Revocation("a")))
		p.NextHead(now(), nil)
		if err := c.leader().AcceptUpdate(t.Context(), newFullUpdate(p, l)); err != nil {
			t.Fatal(err)
		}

		assertFreshness := func(m *node, want registry.Freshness, part registry.EvidencePart) {
			t.Helper()
			if err := m.Linearize(t.Context()); err != nil { // a restarted node vouches for nothing before that
				t.Fatal(err)
			}

			v := m.View()
			if got := v.Age(foreign, now()); got.Freshness != want || got.Part != part {
				t.Errorf("the province is %s by its %s, want %s by %s", got.Freshness, got.Part, want, part)
			}

			if got := v.Provinces[foreign].HasUsableList(); got != (want == registry.Fresh) {
				t.Errorf("HasUsableList() = %v while it is %s", got, want)
			}
		}

		assertFreshness(c.leader(), registry.Fresh, registry.PartNone)

		nextKey := consensustest.Key("the next list key")
		c.world.NextNational(func(n *national.List) {
			for i := range n.Provinces {
				if n.Provinces[i].Code == foreign {
					n.Provinces[i].ListKeys = []national.Key{
						consensustest.Must(national.NewKey(nextKey, national.RoleList, foreign)),
					}
				}
			}
		})

		if err := c.leader().AcceptNationalLists(t.Context(), c.world.RawNationalLists()); err != nil {
			t.Fatal(err)
		}

		c.waitForReplication()
		m := c.follower()
		assertFreshness(m, registry.Unavailable, registry.PartListKeys)
		c.stop(m)
		c.start(m)
		c.waitForReplication()
		assertFreshness(m, registry.Unavailable, registry.PartListKeys)

		// Its heads are still accepted, so nothing is missing when it returns.
		time.Sleep(time.Second)
		p.Append(now(), p.SignBatch(2, consensustest.Revocation("b")))
		p.NextHead(now(), nil)
		if err := c.leader().AcceptUpdate(t.Context(), newUpdateFromLeaf(p, noList, 1)); err != nil {
			t.Fatal(err)
		}

		assertFreshness(c.leader(), registry.Unavailable, registry.PartListKeys)

		time.Sleep(time.Second)
		next := p.NextList(nil)
		next = consensustest.Must(list.Read(consensustest.Must(next.List.Sign(nextKey))))
		p.Lists[len(p.Lists)-1] = next
		p.NextHead(now(), nil)
		if err := c.leader().AcceptUpdate(t.Context(), newUpdateFromLeaf(p, next, 2)); err != nil {
			t.Fatal(err)
		}

		assertFreshness(c.leader(), registry.Fresh, registry.PartNone)
		c.assertStatesEqual()

		p.NextList(nil) // by the old key
		time.Sleep(time.Second)
		p.NextHead(now(), nil)
		assertRefused(t, "a list by the old key",
			c.leader().AcceptUpdate(t.Context(), newUpdateFromLeaf(p, p.Lists[len(p.Lists)-1], 2)),
			trust.ThresholdMissed)
	})
}

// During a key rotation a trust list may have spare signatures, which a relay can strip. If the
// coordinator then drops the remaining key, the complete copy fixes the list, with the next head or
// when it is republished.
func TestCompleteCopyFixesAList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, defaultConfig)
		secondKeys := map[trust.Province]*sm2sig.PrivateKey{
			local:   consensustest.Key("own second"),
			foreign: consensustest.Key("foreign second"),
		}
		setListKeys := func(code trust.Province, keys ...*sm2sig.PrivateKey) {
			c.world.NextNational(func(n *national.List) {
				p := &n.Provinces[slices.IndexFunc(n.Provinces, func(p national.Province) bool {
					return p.Code == code
				})]

				p.ListKeys = nil
				for _, k := range keys {
					p.ListKeys = append(p.ListKeys, consensustest.Must(national.NewKey(k, national.RoleList, code)))
				}
			})
		}

		complete := map[trust.Province]*list.Document{}
		for code, key := range secondKeys {
			p := c.world.Provinces[code]
			setListKeys(code, p.ListKey(), key)
			complete[code] = consensustest.Must(
				list.Read(consensustest.Must(p.NextList(nil).List.Sign(p.ListKey(), key))),
			)
		}

		m := c.leader()
		acceptNationalLists := func() {
			t.Helper()
			if err := m.AcceptNationalLists(t.Context(), c.world.RawNationalLists()); err != nil {
				t.Fatal(err)
			}
		}

		acceptNationalLists()
		p := c.world.Provinces[foreign]
		p.NextHead(now(), nil)
		if err := m.AcceptUpdate(t.Context(), newFullUpdate(p, p.Lists[0])); err != nil {
			t.Fatal(err)
		}

		if err := m.PublishTrustList(t.Context(), c.world.Provinces[local].Lists[0].Raw); err != nil {
			t.Fatal(err)
		}

		for code, key := range secondKeys {
			setListKeys(code, key)
		}

		acceptNationalLists()
		assertListKeysRevoked := func(want bool) {
			t.Helper()
			c.waitForReplication()
			for _, m := range c.nodes {
				for code := range secondKeys {
					if got := m.View().Provinces[code].ListKeysRevoked; got != want {
						t.Errorf("ListKeysRevoked = %v of %s on %s, want %v", got, code, m.cfg.NodeID, want)
					}
				}
			}
		}

		assertListKeysRevoked(true)

		time.Sleep(time.Second)
		p.NextHead(now(), nil)
		if err := m.AcceptUpdate(t.Context(), newFullUpdate(p, complete[foreign])); err != nil {
			t.Fatal(err)
		}

		if err := m.PublishTrustList(t.Context(), complete[local].Raw); err != nil {
			t.Fatal(err)
		}

		assertListKeysRevoked(false)
		f := c.follower()
		c.stop(f)
		c.start(f)
		assertListKeysRevoked(false)
		c.assertStatesEqual()
	})
}
