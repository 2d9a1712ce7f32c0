package operate

import (
	"cmp"
	"maps"
	"slices"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// The routes in this file answer questions about a trust list, so that pages and connectors need not
// download the list. A large province's list has tens of megabytes.

// respondFromDirectory responds with what build derives from the directory of the trust list that
// the request's path names. Anybody may call these routes, so only one build runs at a time.
func (h *Handler) respondFromDirectory(
	c *route.Call,
	build func(*registry.View, *registry.Province, []list.DirectoryEntry) any,
) error {
	code, err := trust.ParseProvince(c.R.PathValue("province"))
	if err != nil {
		return route.Malformed("province", err)
	}

	view := h.Registry.View()
	province := view.Provinces[code]
	if province == nil || province.List == nil {
		return route.NotFound("This node has no trust list for that province")
	}

	response := func() any {
		h.directoryMu.Lock()
		defer h.directoryMu.Unlock()
		return build(view, province, province.List.Directory())
	}()
	if err := province.List.CorruptionErr(); err != nil {
		return err
	}

	return c.WriteJSON(response)
}

func (h *Handler) handleListedAuthorities(c *route.Call) error {
	return h.respondFromDirectory(c, func(_ *registry.View, _ *registry.Province, entries []list.DirectoryEntry) any {
		codes := make([]string, len(entries))
		for i := range entries {
			codes[i] = entries[i].Authority
		}

		slices.Sort(codes)
		return api.ListedAuthorities{Authorities: slices.Compact(codes)}
	})
}

func (h *Handler) handleListedTypes(c *route.Call) error {
	return h.respondFromDirectory(c, func(_ *registry.View, _ *registry.Province, entries []list.DirectoryEntry) any {
		typesByCode := map[string]api.ListedType{}
		for _, entry := range entries {
			for _, code := range entry.CredentialTypes {
				known := typesByCode[code]
				typesByCode[code] = api.ListedType{
					Code:         code,
					Issuer:       cmp.Or(known.Issuer, entry.Name),
					IssuedAsCode: known.IssuedAsCode || entry.IssuesCodes,
				}
			}
		}

		types := slices.AppendSeq([]api.ListedType{}, maps.Values(typesByCode))
		slices.SortFunc(types, func(a, b api.ListedType) int { return cmp.Compare(a.Code, b.Code) })
		return api.ListedTypes{Types: types}
	})
}

func (h *Handler) handleSearchAnchors(c *route.Call) error {
	words, err := c.SearchWords()
	if err != nil {
		return err
	}

	search := func(view *registry.View, p *registry.Province, entries []list.DirectoryEntry) any {
		result := searchAnchors(view, p, entries, words, h.Now())
		for _, anchor := range result.Anchors {
			if anchor.Refusal != nil {
				route.Translate(c.W, c.R, &anchor.Refusal.Detail)
			}
		}

		return result
	}

	return h.respondFromDirectory(c, search)
}

func searchAnchors(
	view *registry.View,
	p *registry.Province,
	entries []list.DirectoryEntry,
	words []string,
	now trust.Time,
) api.AnchorSearch {
	refusalsByID := map[string]list.RefusedAnchor{}
	for _, refusal := range refusedAnchors(view, p, now) {
		refusalsByID[refusal.ID] = refusal
	}

	overdueByAuthority := map[string]registry.HeartbeatState{}
	for _, state := range overdueHeartbeats(view, p) {
		overdueByAuthority[state.Authority] = state
	}

	var refused, overdue, others []*list.DirectoryEntry
	for i := range entries {
		entry := &entries[i]
		_, isRefused := refusalsByID[entry.ID]
		_, isOverdue := overdueByAuthority[entry.Authority]
		switch {
		case !entry.Matches(words):
		case isRefused:
			refused = append(refused, entry)
		case isOverdue:
			overdue = append(overdue, entry)
		default:
			others = append(others, entry)
		}
	}

	matches := slices.Concat(refused, overdue, others)
	result := api.AnchorSearch{
		TrustList:  p.List.Number,
		NextUpdate: p.List.NextUpdate,
		Total:      len(entries),
		Matches:    len(matches),
		Anchors:    []api.ListedAnchor{},
	}
	for _, entry := range matches[:min(len(matches), api.MaxAnchorsPerSearch)] {
		anchor := api.ListedAnchor{
			ID:              entry.ID,
			Name:            entry.Name,
			Authority:       entry.Authority,
			Status:          entry.Status,
			CredentialTypes: append([]string{}, entry.CredentialTypes...),
			Coverage:        entry.Coverage,
			NotAfter:        entry.NotAfter,
		}
		if refusal, isRefused := refusalsByID[entry.ID]; isRefused {
			anchor.Refusal = new(describeRefusal(refusal))
		}

		if state, isOverdue := overdueByAuthority[entry.Authority]; isOverdue {
			anchor.Overdue = new(describeOverdue(view, p, state, entry.Name))
		}

		result.Anchors = append(result.Anchors, anchor)
	}

	return result
}
