package drafts

import (
	"context"
	"path/filepath"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/draft"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// DirName is the subdirectory of the data directory that holds the drafts.
const DirName = "drafts"

// Feature opens m in the data directory, runs it and serves its routes.
func (m *Manager) Feature() feature.Feature {
	return feature.Feature{
		Step: "opening the drafts of the national list",
		Open: func(h *feature.Host) error {
			return m.Open(Config{
				Dir:         filepath.Join(h.Config.DataDir, DirName),
				AcceptLists: h.Registry.AcceptNationalLists,
				Log:         h.Log.With("part", "drafts"),
				ListInForce: func() *national.Document { return h.RegistryReader.View().National },
			})
		},
		Routes: m.Routes,
		Run:    m.Run,
	}
}

// Routes returns the routes of m. They need no token, because the signatures authorize a draft.
func (m *Manager) Routes(s *route.Shared) []route.Route {
	h := handler{s, m}
	return []route.Route{
		{
			Pattern:   "GET /v1/national-drafts",
			Policy:    route.Anyone,
			Audit:     route.AuditLookup,
			Class:     route.OtherEndpoint,
			Handle:    h.handleListDrafts,
			SummaryZH: "等待签名的国家清单",
			SummaryEN: "The national lists that are waiting for signatures",
			Response:  api.NationalDrafts{},
		},
		{
			Pattern:            "GET /v1/national-drafts/{digest}",
			Policy:             route.Anyone,
			Audit:              route.AuditLookup,
			Class:              route.OtherEndpoint,
			Handle:             h.handleGetDraft,
			SummaryZH:          "读取一份等待签名的国家清单",
			SummaryEN:          "Read a national list that is waiting for signatures",
			ResponseMediaTypes: "application/json",
		},
		{
			Pattern:           "POST /v1/national-drafts",
			Policy:            route.Anyone,
			Audit:             route.AuditChange,
			Class:             route.OtherEndpoint,
			Handle:            h.handlePostDraft,
			SummaryZH:         "提交国家清单的签名",
			SummaryEN:         "Add signatures to a national list",
			RequestMediaTypes: "application/json",
			Response:          api.NationalDrafts{},
		},
	}
}

type handler struct {
	*route.Shared
	manager *Manager
}

func (h handler) handleListDrafts(c *route.Call) error { return c.WriteJSON(h.manager.PendingDrafts()) }

func (h handler) handleGetDraft(c *route.Call) error {
	digest, err := trust.ParseDigest(c.R.PathValue("digest"))
	if err != nil {
		return trust.Refuse(trust.Malformed, "digest must be the digest of a national list")
	}

	d := h.manager.currentSnapshot().findDraft(digest)
	if d == nil {
		return route.NotFound("This node has no such national list")
	}

	return c.Write(route.JSONMediaType, d.Raw)
}

func (h handler) handlePostDraft(c *route.Call) error {
	raw, err := c.ReadBody(h.ListBodyQuota, national.MaxBytes)
	if err != nil {
		return err
	}

	// The last signature publishes the list, which may evaluate every trust list again.
	err = c.RunLongWrite(h.ShutdownCtx, func(ctx context.Context) error { return h.manager.SubmitDraft(ctx, raw) })
	if err != nil {
		return err
	}

	return h.handleListDrafts(c)
}

func toAPIDraft(d *draft.Draft) api.NationalDraft {
	return api.NationalDraft{
		Number:    d.Sequence,
		Digest:    d.Digest,
		Previous:  d.Previous,
		Issued:    d.Issued,
		Emergency: d.IsEmergency(),
		Changes:   toSentences(d.Changes()),
		Warnings:  toSentences(national.DangerousChanges(d.Predecessor, d.Document)),
		Signed:    d.SignedBy,
		Unsigned:  append([]trust.KeyID{}, d.NotSignedBy...),
		Missing:   d.SignaturesNeeded(),
	}
}

func toSentences(texts []phrase.Text) []api.Sentence {
	out := make([]api.Sentence, len(texts))
	for i, t := range texts {
		out[i] = i18n.Sentence("%s", t)
	}

	return out
}
