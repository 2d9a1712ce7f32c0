// Package overview reports the state of all members of the federation as this node sees it: how old
// their data is, what is wrong, what expires soon, and who must act. It is the source of `hutong
// national status` and of the coordinator's dashboard.
//
// Everything is derived from signed public data, so members need not send reports, and the routes
// need no token. Because anybody may call them, the state is computed from stored summaries of the
// trust lists without parsing a certificate, and is cached for a second. The package stores nothing
// and changes no verdict.
package overview

import (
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

// A Node is what a node or a mirror knows beyond the registry. operate.Handler is one.
type Node interface {
	Doubt(*registry.View) string // why its own data is unreliable, or ""
	FormatVersions(*registry.View) map[trust.Province]uint64
}

// Config has the other sources of the state. Its functions run for strangers, so they must answer
// from memory. Only Node is required.
type Config struct {
	Node     Node
	Drafts   func() []api.NationalDraft // that wait for signatures
	Warnings func() []api.ChangeWarning // the recent ones, the worst kind first
}

// Feature serves GET /v1/country and GET /v1/country/members/{province}.
func Feature(c Config) feature.Feature {
	return feature.Feature{Routes: func(s *route.Shared) []route.Route {
		h := &handler{Shared: s, cfg: c}
		return []route.Route{{
			Pattern: "GET /v1/country",
			Policy:  route.Anyone,
			Audit:   route.AuditLookup,
			Class:   route.OtherEndpoint,
			Handle:  h.country,
			ZH:      "全国各成员的状况和待办事项",
			EN:      "The state of all members, and what is due",
			Out:     api.Country{},
		}, {
			Pattern:  "GET /v1/country/members/{province}",
			Policy:   route.Anyone,
			Audit:    route.AuditLookup,
			Class:    route.OtherEndpoint,
			Handle:   h.member,
			ZH:       "某成员的状况及其签发机关",
			EN:       "The state of one member and its authorities",
			URLQuery: "from",
			Out:      api.MemberDetail{},
		}}
	}}
}

type handler struct {
	*route.Shared
	cfg    Config
	labels labels

	mu      sync.Mutex // held while a state is made, so that many callers cause the work once
	applied uint64     // of the View that state was made from
	state   *api.Country
	body    []byte // of state
}

// current returns the state of the country under v, and its JSON. The caller must modify neither.
func (h *handler) current(v *registry.View) (*api.Country, []byte, error) {
	h.mu.Lock()
	defer h.mu.Unlock()

	if now := h.Now(); h.state == nil || h.state.Now != now || h.applied != v.AppliedIndex {
		state := h.cfg.Country(v, now)
		state.Node = h.Node
		body, err := strictjson.Marshal(state)
		if err != nil {
			return nil, nil, err
		}

		h.state = &state
		h.body = body
		h.applied = v.AppliedIndex
	}

	return h.state, h.body, nil
}

func (h *handler) country(c *route.Call) error {
	_, body, err := h.current(h.Source.View())
	if err != nil {
		return err
	}

	return c.Write(route.JSONType, body)
}

func (h *handler) member(c *route.Call) error {
	code, err := trust.ParseProvince(c.R.PathValue("province"))
	if err != nil {
		return route.Malformed("province", err)
	}

	var from uint64
	if text := c.R.URL.Query().Get("from"); text != "" {
		if from, err = strconv.ParseUint(text, 10, 31); err != nil {
			return route.Malformed("from", errors.New("not a number"))
		}
	}

	v := h.Source.View()
	state, _, err := h.current(v)
	if err != nil {
		return err
	}

	at := slices.IndexFunc(state.Members, func(m api.Member) bool { return m.Province == code })
	if at < 0 {
		return route.NotFound("The national list has no such member")
	}

	detail := api.MemberDetail{Now: state.Now, Member: state.Members[at], Due: []api.Due{}}
	for _, d := range state.Due {
		if d.Level == api.LevelUnknown || slices.Contains(d.Members, code) {
			detail.Due = append(detail.Due, d)
		}
	}

	h.labels.fill(&detail, v, int(from))
	for i := range detail.RefusedAnchors {
		route.Translate(c.W, c.R, &detail.RefusedAnchors[i].Detail)
	}

	return c.WriteJSON(detail)
}
