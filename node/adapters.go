package node

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/federation"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/issuing"
	"github.com/hutong-project/hutong/node/records"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/server/operate"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// registryAdapter adapts the registry to the federation and the other readers of its published view.
type registryAdapter struct{ *consensus.Registry }

// View returns the newest applied view as other provinces may see it. Views are immutable and outlive their Reading.
func (b registryAdapter) View() *registry.View {
	reading := b.Reading()
	defer reading.Close()
	return reading.Published()
}

// Leading reports whether this node leads its cluster.
func (b registryAdapter) Leading() bool {
	_, _, self := b.Leader()
	return self
}

// witnesses gives the registry access to the federation. The registry is opened first, so the pointer is nil for a while.
type witnesses struct {
	atomic.Pointer[federation.Node]
}

// peerClock implements consensus.Config.PeerClock.
func (w *witnesses) peerClock() (behind time.Duration, known bool) {
	if f := w.Load(); f != nil {
		return f.ClockOffset()
	}
	return 0, false
}

// peerProgress implements consensus.Config.PeerProgress.
func (w *witnesses) peerProgress(session uint64) (size uint64, provinces int) {
	if f := w.Load(); f != nil {
		return f.Progress(session)
	}
	return 0, 0
}

// QueryHeads implements consensus.Witnesses.
func (w *witnesses) QueryHeads(ctx context.Context, connected bool) (all []consensus.Testimony) {
	if f := w.Load(); f != nil {
		for _, t := range f.QueryHeads(ctx, connected) {
			all = append(all, consensus.Testimony(t))
		}
	}
	return all
}

// membership implements operate.Members.
type membership struct {
	*consensus.Cluster
	records *records.Keeper // nil if records are off
}

// Nodes returns the members of the cluster.
func (m membership) Nodes(ctx context.Context) ([]api.ClusterNode, error) {
	nodes := []api.ClusterNode{}
	for _, s := range m.Members(ctx) {
		n := api.ClusterNode{
			ID: s.ID, Address: s.Address,
			Voter: s.Voter, Leader: s.Leader, Reachable: s.Reachable, Applied: s.Applied, ReadOnly: s.ReadOnly, Health: api.HealthUnknown,
		}
		if s.Health != nil {
			n.Health, n.HealthSince = api.HealthBad, trust.TimeOf(s.Health.Since)
			if s.Health.Healthy {
				n.Health = api.HealthGood
			}
		}
		nodes = append(nodes, n)
	}
	return nodes, nil
}

// permit implements consensus.Config.Permit with the same rules as the HTTP interface.
func permit(tokens access.Authenticator) func(token, authority string) error {
	return func(token, authority string) error {
		who, err := tokens.Principal(token)
		switch {
		case err != nil:
			return err
		case authority == "" && !who.Operator():
			return errors.New("it is not an operator's token")
		case authority == statuslog.CRLAuthority && who.Authority != "": // the forwarding node has verified the CRL
		case authority != who.Authority:
			return errors.New("it belongs to another authority")
		}
		return nil
	}
}

// officerOf implements consensus.Config.OfficerOf.
func officerOf(tokens access.Authenticator) func(token string) state.Officer {
	return func(token string) state.Officer {
		who, _ := tokens.Principal(token) // permit reports an unknown token
		return issuing.OfficerOf(who)
	}
}

// peerStatus implements operate.Peers.
type peerStatus struct{ *federation.Node }

// Provinces returns the state of the exchange with each province.
func (e peerStatus) Provinces() []operate.ProvinceSync {
	var all []operate.ProvinceSync
	for _, s := range e.Status() {
		sync := operate.ProvinceSync{
			Province: s.Province, LastError: s.LastError, LastErrorAt: s.LastErrorAt, HeadLag: s.Lag, LogLag: s.LogLag,
			Refusals: map[string]uint64{}, LastPush: s.LastPush, LastPushError: s.LastPushError,
		}
		for code, n := range s.Refused {
			sync.Refusals[string(code)] = n
		}
		for _, p := range s.Peers {
			peer := api.PeerState{ID: p.ID.String(), Connected: p.Connected, LastError: p.LastError, Undialable: p.Undialable, FormatVersion: p.Reads}
			if !p.LastOK.IsZero() {
				peer.LastOK = trust.TimeOf(p.LastOK)
			}
			sync.Peers = append(sync.Peers, peer)
		}
		if s.Source != "" {
			sync.Source = s.Source.String()
		}
		if c := s.CatchUp; c != nil {
			sync.CatchUp = &api.CatchUp{Have: c.Have, Of: c.Of, LeavesPerSecond: uint64(c.LeavesPerSecond), Sources: []string{}}
			for _, id := range c.Sources {
				sync.CatchUp.Sources = append(sync.CatchUp.Sources, id.String())
			}
		}
		all = append(all, sync)
	}
	return all
}
