package httpapi

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/access"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/channel/tlcp"
	"github.com/hutong-project/hutong/node/ops/expiry"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// Health reports the health of this node and its cluster.
type Health interface {
	Health() consensus.Health
	ClockInDoubt() bool                                 // called for every verdict
	Missing(ctx context.Context) []consensus.NodeHealth // nodes of the cluster that are down or far behind
}

// Peers reports the exchange with other provinces.
type Peers interface {
	Provinces() []ProvinceSync
	Connected() int // number of peers that have responded on a stream
}

// Certificate describes the node's TLS certificate for cluster traffic.
type Certificate interface {
	Expires() time.Time
	Deadlines() []expiry.Deadline
}

// Pairs returns the expiry of the TLCP certificates other than the cluster's.
type Pairs func() []expiry.Deadline

// StatusLists reports the status lists that are missing or expiring.
type StatusLists interface{ Deadlines() []expiry.Deadline }

// nodeHandler reports the state of the node and the federation. peers, health, certificate, statusLists and prepared may be nil.
type nodeHandler struct {
	audit       Audit // may be nil
	id          string
	province    trust.Province
	source      source
	peers       Peers
	health      Health
	certificate Certificate
	pairs       Pairs // may be nil
	statusLists StatusLists
	tokens      *access.Tokens
	prepared    func() bool
	tlcp        *tlcp.Config // of the API; may be nil
	doubts      func() []string
	badPair     func() []string
	keyHolder   func() string
	shrinkLimit float64 // see Config.LogShrunk
	now         func() trust.Time
	draining    atomic.Bool
}

func (h *nodeHandler) state(c *call) error {
	v := h.source.view()
	leader, _, leading := h.source.Leader()
	state := api.NodeState{
		Node: h.id, Province: h.province, Leader: leader, Leading: leading, Applied: v.Applied, Recovering: recoveryReason(v), Split: v.Split,
		National: nationalState(v, h.now()), Installing: h.installing(), Provinces: h.provinceStates(v), Deadlines: h.deadlines(v),
		Clock: h.clockDoubt(v), Warnings: h.warnings(v),
	}
	if h.health != nil {
		state.Excluded, state.Missing = h.health.Health().Against, h.missing(c.r.Context())
	}
	if h.peers != nil {
		state.Connected = h.peers.Connected()
	}
	if h.certificate != nil {
		state.CertificateExpires = trust.TimeOf(h.certificate.Expires())
	}
	for i := range state.Warnings {
		translate(c.w, c.r, &state.Warnings[i])
	}
	return c.writeJSON(state)
}

// nationalState returns nil if no national list has been adopted.
func nationalState(v *registry.View, now trust.Time) *api.NationalState {
	n := v.National
	if n == nil {
		return nil
	}
	return &api.NationalState{
		Sequence: n.List.Sequence, FormatVersion: n.Policy.FormatVersion, Digest: n.Digest, NextUpdate: n.List.NextUpdate,
		Freshness: v.NationalAge(now).Freshness.String(),
	}
}

func (h *nodeHandler) syncStates() map[trust.Province]ProvinceSync {
	states := map[trust.Province]ProvinceSync{}
	if h.peers != nil {
		for _, p := range h.peers.Provinces() {
			states[p.Province] = p
		}
	}
	return states
}

func (h *nodeHandler) provinces(c *call) error { return c.writeJSON(h.provinceStates(h.source.view())) }

func (h *nodeHandler) provinceStates(v *registry.View) []api.ProvinceState {
	sync := h.syncStates()
	now := h.now()
	states := []api.ProvinceState{}
	for _, code := range v.Codes() {
		p := v.Provinces[code]
		if p.Entry == nil {
			continue
		}
		state := provinceState(p, v.Age(code, now), now)
		state.LogShrunk = logShrunk(p, h.shrinkLimit)
		state.Source, state.LastError, state.CatchUp = sync[code].Source, sync[code].LastError, sync[code].CatchUp
		states = append(states, state)
	}
	return states
}

// deadlines returns the expiring items, ordered by kind.
func (h *nodeHandler) deadlines(v *registry.View) []api.DeadlineState {
	now := h.now()
	all := expiry.Of(v, now)
	if h.certificate != nil {
		all = append(all, h.certificate.Deadlines()...)
	}
	if h.pairs != nil {
		all = append(all, h.pairs()...)
	}
	if l := h.statusLists; l != nil {
		all = append(all, l.Deadlines()...)
	}
	states := make([]api.DeadlineState, 0, len(all))
	for _, d := range all {
		states = append(states, api.DeadlineState{What: string(d.Kind), Province: d.Province, Until: d.Until, Due: d.Due(now), Detail: d.Text(now)})
	}
	return states
}

// installing returns nil unless a snapshot is being installed.
func (h *nodeHandler) installing() *api.InstallingState {
	if h.health == nil {
		return nil
	}
	i := h.health.Health().Installing
	if i == nil {
		return nil
	}
	return &api.InstallingState{Phase: i.Phase, Received: i.Received, Expected: i.Expected, Entry: i.Entry, Since: trust.TimeOf(i.Since)}
}

func (h *nodeHandler) missing(ctx context.Context) []api.MissingNode {
	if h.health == nil {
		return nil
	}
	var all []api.MissingNode
	for _, node := range h.health.Missing(ctx) {
		m := api.MissingNode{ID: node.ID}
		if !node.Since.IsZero() {
			m.Since = trust.TimeOf(node.Since)
		}
		all = append(all, m)
	}
	return all
}

func logState(p *registry.Province) api.LogState {
	return api.LogState{
		Generation: p.Log.Generation, Size: p.Log.Size, Root: p.Log.Root, Next: p.Log.End,
		NotCounting: len(p.NotCounting), HistoryFrom: p.Log.HistoryFrom,
	}
}

func provinceState(p *registry.Province, age registry.Age, now trust.Time) api.ProvinceState {
	state := api.ProvinceState{
		Province: p.Code, NameZH: p.Entry.NameZH, NameEN: p.Entry.NameEN, Status: string(p.Entry.Status),
		Local: p.Local, Freshness: age.Freshness.String(), Session: p.Entry.Session,
		Log: logState(p),
	}
	if age.Freshness != registry.Fresh {
		state.Oldest = age.Part.String()
	}
	if h := p.Head; h != nil {
		state.Sequence, state.Issued = h.Head.Sequence, h.Head.Issued
		state.AgeSeconds = max(0, int64(now-h.Head.Issued))
	}
	if l := p.List; l != nil {
		state.List, state.ListDigest, state.Anchors = l.Number, l.Digest, int(l.Counting)
		state.Refused = refusedOf(l)
	}
	state.Diverged, state.Shrunk = p.Diverged, p.Shrunk
	if p.Equivocation != nil {
		state.Evidence = p.Equivocation.Why
	}
	return state
}

// refusedOf evaluates the list, which is slow, only if it has rejected anchors.
func refusedOf(l *list.Held) (refused []api.RefusedAnchor) {
	if l.Refused == 0 {
		return nil
	}
	for _, a := range l.Evaluated().Refused {
		refused = append(refused, api.RefusedAnchor{ID: a.ID, Code: string(a.Code), Detail: a.Detail})
	}
	return refused
}

func (h *nodeHandler) heads(c *call) error {
	reading := h.source.Reading()
	defer reading.Close()
	now := h.now()
	heads := []api.HeadState{}
	view := reading.Published()
	for _, code := range view.Codes() {
		p := view.Provinces[code]
		if p.Head == nil {
			continue
		}
		heads = append(heads, api.HeadState{
			Province: code, AgeSeconds: max(0, int64(now-p.Head.Head.Issued)),
			Freshness: view.Age(code, now).Freshness.String(), Envelope: p.Head.Raw,
		})
	}
	return c.writeJSON(heads)
}
