package consensus

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/repair"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
)

const publicLists = "https://status.example/v1/status-lists"

func publishing(c *Config) { c.PublicLists = publicLists }

func subjects(names ...string) (all []trust.Subject) {
	for _, name := range names {
		all = append(all, consensustest.Revoked(name).Subject)
	}
	return all
}

// give assigns slots through a node and fails the test on an error.
func (c *cluster) give(m *node, authority string, names ...string) []Place {
	c.t.Helper()
	places, err := m.GivePlaces(c.t.Context(), authority, subjects(names...))
	if err != nil || len(places) != len(names) {
		c.t.Fatalf("GivePlaces(%s, %v) = %v, %v, want %d places", authority, names, places, err, len(names))
	}
	return places
}

// Each credential has its own stable slot on every node. The leader requires the authority's token.
func TestPlaces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, func(cfg *Config) {
			publishing(cfg)
			cfg.Permit = func(_, authority string) error {
				if authority != consensustest.Police {
					return errors.New("not this one")
				}
				return nil
			}
		})
		c.begin()
		leader, follower := c.leader(), c.follower()
		first := c.give(follower, consensustest.Police, "a", "b", "a")
		if first[0] != first[2] || first[0] == first[1] {
			t.Errorf("places of a, b, a = %v, want one for a and another for b", first)
		}
		for _, p := range first {
			if p.Address != fmt.Sprintf("%s/%016x", publicLists, p.List) || p.Index >= PublicListSize || p.List != first[0].List {
				t.Errorf("place %+v, want it in one list under %s", p, publicLists)
			}
		}
		if again := c.give(leader, consensustest.Police, "b", "a"); again[0] != first[1] || again[1] != first[0] {
			t.Errorf("places of b, a = %v, want those from before: %v", again, first)
		}
		if other := c.give(leader, consensustest.Labour, "a"); slices.Contains(first, other[0]) {
			t.Errorf("two authorities have one place: %v", other)
		}
		if _, err := follower.GivePlaces(t.Context(), consensustest.Labour, subjects("c")); err == nil || !strings.Contains(err.Error(), "access token") {
			t.Errorf("GivePlaces(with another authority's token) = %v, want a refusal of the leader", err)
		}
		for name, ask := range map[string]struct {
			authority string
			subjects  []trust.Subject
			want      trust.RefusalCode
		}{
			"an unknown authority": {"nobody", subjects("a"), trust.UnknownAuthority},
			"nothing":              {consensustest.Police, nil, trust.Malformed},
			"too much":             {consensustest.Police, make([]trust.Subject, MaxPlaces+1), trust.Malformed},
		} {
			_, err := leader.GivePlaces(t.Context(), ask.authority, ask.subjects)
			if refusal, _ := trust.AsRefusal(err); refusal == nil || refusal.Code != ask.want {
				t.Errorf("GivePlaces(%s) = %v, want %s", name, err, ask.want)
			}
		}
		c.checkEqual()
		c.stop(follower)
		c.start(follower)
		c.settle()
		if again := c.give(follower, consensustest.Police, "a"); again[0] != first[0] {
			t.Errorf("place of a after a restart = %v, want %v", again, first[0])
		}
	})
}

// A slot that was assigned after the backup is never reassigned.
func TestPlacesAfterRestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, publishing)
		c.begin()
		held := c.give(c.leader(), consensustest.Police, "held")[0]
		saved := backupOf(t, c.nodes[0])
		lost := c.give(c.leader(), consensustest.Police, "lost")[0]
		if lost.List != held.List {
			t.Fatalf("list %016x began after %016x, which had room", lost.List, held.List)
		}
		c.stop(c.nodes[0])

		restored := c.twin(1, saved, repair.RestoreOptions{NoOtherProvince: true}, publishing)
		restored.awaitRecovery()
		m := restored.leader()
		if again := restored.give(m, consensustest.Police, "held")[0]; again != held {
			t.Errorf("place of a credential in the backup = %v, want %v", again, held)
		}
		next := restored.give(m, consensustest.Police, "next", "lost")
		if next[0].List == held.List || next[1].List == held.List {
			t.Errorf("places after the restore = %v, want none in list %016x, where %v was given", next, held.List, lost)
		}
		d := m.Reading()
		defer d.Close()
		if l, err := d.PublicList(held.List); err != nil || l == nil || !l.Cut {
			t.Errorf("PublicList(from before the restore) = %+v, %v, want it cut", l, err)
		}
	})
}

// Slots are refused if the log does not cover the authority, whose credentials would all appear valid, or if the lists have no address.
func TestPlacesRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, publishing)
		c.begin()
		m := c.leader()
		uncovered := c.world.Provinces[own].NextList(func(l *list.List) {
			for i := range l.Anchors {
				if l.Anchors[i].Authority == consensustest.Labour {
					l.Anchors[i].StatusCoverage = list.Coverage{Kind: list.CoverageNone}
				}
			}
		})
		if err := m.PublishList(t.Context(), uncovered.Raw); err != nil {
			t.Fatal(err)
		}
		refused := func(authority string, want trust.RefusalCode) {
			t.Helper()
			_, err := m.GivePlaces(t.Context(), authority, subjects("a"))
			if refusal, _ := trust.AsRefusal(err); refusal == nil || refusal.Code != want {
				t.Errorf("GivePlaces(%s) = %v, want %s", authority, err, want)
			}
		}
		refused(consensustest.Labour, trust.OverClaim)
		c.stop(m)
		c.edit = nil // no PublicLists
		c.start(m)
		c.leader()
		refused(consensustest.Police, trust.NotReady)
	})
}

// A credential keeps its slot when a compaction drops its events.
func TestPlacesAfterCompaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock := new(jumpingClock)
		c := startCluster(t, 1, func(cfg *Config) { clock.set(cfg); publishing(cfg) })
		c.begin()
		before := c.give(c.leader(), consensustest.Police, "a", "b")
		compactOwn(t, c, clock, func(*node) {})
		if after := c.give(c.leader(), consensustest.Police, "a", "b"); !slices.Equal(after, before) {
			t.Errorf("places after a compaction = %v, want %v", after, before)
		}
	})
}
