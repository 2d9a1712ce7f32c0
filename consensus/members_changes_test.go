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

// token creates a join token that is valid for d and returns its digest.
func (c *cluster) token(m *node, b byte, d time.Duration) trust.Digest {
	c.t.Helper()
	digest := trust.Digest{b}
	if err := m.Cluster().AddJoinToken(c.t.Context(), digest, now().Add(d)); err != nil {
		c.t.Fatalf("AddJoinToken() = %v", err)
	}

	return digest
}

// newcomer returns a node that is to join and has never run.
func (c *cluster) newcomer(id string) (*node, JoiningMember) {
	m := &node{id: id, fs: vfs.NewCrashableMem(), logs: raft.NewInmemStore()}
	m.members = append(slices.Clone(c.nodes[0].members), Member{ID: id, Address: id + ":1"})
	return m, JoiningMember{ID: id, Address: id + ":1"}
}

// joining starts a newcomer, which never bootstraps.
func (c *cluster) joining(m *node) {
	c.t.Helper()
	c.nodes = append(c.nodes, m)
	edit := c.edit
	c.edit = func(cfg *Config) {
		if edit != nil {
			edit(cfg)
		}

		if cfg.NodeID == m.id {
			cfg.Bootstrap = false
		}
	}

	c.start(m)
}

// founded returns the settings of clusters whose members may change.
func founded(cfg *Config) { cfg.ClusterNonce = trust.Digest{9} }

func wantCode(t *testing.T, what string, err error, code trust.RefusalCode) {
	t.Helper()
	if r, ok := trust.AsRefusal(err); !ok || r.Code != code {
		t.Errorf("%s = %v, want a refusal with %s", what, err, code)
	}
}

func (m *node) member(t *testing.T, id string) (members.Info, bool) {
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
		c := startCluster(t, 3, founded)
		c.begin()
		follower := c.follower()
		token := c.token(follower, 1, time.Hour) // forwarded to the leader
		m, joins := c.newcomer("n4")
		if err := follower.Cluster().Join(t.Context(), token, joins); err != nil {
			t.Fatalf("Join() = %v", err)
		}

		if err := follower.Cluster().Join(t.Context(), token, joins); err != nil {
			t.Errorf("the same Join() again = %v, want no error", err)
		}

		if registered(follower.Registry, "n4") {
			t.Error("a node that only had a join token is registered")
		}

		wantCode(t, "Promote(a node that does not run)",
			follower.Cluster().Promote(t.Context(), "n4", false), trust.Behind)
		c.joining(m)
		c.settle()
		s, ok := c.leader().member(t, "n4")
		if !ok {
			t.Fatal("n4 after joining: it is not a member")
		}

		if s.Voter {
			t.Error("n4 after joining: Voter = true, want false")
		}

		if !s.Reachable {
			t.Error("n4 after joining: Reachable = false, want true")
		}

		if err := follower.Cluster().Promote(t.Context(), "n4", false); err != nil {
			t.Fatalf("Promote() = %v", err)
		}

		old := c.leader()
		if err := old.Cluster().Remove(t.Context(), old.id, false); err != nil { // the leader steps down first
			t.Fatalf("Remove(the leader) = %v", err)
		}

		c.stop(old)
		next := c.leader()
		if s, ok := next.member(t, old.id); ok {
			t.Errorf("the removed node is still there: %+v", s)
		}

		if s, _ := next.member(t, "n4"); !s.Voter {
			t.Errorf("n4 = %+v, want a vote", s)
		}

		_, err := next.AppendBatch(t.Context(), c.world.Provinces[own].SignBatch(1, consensustest.Revocation("a")))
		if err != nil {
			t.Errorf("AppendBatch() after the change = %v", err)
		}

		synctest.Wait() // for the head that follows the batch
		before := next.View().AppliedIndex
		wantCode(t, "Join(with a token that nobody made)",
			next.Cluster().Join(t.Context(), trust.Digest{99}, JoiningMember{ID: "n8", Address: "n8:1"}),
			trust.BadToken)
		if after := next.View().AppliedIndex; after != before {
			t.Errorf("that wrote entries %d to %d", before+1, after)
		}

		wantCode(t, "Join(the id of a removed node)",
			next.Cluster().Join(t.Context(), c.token(next, 2, time.Hour), JoiningMember{ID: old.id, Address: "n9:1"}),
			trust.MemberExists)
		for _, s := range next.network.Servers() {
			if string(s.ID) == old.id {
				t.Error("a removed node is still let in")
			}
		}

		c.settle()
		c.sameDigests()
	})
}

// sameDigests checks that all running nodes hold the same bytes.
func (c *cluster) sameDigests() {
	c.t.Helper()
	var want string
	for _, m := range c.nodes {
		if m.Registry == nil || m.disconnected {
			continue
		}

		got := m.digest(c.t)
		if want == "" {
			want = got
		} else if got != want {
			c.t.Errorf("state of %s = %s, want that of the others, %s", m.id, got, want)
		}
	}
}

// A token works once, expires, and does not work for an existing member.
func TestJoinRefuses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, founded)
		c.begin()
		leader := c.leader()
		_, n4 := c.newcomer("n4")
		_, n5 := c.newcomer("n5")
		ctx := t.Context()
		wantCode(t, "Join(unknown token)", leader.Cluster().Join(ctx, trust.Digest{77}, n4), trust.BadToken)
		late := c.token(leader, 1, time.Minute)
		time.Sleep(2 * time.Minute)
		wantCode(t, "Join(expired token)", leader.Cluster().Join(ctx, late, n4), trust.BadToken)
		once := c.token(leader, 2, time.Hour)
		if err := leader.Cluster().Join(ctx, once, n4); err != nil {
			t.Fatal(err)
		}

		wantCode(t, "Join(used token)", leader.Cluster().Join(ctx, once, n5), trust.BadToken)
		again := n4
		again.Address = "another:1"
		wantCode(t, "Join(used token, another address)", leader.Cluster().Join(ctx, once, again), trust.MemberExists)
		good := c.token(leader, 3, time.Hour)
		for name, spoil := range map[string]func(*JoiningMember){
			"id of a joined node":     func(m *JoiningMember) { m.ID = "n4" },
			"id of a founding node":   func(m *JoiningMember) { m.ID = "n2" },
			"address of another node": func(m *JoiningMember) { m.Address = n4.Address },
			"everything of a node":    func(m *JoiningMember) { *m = n4 },
		} {
			m := n5
			spoil(&m)
			err := leader.Cluster().Join(ctx, good, m)
			if r, ok := trust.AsRefusal(err); !ok || (r.Code != trust.MemberExists && r.Code != trust.BadToken) {
				t.Errorf("Join(%s) = %v, want a refusal", name, err)
			}
		}

		for name, m := range map[string]JoiningMember{
			"no id":              {Address: "a:1"},
			"an id with a slash": {ID: "a/b", Address: "a:1"},
			"no port":            {ID: "n5", Address: "a"},
		} {
			wantCode(t, "Join("+name+")", leader.Cluster().Join(ctx, good, m), trust.Malformed)
		}

		if err := leader.Cluster().Join(ctx, good, n5); err != nil {
			t.Errorf("Join() with the token that was refused for others = %v, want no error", err)
		}

		wantCode(t, "AddJoinToken(two days)",
			leader.Cluster().AddJoinToken(ctx, trust.Digest{8}, now().Add(48*time.Hour)), trust.Malformed)
		wantCode(t, "AddJoinToken(past)", leader.Cluster().AddJoinToken(ctx, trust.Digest{8}, now()), trust.Malformed)
		for i := range byte(70) {
			if err := leader.Cluster().AddJoinToken(ctx, trust.Digest{100, i}, now().Add(time.Hour)); err != nil {
				wantCode(t, "AddJoinToken(too many)", err, trust.BadToken)
				if i < 60 {
					t.Errorf("only %d tokens could be made", i)
				}

				return
			}
		}

		t.Error("tokens without end could be made")
	})
}

// A change that leaves no reachable majority needs force. The last voter is never removed.
func TestChangesKeepAMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, founded)
		c.begin()
		leader := c.leader()
		var others []*node
		for _, m := range c.nodes {
			if m != leader {
				others = append(others, m)
			}
		}

		ctx := t.Context()
		wantCode(t, "Remove(nobody)", leader.Cluster().Remove(ctx, "n7", false), trust.UnknownMember)
		wantCode(t, "Promote(nobody)", leader.Cluster().Promote(ctx, "n7", false), trust.UnknownMember)
		wantCode(t, "TransferLeader(nobody)", leader.Cluster().TransferLeader(ctx, "n7"), trust.UnknownMember)
		c.disconnect(others[0])
		wantCode(t, "Remove(one of two that answer)", leader.Cluster().Remove(ctx, others[1].id, false), trust.NoQuorum)
		wantCode(t, "Demote(one of two that answer)", leader.Cluster().Demote(ctx, others[1].id, false), trust.NoQuorum)
		if err := leader.Cluster().Remove(ctx, others[0].id, false); err != nil {
			t.Errorf("Remove(the one that does not answer) = %v, want no error", err)
		}

		if err := leader.Cluster().Demote(ctx, others[1].id, false); err != nil {
			t.Errorf("Demote(one of two, the leader stays) = %v, want no error", err)
		}

		wantCode(t, "TransferLeader(a node without a vote)",
			leader.Cluster().TransferLeader(ctx, others[1].id), trust.NoQuorum)
		wantCode(t, "Remove(the last vote)", leader.Cluster().Remove(ctx, leader.id, true), trust.NoQuorum)
		if err := leader.Cluster().Promote(ctx, others[1].id, false); err != nil {
			t.Fatal(err)
		}

		if err := others[1].Cluster().TransferLeader(ctx, others[1].id); err != nil {
			t.Fatal(err)
		}

		c.eventually("the new leader", func() bool {
			_, _, self := others[1].Leader()
			return self
		})
	})
}

// An isolated joining node never bootstraps, however often it restarts.
func TestJoiningNodeMakesNoCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, founded)
		c.begin()
		m, _ := c.newcomer("n4")
		c.joining(m)
		for range 3 {
			c.disconnect(m)
			time.Sleep(time.Minute)
			if id, _, _ := m.Leader(); id != "" {
				t.Errorf("leader of a node that never joined = %q, want none", id)
			}

			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			signedBatch := c.world.Provinces[own].SignBatch(1, consensustest.Revocation("a"))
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
func TestDirectorySurvives(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, func(cfg *Config) {
			founded(cfg)
			cfg.TrailingLogs = 1
		})

		c.begin()
		m := c.leader()
		_, n4 := c.newcomer("n4")
		token := c.token(m, 1, time.Hour)
		if err := m.Cluster().Join(t.Context(), token, n4); err != nil {
			t.Fatal(err)
		}

		if err := m.replica.Raft().Snapshot().Error(); err != nil {
			t.Fatal(err)
		}

		c.stop(m)
		c.start(m)
		c.leader()
		all := records(m.Registry).Members()
		if want := (state.Member{ID: n4.ID, Address: n4.Address}); len(all) != 1 || all[n4.ID] != want {
			t.Errorf("Members() after a restart = %+v, want %+v", all, want)
		}

		_, n5 := c.newcomer("n5")
		wantCode(t, "Join(token used before the restart)", m.Cluster().Join(t.Context(), token, n5), trust.BadToken)
	})
}

func records(r *Registry) members.RecordReader {
	return members.NewRecordReader(r.ViewSource, r.cfg.Logger)
}

func registered(r *Registry, id string) bool {
	return !records(r).Registrations()[id].Incarnation.IsZero()
}
