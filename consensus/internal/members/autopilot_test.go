//go:build integration

package members

import (
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	autopilot "github.com/hashicorp/raft-autopilot"

	"github.com/hutong-project/hutong/consensus/internal/replica"
	"github.com/hutong-project/hutong/consensus/state"
)

// Only stable non-voters are promoted.
func TestPromoter(t *testing.T) {
	const healthy, unhealthy = true, false
	now := time.Now()
	server := func(s autopilot.RaftState, isHealthy bool, since time.Duration) *autopilot.ServerState {
		return &autopilot.ServerState{
			State:  s,
			Health: autopilot.ServerHealth{Healthy: isHealthy, StableSince: now.Add(-since)},
		}
	}

	conf := (&autopilotDelegate{
		cfg: replica.Config{Autopilot: replica.AutopilotConfig{StabilizationTime: 10 * time.Second}},
	}).AutopilotConfig()
	if conf.CleanupDeadServers {
		t.Error("dead nodes are removed by themselves, want never")
	}

	for _, test := range []struct {
		name   string
		server *autopilot.ServerState
		want   bool
	}{
		{"stable", server(autopilot.RaftNonVoter, healthy, time.Minute), true},
		{"healthy for a moment", server(autopilot.RaftNonVoter, healthy, time.Second), false},
		{"unhealthy", server(autopilot.RaftNonVoter, unhealthy, time.Minute), false},
		{"with a vote", server(autopilot.RaftVoter, healthy, time.Minute), false},
	} {
		s := &autopilot.State{Servers: map[raft.ServerID]*autopilot.ServerState{"n2": test.server}}
		p := promoter{registrations: func() map[string]state.Registration { return nil }}
		if got := len(p.CalculatePromotionsAndDemotions(conf, s).Promotions) == 1; got != test.want {
			t.Errorf("a node that is %s gets a vote: %v, want %v", test.name, got, test.want)
		}
	}
}

// Autopilot can make no change other than a promotion.
func TestAutopilotOnlyPromotes(t *testing.T) {
	var p promoteOnlyRaft
	for name, err := range map[string]error{
		"AddNonvoter":                p.AddNonvoter("n2", "n2", 0, 0).Error(),
		"DemoteVoter":                p.DemoteVoter("n2", 0, 0).Error(),
		"RemoveServer":               p.RemoveServer("n2", 0, 0).Error(),
		"LeadershipTransferToServer": p.LeadershipTransferToServer("n2", "n2").Error(),
	} {
		if !errors.Is(err, errPromoteOnly) {
			t.Errorf("%s() = %v, want it refused", name, err)
		}
	}
}
