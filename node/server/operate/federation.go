package operate

import (
	"cmp"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A ProvinceSync is the state of the exchange with one province.
type ProvinceSync struct {
	Province  trust.Province `json:"province"`
	Source    string         `json:"source,omitzero"` // peer id that the newest data came from
	LastError string         `json:"lastError,omitzero"`
	CatchUp   *api.CatchUp   `json:"catchUp,omitzero"`

	LastErrorAt trust.Time `json:"lastErrorAt,omitzero"`
	// behind the highest validly signed head seen, in heads and leaves
	HeadLag, LogLag uint64 `json:"-"`
	// since the node started, by reason
	Refusals                map[string]uint64 `json:"-"`
	LastPush, LastPushError string            `json:"-"`
	Peers                   []api.PeerState   `json:"-"`
}

func (h *Handler) federation(c *route.Call) error {
	v := h.Source.View()
	now := h.Now()
	sync := h.syncStates()
	state := api.FederationState{
		Province:      h.Province,
		FormatVersion: cmp.Or(v.MaxFormatVersion, national.NewestFormat),
		National:      nationalState(v, now),
		Contested:     v.IsContested,
		Provinces:     []api.FederationProvince{},
	}
	for _, fork := range v.Forks {
		state.Forks = append(state.Forks, fork.Sequence)
	}

	for _, code := range v.ProvinceCodes() {
		p := v.Provinces[code]
		if p.Entry == nil {
			continue
		}

		f := h.federationProvince(v, p, sync[code], now, c.Principal.IsOperator())
		route.Translate(c.W, c.R, &f.LastError)
		for i := range f.RefusedAnchors {
			route.Translate(c.W, c.R, &f.RefusedAnchors[i].Detail)
		}

		state.Provinces = append(state.Provinces, f)
	}

	return c.WriteJSON(state)
}

func (h *Handler) federationProvince(
	v *registry.View,
	p *registry.Province,
	sync ProvinceSync,
	now trust.Time,
	operator bool,
) api.FederationProvince {
	known := provinceState(v, p, now)
	f := api.FederationProvince{
		Province:       p.Code,
		NameZH:         known.NameZH,
		Local:          p.IsLocal,
		Status:         known.Status,
		Standing:       v.Standing(p.Code, now),
		Oldest:         known.Oldest,
		Epoch:          known.Epoch,
		Sequence:       known.Sequence,
		AgeSeconds:     known.AgeSeconds,
		Log:            known.Log,
		HeadLag:        sync.HeadLag,
		LogLag:         sync.LogLag,
		Equivocation:   known.Equivocation,
		Diverged:       p.HasDiverged,
		Shrunk:         p.DroppedEntries,
		NationalList:   known.NationalList,
		Holds:          known.Holds,
		FormatVersion:  h.formatVersion(v, p, sync.Peers),
		RefusedAnchors: known.RefusedAnchors,
		EndingAnchors:  endingAnchors(p, now),
		NotCovered:     p.List.SelectByFlags(list.FlagNoStatusCoverage).Count(0),
		Refusals:       sync.Refusals,
		LastError:      sync.LastError,
		LastErrorAt:    sync.LastErrorAt,
	}
	if operator {
		f.Source = sync.Source
		f.LastPush = sync.LastPush
		f.LastPushError = sync.LastPushError
		f.Peers = sync.Peers
	}

	return f
}

// FormatVersions returns the format version of each province of v; see api.FederationProvince.
func (h *Handler) FormatVersions(v *registry.View) map[trust.Province]uint64 {
	all := map[trust.Province]uint64{}
	sync := h.syncStates()
	for code, p := range v.Provinces {
		if p.Entry != nil {
			all[code] = h.formatVersion(v, p, sync[code].Peers)
		}
	}

	return all
}

// formatVersion returns the lowest format version announced by the peers of a province. A peer's
// covers the mirrors of its province.
func (h *Handler) formatVersion(v *registry.View, p *registry.Province, peers []api.PeerState) uint64 {
	lowest := uint64(0)
	if p.IsLocal {
		lowest = uint64(cmp.Or(v.MaxFormatVersion, national.NewestFormat))
		if h.cfg.Mirrors != nil {
			for _, m := range h.cfg.Mirrors() {
				lowest = min(lowest, cmp.Or(m.FormatVersion, lowest))
			}
		}
	}

	for _, peer := range peers {
		if peer.FormatVersion > 0 && (lowest == 0 || peer.FormatVersion < lowest) {
			lowest = peer.FormatVersion
		}
	}

	return lowest
}

func endingAnchors(p *registry.Province, now trust.Time) []api.EndingAnchor {
	ending := []api.EndingAnchor{}
	if p.List == nil {
		return ending
	}

	for _, a := range p.List.ExpiringBefore(now.Add(list.ExpiryWarningPeriod)) {
		ending = append(ending, api.EndingAnchor{ID: a.ID, NotAfter: a.ExpiresAt()})
	}

	return ending
}

// evidence responds with the stored proofs of equivocation (docs/spec.md).
func (h *Handler) evidence(c *route.Call) error {
	tx := h.Source.ReadTx()
	defer tx.Close()

	f, err := tx.Evidence()
	if err != nil {
		return err
	}

	return c.WriteJSON(f)
}
