package consensus

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"github.com/hutong-project/hutong/consensus/consensustest"
	"github.com/hutong-project/hutong/consensus/internal/members"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
)

// A tokenID distinguishes the join tokens of a test.
type tokenID = byte

// Values for the force parameter of Promote, Demote and Remove.
const (
	noForce   = false
	withForce = true
)

// addJoinToken creates a join token that is valid for d and returns its digest.
func (c *cluster) addJoinToken(m *node, b tokenID, d time.Duration) trust.Digest {
	c.t.Helper()
	digest := trust.Digest{b}
	if err := m.Cluster().AddJoinToken(c.t.Context(), digest, now().Add(d)); err != nil {
		c.t.Fatalf("AddJoinToken() = %v", err)
	}

	return digest
}

// newJoiningNode returns a node that has never run, and its request to join.
func (c *cluster) newJoiningNode(id string) (*node, JoiningMember) {
	m := &node{id: id, fs: vfs.NewCrashableMem(), logs: raft.NewInmemStore()}
	m.members = append(slices.Clone(c.nodes[0].members), Member{ID: id, Address: id + ":1"})
	return m, JoiningMember{ID: id, Address: id + ":1"}
}

// startJoiningNode starts a node from newJoiningNode, without bootstrapping it.
func (c *cluster) startJoiningNode(m *node) {
	c.t.Helper()
	c.nodes = append(c.nodes, m)
	configure := c.configure
	c.configure = func(cfg *Config) {
		if configure != nil {
			configure(cfg)
		}

		if cfg.NodeID == m.id {
			cfg.Bootstrap = false
		}
	}

	c.start(m)
}

// allowMemberChanges sets a cluster nonce, so that the cluster's ID does not depend on its members.
func allowMemberChanges(cfg *Config) { cfg.ClusterNonce = trust.Digest{9} }

func assertRefused(t *testing.T, what string, err error, code trust.RefusalCode) {
	t.Helper()
	if r, ok := trust.AsRefusal(err); !ok || r.Code != code {
		t.Errorf("%s = %v, want a refusal with %s", what, err, code)
	}
}

func (m *node) memberInfo(t *testing.T, id string) (members.Info, bool) {
	t.Helper()
	all := m.Cluster().Members(t.Context())
	i := slices.IndexFunc(all, func(s members.Info) bool { return s.ID == id })
	if i < 0 {
		return members.Info{}, false
	}

	return all[i], true
}

// A node joins with a token, catches up, is promoted, and keeps the majority when another leaves.
func TestJoinPromoteRemove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, allowMemberChanges)
		c.publishInitialLists()
		follower := c.follower()
		token := c.addJoinToken(follower, tokenID(1), time.Hour) // forwarded to the leader
		m, request := c.newJoiningNode("n4")
		if err := follower.Cluster().Join(t.Context(), token, request); err != nil {
			t.Fatalf("Join() = %v", err)
		}

		if err := follower.Cluster().Join(t.Context(), token, request); err != nil {
			t.Errorf("the same Join() again = %v, want no error", err)
		}

		if isRegistered(follower.Registry, "n4") {
			t.Error("a node that only had a join token is registered")
		}

		assertRefused(t, "Promote(a node that does not run)",
			follower.Cluster().Promote(t.Context(), "n4", noForce), trust.Behind)
		c.startJoiningNode(m)
		c.waitForReplication()
		s, ok := c.leader().memberInfo(t, "n4")
		if !ok {
			t.Fatal("n4 after joining: it is not a member")
		}

		if s.Voter {
			t.Error("n4 after joining: Voter = true, want false")
		}

		if !s.Reachable {
			t.Error("n4 after joining: Reachable = false, want true")
		}

		if err := follower.Cluster().Promote(t.Context(), "n4", noForce); err != nil {
			t.Fatalf("Promote() = %v", err)
		}

		old := c.leader()
		if err := old.Cluster().Remove(t.Context(), old.id, noForce); err != nil { // the leader steps down first
			t.Fatalf("Remove(the leader) = %v", err)
		}

		c.stop(old)
		next := c.leader()
		if s, ok := next.memberInfo(t, old.id); ok {
			t.Errorf("the removed node is still there: %+v", s)
		}

		if s, _ := next.memberInfo(t, "n4"); !s.Voter {
			t.Errorf("n4 = %+v, want a vote", s)
		}

		_, err := next.AppendBatch(t.Context(), c.world.Provinces[local].SignBatch(1, consensustest.Revocation("a")))
		if err != nil {
			t.Errorf("AppendBatch() after the change = %v", err)
		}

		synctest.Wait() // for the head that follows the batch
		before := next.View().AppliedIndex
		assertRefused(t, "Join(with a token that nobody made)",
			next.Cluster().Join(t.Context(), trust.Digest{99}, JoiningMember{ID: "n8", Address: "n8:1"}),
			trust.BadToken)
		if after := next.View().AppliedIndex; after != before {
			t.Errorf("that wrote entries %d to %d", before+1, after)
		}

		reusedID := JoiningMember{ID: old.id, Address: "n9:1"}
		assertRefused(t, "Join(the id of a removed node)",
			next.Cluster().Join(t.Context(), c.addJoinToken(next, tokenID(2), time.Hour), reusedID),
			trust.MemberExists)
		for _, s := range next.network.Servers() {
			if string(s.ID) == old.id {
				t.Error("a removed node is still let in")
			}
		}

		c.assertStatesEqual()
	})
}

// A token works once, expires, and does not work for an existing member.
func TestJoinRefuses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, allowMemberChanges)
		c.publishInitialLists()
		leader := c.leader()
		_, n4 := c.newJoiningNode("n4")
		_, n5 := c.newJoiningNode("n5")
		ctx := t.Context()
		assertRefused(t, "Join(unknown token)", leader.Cluster().Join(ctx, trust.Digest{77}, n4), trust.BadToken)
		expiredToken := c.addJoinToken(leader, tokenID(1), time.Minute)
		time.Sleep(2 * time.Minute)
		assertRefused(t, "Join(expired token)", leader.Cluster().Join(ctx, expiredToken, n4), trust.BadToken)
		usedToken := c.addJoinToken(leader, tokenID(2), time.Hour)
		if err := leader.Cluster().Join(ctx, usedToken, n4); err != nil {
			t.Fatal(err)
		}

		assertRefused(t, "Join(used token)", leader.Cluster().Join(ctx, usedToken, n5), trust.BadToken)
		moved := n4
		moved.Address = "another:1"
		assertRefused(t, "Join(used token, another address)",
			leader.Cluster().Join(ctx, usedToken, moved), trust.MemberExists)
		validToken := c.addJoinToken(leader, tokenID(3), time.Hour)
		for name, change := range map[string]func(*JoiningMember){
			"id of a joined node":     func(m *JoiningMember) { m.ID = "n4" },
			"id of a founding node":   func(m *JoiningMember) { m.ID = "n2" },
			"address of another node": func(m *JoiningMember) { m.Address = n4.Address },
			"everything of a node":    func(m *JoiningMember) { *m = n4 },
		} {
			m := n5
			change(&m)
			err := leader.Cluster().Join(ctx, validToken, m)
			if r, ok := trust.AsRefusal(err); !ok || (r.Code != trust.MemberExists && r.Code != trust.BadToken) {
				t.Errorf("Join(%s) = %v, want a refusal", name, err)
			}
		}

		for name, m := range map[string]JoiningMember{
			"no id":              {Address: "a:1"},
			"an id with a slash": {ID: "a/b", Address: "a:1"},
			"no port":            {ID: "n5", Address: "a"},
		} {
			assertRefused(t, "Join("+name+")", leader.Cluster().Join(ctx, validToken, m), trust.Malformed)
		}

		if err := leader.Cluster().Join(ctx, validToken, n5); err != nil {
			t.Errorf("Join() with the token that was refused for others = %v, want no error", err)
		}

		assertRefused(t, "AddJoinToken(two days)",
			leader.Cluster().AddJoinToken(ctx, trust.Digest{8}, now().Add(48*time.Hour)), trust.Malformed)
		assertRefused(t, "AddJoinToken(past)",
			leader.Cluster().AddJoinToken(ctx, trust.Digest{8}, now()), trust.Malformed)
		for i := range byte(70) {
			if err := leader.Cluster().AddJoinToken(ctx, trust.Digest{100, i}, now().Add(time.Hour)); err != nil {
				assertRefused(t, "AddJoinToken(too many)", err, trust.BadToken)
				if i < 60 {
					t.Errorf("only %d tokens could be made", i)
				}

				return
			}
		}

		t.Error("tokens without end could be made")
	})
}

// Without force, a change that leaves no reachable majority is refused. The last voter is not
// removed even with force.
func TestChangesKeepAMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, allowMemberChanges)
		c.publishInitialLists()
		leader := c.leader()
		var others []*node
		for _, m := range c.nodes {
			if m != leader {
				others = append(others, m)
			}
		}

		ctx := t.Context()
		assertRefused(t, "Remove(nobody)", leader.Cluster().Remove(ctx, "n7", noForce), trust.UnknownMember)
		assertRefused(t, "Promote(nobody)", leader.Cluster().Promote(ctx, "n7", noForce), trust.UnknownMember)
		assertRefused(t, "TransferLeader(nobody)", leader.Cluster().TransferLeader(ctx, "n7"), trust.UnknownMember)
		c.disconnect(others[0])
		assertRefused(t, "Remove(one of two that answer)",
			leader.Cluster().Remove(ctx, others[1].id, noForce), trust.NoQuorum)
		assertRefused(t, "Demote(one of two that answer)",
			leader.Cluster().Demote(ctx, others[1].id, noForce), trust.NoQuorum)
		if err := leader.Cluster().Remove(ctx, others[0].id, noForce); err != nil {
			t.Errorf("Remove(the one that does not answer) = %v, want no error", err)
		}

		if err := leader.Cluster().Demote(ctx, others[1].id, noForce); err != nil {
			t.Errorf("Demote(one of two, the leader stays) = %v, want no error", err)
		}

		assertRefused(t, "TransferLeader(a node without a vote)",
			leader.Cluster().TransferLeader(ctx, others[1].id), trust.NoQuorum)
		assertRefused(t, "Remove(the last vote)", leader.Cluster().Remove(ctx, leader.id, withForce), trust.NoQuorum)
		if err := leader.Cluster().Promote(ctx, others[1].id, noForce); err != nil {
			t.Fatal(err)
		}

		if err := others[1].Cluster().TransferLeader(ctx, others[1].id); err != nil {
			t.Fatal(err)
		}

		c.waitFor("the new leader", func() bool {
			_, _, self := others[1].Leader()
			return self
		})
	})
}

// An isolated joining node never bootstraps, however often it restarts.
func TestJoiningNodeMakesNoCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, allowMemberChanges)
		c.publishInitialLists()
		m, _ := c.newJoiningNode("n4")
		c.startJoiningNode(m)
		for range 3 {
			c.disconnect(m)
			time.Sleep(time.Minute)
			if id, _, _ := m.Leader(); id != "" {
				t.Errorf("leader of a node that never joined = %q, want none", id)
			}

			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			signedBatch := c.world.Provinces[local].SignBatch(1, consensustest.Revocation("a"))
			if _, err := m.AppendBatch(ctx, signedBatch); err == nil {
				t.Error("a node that never joined took a batch")
			}

			cancel()
			c.stop(m)
			c.start(m)
		}
	})
}

// The members and tokens survive a restart and a snapshot.
func TestMembersAndTokensSurviveARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, func(cfg *Config) {
			allowMemberChanges(cfg)
			cfg.TrailingLogs = 1
		})

		c.publishInitialLists()
		m := c.leader()
		_, n4 := c.newJoiningNode("n4")
		token := c.addJoinToken(m, tokenID(1), time.Hour)
		if err := m.Cluster().Join(t.Context(), token, n4); err != nil {
			t.Fatal(err)
		}

		if err := m.replica.Raft().Snapshot().Error(); err != nil {
			t.Fatal(err)
		}

		c.stop(m)
		c.start(m)
		c.leader() // waits for the election
		all := memberRecords(m.Registry).Members()
		if want := (state.Member{ID: n4.ID, Address: n4.Address}); len(all) != 1 || all[n4.ID] != want {
			t.Errorf("Members() after a restart = %+v, want %+v", all, want)
		}

		_, n5 := c.newJoiningNode("n5")
		assertRefused(t, "Join(token used before the restart)",
			m.Cluster().Join(t.Context(), token, n5), trust.BadToken)
	})
}

func memberRecords(r *Registry) members.RecordReader {
	return members.NewRecordReader(r.ViewSource, r.cfg.Logger)
}

func isRegistered(r *Registry, id string) bool {
	return !memberRecords(r).Registrations()[id].Incarnation.IsZero()
}
