package node

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/federation"
	"github.com/hutong-project/hutong/node/access"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/httpapi"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
)

// beliefs is the registry as the federation needs it.
type beliefs struct{ *consensus.Registry }

// View returns the newest applied view, as other provinces may see it. A view is never changed, so it outlives the reading
// that it came with.
func (b beliefs) View() *registry.View {
	reading := b.Reading()
	defer reading.Close()
	return reading.Published()
}

// Leading reports whether this node leads its cluster.
func (b beliefs) Leading() bool {
	_, _, self := b.Leader()
	return self
}

// forwarder is the federation as the registry needs it. The registry is opened first, so it starts out unable and joins later.
type forwarder struct{ to atomic.Pointer[route] }

type route struct {
	federation *federation.Node
	peers      map[string]peer.ID // by node id
}

// peerClock is what the federation says of this node's clock; nothing before join.
func (f *forwarder) peerClock() (behind time.Duration, known bool) {
	r := f.to.Load()
	if r == nil {
		return 0, false
	}
	return r.federation.ClockOffset()
}

// join connects the two.
func (f *forwarder) join(cfg *config.Config, n *federation.Node, r *consensus.Registry, log *slog.Logger) (*membership, error) {
	m := &membership{cfg: cfg, federation: n, Registry: r, forward: f, log: log}
	if err := m.follow(); err != nil {
		return nil, err
	}
	return m, nil
}

// QueryHeads is consensus.Witnesses. Until the federation runs nobody can be asked.
func (f *forwarder) QueryHeads(ctx context.Context, connected bool) []consensus.Testimony {
	r := f.to.Load()
	if r == nil {
		return nil
	}
	var heard []consensus.Testimony
	for _, t := range r.federation.QueryHeads(ctx, connected) {
		heard = append(heard, consensus.Testimony{Province: t.Province, Heads: t.Heads})
	}
	return heard
}

// permit says what the holder of an access token may have the leader do, as the HTTP interface of each node does.
func permit(tokens *access.Tokens) func(token, authority string) error {
	return func(token, authority string) error {
		who, err := tokens.Principal(token)
		switch {
		case err != nil:
			return err
		case authority == "" && !who.Operator():
			return errors.New("it is no operator's")
		case authority != who.Authority:
			return errors.New("it is another authority's")
		}
		return nil
	}
}

// exchange is the federation as the HTTP interface shows it.
type exchange struct{ *federation.Node }

// Provinces returns the state of the exchange with each province.
func (e exchange) Provinces() []httpapi.ProvinceSync {
	var all []httpapi.ProvinceSync
	for _, s := range e.Status() {
		sync := httpapi.ProvinceSync{
			Province: s.Province, LastError: s.LastError, LastErrorAt: s.LastErrorAt, HeadLag: s.Lag, LogLag: s.LogLag,
			Refusals: map[string]uint64{}, LastPush: s.LastPush, LastPushError: s.LastPushError,
		}
		for code, n := range s.Refused {
			sync.Refusals[string(code)] = n
		}
		for _, p := range s.Peers {
			peer := httpapi.PeerState{ID: p.ID.String(), Connected: p.Connected, LastError: p.LastError, Undialable: p.Undialable, FormatVersion: p.Reads}
			if !p.LastOK.IsZero() {
				peer.LastOK = trust.TimeOf(p.LastOK)
			}
			sync.Peers = append(sync.Peers, peer)
		}
		if s.Source != "" {
			sync.Source = s.Source.String()
		}
		if c := s.CatchUp; c != nil {
			sync.CatchUp = &httpapi.CatchUp{Have: c.Have, Of: c.Of, LeavesPerSecond: uint64(c.LeavesPerSecond), Sources: []string{}}
			for _, id := range c.Sources {
				sync.CatchUp.Sources = append(sync.CatchUp.Sources, id.String())
			}
		}
		all = append(all, sync)
	}
	return all
}

// Connected counts the peers that answer.
func (e exchange) Connected() int {
	count := 0
	for _, p := range e.Peers() {
		if p.Connected {
			count++
		}
	}
	return count
}
