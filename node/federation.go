package node

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/federation"
	"github.com/hutong-project/hutong/federation/admission"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/operate"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
)

// peers is the federation for the features, several of which open before it. It implements the
// interfaces that they declare.
type peers struct {
	*federation.Node // nil until it has opened
	federationRef    federationRef
}

// federationFeature has no Close: Node.Close closes the federation before the features that it
// calls. records may be nil.
func (n *Node) federationFeature(
	subjectKeys registry.SubjectKeys,
	records federation.Records,
	mirrorsRead func() uint64,
) feature.Feature {
	return feature.Feature{
		Step: "starting the federation",
		Open: func(h *feature.Host) (err error) {
			f := h.Config.Federation
			c := federation.Config{
				Listen:      f.Listen,
				Own:         h.Config.Code(),
				Pin:         h.Config.Pin(),
				Registry:    h.Published,
				SubjectKeys: subjectKeys,
				Records:     records,
				Identity:    n.identity,
				Network:     h.Network,
				Allow:       f.Ranges(),
				Via:         f.Gateways(),
				MirrorsRead: mirrorsRead,
				Exchange:    time.Duration(f.Exchange),
				Clock:       h.Clock,
				Logger:      h.Log.With("part", "federation"),
				Registerer:  h.Metrics,
			}
			if n.federationTLCP != nil {
				c.TLCP = n.federationTLCP
			}

			if n.peers.Node, err = federation.New(c); err != nil {
				return err
			}

			n.peers.federationRef.Store(n.peers.Node)
			return nil
		},
		Run: func(ctx context.Context) error { return n.peers.Run(ctx) },
	}
}

// unlistedWarning tells a recovering node that no other province will talk to it, as after a
// restore onto new node ids.
func (p *peers) unlistedWarning(v *registry.View) string {
	if v.Recovering.NoOtherProvince || v.National == nil || admission.Derive(v, v.Own, p.ID()).Listed {
		return ""
	}

	return "no restored list names this node, so other provinces may refuse it and the recovery waits; " +
		"send request.json to the coordinator, who must publish the new national list in another province"
}

// Provinces returns the state of the exchange with each province.
func (p *peers) Provinces() []operate.ProvinceSync {
	var all []operate.ProvinceSync
	for _, s := range p.Status() {
		sync := operate.ProvinceSync{
			Province:      s.Province,
			LastError:     s.LastError,
			LastErrorAt:   s.LastErrorAt,
			HeadLag:       s.Lag,
			LogLag:        s.LogLag,
			Refusals:      map[string]uint64{},
			LastPush:      s.LastPush,
			LastPushError: s.LastPushError,
		}
		for code, n := range s.Refused {
			sync.Refusals[string(code)] = n
		}

		for _, q := range s.Peers {
			peer := api.PeerState{
				ID:            q.ID.String(),
				Connected:     q.Connected,
				LastError:     q.LastError,
				Undialable:    q.Undialable,
				FormatVersion: q.Reads,
			}
			if !q.LastOK.IsZero() {
				peer.LastOK = trust.TimeOf(q.LastOK)
			}

			sync.Peers = append(sync.Peers, peer)
		}

		if s.Source != "" {
			sync.Source = s.Source.String()
		}

		if c := s.CatchUp; c != nil {
			sync.CatchUp = &api.CatchUp{
				Have:            c.Have,
				Of:              c.Of,
				LeavesPerSecond: uint64(c.LeavesPerSecond),
				Sources:         []string{},
			}
			for _, id := range c.Sources {
				sync.CatchUp.Sources = append(sync.CatchUp.Sources, id.String())
			}
		}

		all = append(all, sync)
	}

	return all
}

// federationRef gives the registry access to the federation. The registry is opened first and calls
// it at once, so the pointer is nil for a while.
type federationRef struct {
	atomic.Pointer[federation.Node]
}

// peerClock implements consensus.Config.PeerClock.
func (w *federationRef) peerClock() (behind time.Duration, known bool) {
	if f := w.Load(); f != nil {
		return f.ClockOffset()
	}

	return 0, false
}

// peerProgress implements consensus.Config.PeerProgress.
func (w *federationRef) peerProgress(epoch uint64) (size uint64, provinces int) {
	if f := w.Load(); f != nil {
		return f.Progress(epoch)
	}

	return 0, 0
}

// QueryHeads implements consensus.Federation.
func (w *federationRef) QueryHeads(ctx context.Context, connected bool) (all []consensus.HeadReport) {
	if f := w.Load(); f != nil {
		for _, t := range f.QueryHeads(ctx, connected) {
			all = append(all, consensus.HeadReport(t))
		}
	}

	return all
}
