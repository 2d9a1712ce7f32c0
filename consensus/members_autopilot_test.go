//go:build integration

package consensus

import (
	"testing"
	"testing/synctest"
	"time"
)

// Values for the readOnly parameter of joinNode.
const (
	asVoter    = false
	asReadOnly = true
)

// joinNode adds a node and starts it.
func (c *cluster) joinNode(id string, token tokenID, readOnly bool) *node {
	c.t.Helper()
	m, request := c.newJoiningNode(id)
	request.ReadOnly = readOnly
	digest := c.addJoinToken(c.leader(), token, time.Hour)
	if err := c.leader().Cluster().Join(c.t.Context(), digest, request); err != nil {
		c.t.Fatal(err)
	}

	c.startJoiningNode(m)
	return m
}

func (c *cluster) isVoter(id string) bool {
	s, _ := c.leader().memberInfo(c.t, id)
	return s.Voter
}

// A stable new node is promoted automatically. Read-only and demoted nodes need an operator.
func TestAutopilotPromotes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, allowMemberChanges)
		c.publishInitialLists()
		c.joinNode("n4", tokenID(1), asVoter)
		if c.isVoter("n4") {
			t.Error("n4 has a vote at once, want it to wait until it is stable")
		}

		c.waitFor("n4 has a vote", func() bool { return c.isVoter("n4") })
		c.joinNode("n5", tokenID(2), asReadOnly)
		time.Sleep(2 * time.Minute)
		s, _ := c.follower().memberInfo(t, "n5")
		if s.Voter {
			t.Error("n5 after two minutes: Voter = true, want false")
		}

		if !s.ReadOnly {
			t.Error("n5 after two minutes: ReadOnly = false, want true")
		}

		if s.Health == nil {
			t.Fatal("n5 after two minutes: Health is nil")
		}

		if !s.Health.Healthy {
			t.Error("n5 after two minutes: Healthy = false, want true")
		}

		leader := c.leader()
		if err := leader.Cluster().Demote(t.Context(), "n4", noForce); err != nil {
			t.Fatal(err)
		}

		time.Sleep(2 * time.Minute)
		if c.isVoter("n4") {
			t.Error("n4 has a vote again by itself, want none after Demote")
		}

		for _, id := range []string{"n4", "n5"} {
			if err := c.leader().Cluster().Promote(t.Context(), id, noForce); err != nil {
				t.Errorf("Promote(%s) = %v, want nil", id, err)
			}

			if !c.isVoter(id) {
				t.Errorf("%s is not a voter after Promote()", id)
			}
		}

		c.assertStatesEqual()
	})
}

// A node that has caught up by a snapshot alone is healthy, although its log has no entry of the
// current term.
func TestHealthyAfterASnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, func(cfg *Config) {
			allowMemberChanges(cfg)
			cfg.TrailingLogs = 1
		})

		behind := c.follower()
		c.waitForReplication()
		c.disconnect(behind)
		oldLeader := c.leader()
		c.stop(oldLeader) // for a new term
		c.start(oldLeader)
		leader := c.leader()
		for i := range byte(5) {
			c.addJoinToken(leader, tokenID(i+1), time.Hour)
		}

		if err := leader.replica.Raft().Snapshot().Error(); err != nil {
			t.Fatal(err)
		}

		c.reconnect(behind)
		c.waitFor("the node to be healthy after its snapshot", func() bool {
			s, _ := c.leader().memberInfo(t, behind.id)
			return behind.replica.Store().RestoreCount() > 0 && s.Health != nil && s.Health.Healthy
		})
	})
}

// A node that is down is unhealthy and is never promoted or removed. Autopilot moves with the
// leadership.
func TestAutopilotReportsAbsentNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, allowMemberChanges)
		c.publishInitialLists()
		m := c.joinNode("n4", tokenID(1), asVoter)
		c.disconnect(m)
		dead := c.follower()
		c.disconnect(dead)
		time.Sleep(10 * time.Minute)
		leader := c.leader()
		for _, id := range []string{m.id, dead.id} {
			s, ok := leader.memberInfo(t, id)
			if !ok {
				t.Fatalf("%s after ten minutes away: it is no longer a member", id)
			}

			if s.Health == nil {
				t.Fatalf("%s after ten minutes away: Health is nil", id)
			}

			if s.Health.Healthy {
				t.Errorf("%s after ten minutes away: Healthy = true, want false", id)
			}
		}

		if c.isVoter("n4") {
			t.Error("n4, which is away, has a vote")
		}

		if got := leader.cluster.AutopilotState().FailureTolerance; got != 0 {
			t.Errorf("failure tolerance with one of three gone = %d, want 0", got)
		}

		c.reconnect(m)
		c.reconnect(dead)
		c.waitFor("all are healthy and n4 has a vote", func() bool {
			for _, s := range c.leader().Cluster().Members(t.Context()) {
				if s.Health == nil || !s.Health.Healthy || !s.Voter {
					return false
				}
			}

			return true
		})

		old := c.leader()
		if err := old.Cluster().TransferLeader(t.Context(), ""); err != nil {
			t.Fatal(err)
		}

		c.waitFor("another leader watches", func() bool {
			return c.leader() != old && c.leader().cluster.AutopilotState() != nil
		})

		c.waitFor("the old one does not", func() bool { return old.cluster.AutopilotState() == nil })
	})
}

// A node's health is dated from its last change, and not from the time when the leader first saw the
// node. A node that returns after a long absence must therefore stay healthy before it is promoted.
func TestHealthIsDatedFromItsLastChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, allowMemberChanges)
		c.publishInitialLists()
		newNode := c.joinNode("n4", tokenID(1), asVoter)
		c.disconnect(newNode)
		time.Sleep(65 * time.Second) // halfway between two of autopilot's rounds of promotion

		const healthy, unhealthy = true, false
		assertHealthChangeIsDated := func(id string, wantHealthy bool) {
			t.Helper()
			changedAt := time.Now()
			var health *NodeHealth
			c.waitFor("the health of "+id+" changes", func() bool {
				member, _ := c.leader().memberInfo(t, id)
				health = member.Health
				return health != nil && health.Healthy == wantHealthy
			})

			if health.StableSince.Before(changedAt) {
				t.Errorf("StableSince of %s = %v, want %v or later", id, health.StableSince, changedAt)
			}
		}

		rejoinedAt := time.Now()
		c.reconnect(newNode)
		assertHealthChangeIsDated(newNode.id, healthy)
		c.waitFor("n4 is promoted", func() bool { return c.isVoter(newNode.id) })
		if got, want := time.Since(rejoinedAt), 10*time.Second; got < want {
			t.Errorf("n4 was promoted %v after its return, want at least %v of fake time", got, want)
		}

		follower := c.follower()
		c.disconnect(follower)
		assertHealthChangeIsDated(follower.id, unhealthy)
	})
}

// No node is promoted while autopilot is off.
func TestAutopilotOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, func(cfg *Config) {
			allowMemberChanges(cfg)
			cfg.Autopilot.Disabled = true
		})

		c.publishInitialLists()
		c.joinNode("n2", tokenID(1), asVoter)
		time.Sleep(2 * time.Minute)
		s, _ := c.leader().memberInfo(t, "n2")
		if s.Voter {
			t.Error("n2 with autopilot off: Voter = true, want false")
		}

		if s.Health == nil {
			t.Fatal("n2 with autopilot off: Health is nil")
		}

		if !s.Health.Healthy {
			t.Error("n2 with autopilot off: Healthy = false, want true")
		}
	})
}
