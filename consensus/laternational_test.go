package consensus

import (
	"maps"
	"testing"
	"testing/synctest"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/recovery"
	"github.com/hutong-project/hutong/trust/head"
	"github.com/hutong-project/hutong/trust/national"
	"github.com/hutong-project/hutong/trust/registry"
)

// A province that names a nonexistent national list cannot block a recovery.
func TestRecoveryPastAnInventedNationalList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, nil)
		c.begin()
		p := c.world.Provinces[foreign]
		p.NextList(nil)
		h := p.NextHead(now(), func(h *head.Head) { h.NationalList.Sequence = 99 })
		heard := []Testimony{{Province: foreign, Heads: [][]byte{h.Raw}}}
		v := c.leader().View()
		if got := recovery.LaterNational(v, heard); got != 0 {
			t.Errorf("laterNational = %d on the word of one province, want 0", got)
		}
		ours := consensustest.Must(head.Read(consensustest.Must(ownHead(c, 98).Sign(c.world.Provinces[own].HeadKey()))))
		if got := recovery.LaterNational(v, append(heard, Testimony{Province: foreign, Heads: [][]byte{ours.Raw}})); got != 98 {
			t.Errorf("laterNational = %d where a head of this cluster names 98, want that", got)
		}
	})
}

// A recovering cluster does not wait for a suspended province, which is disconnected.
func TestRecoveryBesideASuspendedProvince(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, nil)
		c.begin()
		v := *c.leader().View()
		suspended, entry := *v.Provinces[foreign], *v.Provinces[foreign].Entry
		entry.Code, entry.Status = "440000", national.Suspended
		suspended.Code, suspended.Entry = entry.Code, &entry
		v.Recovering = &registry.Recovering{Why: "restored"}
		v.Provinces = maps.Clone(v.Provinces)
		v.Provinces[entry.Code] = &suspended
		found := c.leader().leader.Recoverer.Evaluate(registry.New(v), []Testimony{{Province: foreign}})
		if !found.Enough || found.Trouble != "" {
			t.Errorf("weigh = enough %v, trouble %q, want enough: the only province that can be asked has answered", found.Enough, found.Trouble)
		}
	})
}

// ownHead is the cluster's last head as if it had named another national list.
func ownHead(c *cluster, national uint64) *head.Head {
	h := c.published().View().Provinces[own].Head.Head
	h.NationalList.Sequence = national
	return &h
}
