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

// A ProvinceSyncState is the state of the exchange with one province.
type ProvinceSyncState struct {
	Province  trust.Province `json:"province"`
	Source    string         `json:"source,omitzero"` // peer id that the newest data came from
	LastError string         `json:"lastError,omitzero"`
	CatchUp   *api.CatchUp   `json:"catchUp,omitzero"`

	LastErrorAt trust.Time `json:"lastErrorAt,omitzero"`
	// FormatVersion is the newest format version that the province last said all its nodes and mirrors
	// can read, or 0.
	FormatVersion uint64 `json:"-"`
	// HeadLag and LogLag are the numbers of heads and leaves by which this node trails the highest
	// validly signed head seen.
	HeadLag, LogLag uint64 `json:"-"`
	// Refusals counts the refusals since the node started, by reason.
	Refusals                map[string]uint64 `json:"-"`
	LastPush, LastPushError string            `json:"-"`
	Peers                   []api.PeerState   `json:"-"`
}

func (h *Handler) handleFederation(c *route.Call) error {
	view := h.Registry.View()
	now := h.Now()
	syncStates := h.syncStates()
	state := api.FederationState{
		Province:      h.Province,
		FormatVersion: cmp.Or(view.MaxFormatVersion, national.NewestFormatVersion),
		National:      nationalState(view, now),
		Contested:     view.IsContested,
		Provinces:     []api.FederationProvince{},
	}
	for _, fork := range view.Forks {
		state.Forks = append(state.Forks, fork.Sequence)
	}

	for _, province := range view.ProvinceCodes() {
		p := view.Provinces[province]
		if p.Entry == nil {
			continue
		}

		entry := h.federationProvince(view, p, syncStates[province], now, c.Principal.IsOperator())
		route.Translate(c.W, c.R, &entry.LastError)
		for i := range entry.RefusedAnchors {
			route.Translate(c.W, c.R, &entry.RefusedAnchors[i].Detail)
		}

		state.Provinces = append(state.Provinces, entry)
	}

	return c.WriteJSON(state)
}

func (h *Handler) federationProvince(
	view *registry.View,
	p *registry.Province,
	syncState ProvinceSyncState,
	now trust.Time,
	isOperator bool,
) api.FederationProvince {
	state := provinceState(view, p, now)
	entry := api.FederationProvince{
		Province:       p.Code,
		NameZH:         state.NameZH,
		Local:          p.IsLocal,
		Status:         state.Status,
		Standing:       view.Standing(p.Code, now),
		Oldest:         state.Oldest,
		Epoch:          state.Epoch,
		Sequence:       state.Sequence,
		AgeSeconds:     state.AgeSeconds,
		Log:            state.Log,
		HeadLag:        syncState.HeadLag,
		LogLag:         syncState.LogLag,
		Equivocation:   state.Equivocation,
		Diverged:       p.HasDiverged,
		Shrunk:         p.DroppedEntries,
		NationalList:   state.NationalList,
		Holds:          state.Holds,
		FormatVersion:  h.formatVersionOf(p, syncState),
		RefusedAnchors: state.RefusedAnchors,
		RefusedCount:   state.RefusedCount,
		NotCovered:     p.List.SelectByFlags(list.FlagNoStatusCoverage).CountAccepted(),
		Refusals:       syncState.Refusals,
		LastError:      syncState.LastError,
		LastErrorAt:    syncState.LastErrorAt,
	}
	entry.EndingAnchors, entry.EndingCount = expiringAnchors(p, now)
	if isOperator {
		entry.Source = syncState.Source
		entry.LastPush = syncState.LastPush
		entry.LastPushError = syncState.LastPushError
		entry.Peers = syncState.Peers
	}

	return entry
}

// FormatVersions returns the format version of each province of v; see api.FederationProvince.
func (h *Handler) FormatVersions(v *registry.View) map[trust.Province]uint64 {
	versions := map[trust.Province]uint64{}
	syncStates := h.syncStates()
	for province, p := range v.Provinces {
		if p.Entry != nil {
			versions[province] = h.formatVersionOf(p, syncStates[province])
		}
	}

	return versions
}

// formatVersionOf returns the newest format version that all nodes and mirrors of a province can read,
// or 0 if that is unknown.
func (h *Handler) formatVersionOf(p *registry.Province, syncState ProvinceSyncState) uint64 {
	if p.IsLocal && h.cfg.FormatVersion != nil {
		return h.cfg.FormatVersion()
	}

	return syncState.FormatVersion
}

// expiringAnchors describes the first anchors whose certificates need renewal, and counts all of
// them.
func expiringAnchors(p *registry.Province, now trust.Time) (first []api.ExpiringAnchor, count int) {
	first = []api.ExpiringAnchor{}
	if p.List == nil {
		return first, 0
	}

	warnings := p.List.ExpiryWarnings(now.Add(list.ExpiryWarningPeriod))
	for _, w := range warnings[:min(len(warnings), api.MaxProblemsPerProvince)] {
		first = append(first, api.ExpiringAnchor{ID: w.ID, NotAfter: w.ExpiresAt})
	}

	return first, len(warnings)
}

// handleEvidence responds with the stored proofs of equivocation (docs/spec.md).
func (h *Handler) handleEvidence(c *route.Call) error {
	tx := h.Registry.ReadTx()
	defer tx.Close()

	evidence, err := tx.Evidence()
	if err != nil {
		return err
	}

	return c.WriteJSON(evidence)
}
