// Package overview reports the state of all members of the federation as this node sees it: how old
// their data is, what is wrong, what expires soon, and who must act. It is the source of `hutong
// national status` and of the coordinator's dashboard.
//
// The state is derived from signed public data, except that each member's own unsigned summaries
// say whose data the member receives. The routes need no token. Because anybody may call them, the
// state is computed from stored summaries of the trust lists without parsing a certificate, and is
// cached for a second. The package stores nothing and changes no verdict.
package overview

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"sync"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry"
)

// A Node provides what a node or a mirror knows beyond the registry. operate.Handler implements it.
type Node interface {
	UnreliableReason(*registry.View) string // why its own data is unreliable, or ""
	FormatVersions(*registry.View) map[trust.Province]uint64
}

// Config holds the sources of state other than the registry. Anonymous callers can trigger its
// functions, so they must respond from memory. Only Node is required.
type Config struct {
	Node           Node
	PendingDrafts  func() []api.NationalDraft // those waiting for signatures
	RecentWarnings func() []api.ChangeWarning // most severe kind first
	// Receptions returns whose data each admitted member receives. It is nil on a mirror, which
	// takes no part in the exchange between provinces.
	Receptions func(*registry.View) map[trust.Province]Reception
}

// Feature serves GET /v1/country and GET /v1/country/members/{province}.
func Feature(c Config) feature.Feature {
	return feature.Feature{Routes: func(s *route.Shared) []route.Route {
		h := &handler{Shared: s, cfg: c}
		return []route.Route{{
			Pattern:   "GET /v1/country",
			Policy:    route.Anyone,
			Audit:     route.AuditLookup,
			Class:     route.OtherEndpoint,
			Handle:    h.handleCountry,
			SummaryZH: "全国各成员的状况和待办事项",
			SummaryEN: "The state of all members, and what is due",
			Response:  api.Country{},
		}, {
			Pattern:            "GET /v1/country/members/{province}",
			Policy:             route.Anyone,
			Audit:              route.AuditLookup,
			Class:              route.OtherEndpoint,
			Handle:             h.handleMember,
			SummaryZH:          "某成员的状况及其签发机关",
			SummaryEN:          "The state of one member and its authorities",
			AllowedQueryParams: "from limit search",
			Response:           api.MemberDetail{},
		}}
	}}
}

type handler struct {
	*route.Shared
	cfg Config

	detailMu sync.Mutex // held while a member is described, so that anonymous callers occupy one core at most

	mu           sync.Mutex // held while the state is built, so that concurrent callers build it only once
	appliedIndex uint64     // of the View that cachedState was built from
	cachedState  *api.Country
	cachedBody   []byte // cachedState as JSON
}

// currentState returns the state of the country according to view, and its JSON encoding. The
// caller must not modify either.
func (h *handler) currentState(view *registry.View) (*api.Country, []byte, error) {
	h.mu.Lock()
	defer h.mu.Unlock()

	if now := h.Now(); h.cachedState == nil || h.cachedState.Now != now || h.appliedIndex != view.AppliedIndex {
		state := h.cfg.BuildCountryOverview(view, now)
		state.Node = h.NodeID
		body, err := strictjson.Marshal(state)
		if err != nil {
			return nil, nil, err
		}

		h.cachedState = &state
		h.cachedBody = body
		h.appliedIndex = view.AppliedIndex
	}

	return h.cachedState, h.cachedBody, nil
}

func (h *handler) handleCountry(c *route.Call) error {
	_, body, err := h.currentState(h.Registry.View())
	if err != nil {
		return err
	}

	return c.Write(route.JSONMediaType, body)
}

func (h *handler) handleMember(c *route.Call) error {
	province, err := trust.ParseProvince(c.R.PathValue("province"))
	if err != nil {
		return route.Malformed("province", err)
	}

	var offset uint64
	if text := c.R.URL.Query().Get("from"); text != "" {
		if offset, err = strconv.ParseUint(text, 10, 31); err != nil {
			return route.Malformed("from", errors.New("not a number"))
		}
	}

	limit, err := strconv.Atoi(cmp.Or(c.R.URL.Query().Get("limit"), strconv.Itoa(api.MaxAuthoritiesPerPage)))
	if err != nil || limit < 1 || limit > api.MaxAuthoritiesPerPage {
		return trust.Refuse(trust.Malformed, "limit must be 1 to %d", api.MaxAuthoritiesPerPage)
	}

	words, err := c.SearchWords()
	if err != nil {
		return err
	}

	view := h.Registry.View()
	state, _, err := h.currentState(view)
	if err != nil {
		return err
	}

	memberIndex := slices.IndexFunc(state.Members, func(m api.Member) bool { return m.Province == province })
	if memberIndex < 0 {
		return route.NotFound("The national list has no such member")
	}

	detail := api.MemberDetail{Now: state.Now, Member: state.Members[memberIndex], Due: []api.DueAction{}}
	for _, d := range state.Due {
		if d.Level == api.LevelUnknown || slices.Contains(d.Members, province) {
			detail.Due = append(detail.Due, d)
		}
	}

	h.fillDetail(&detail, view, words, int(offset), limit)
	for i := range detail.RefusedAnchors {
		route.Translate(c.W, c.R, &detail.RefusedAnchors[i].Detail)
	}

	return c.WriteJSON(detail)
}
