package feed

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"strconv"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/access/limit"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
)

// Feature serves the feed of status changes (docs/formats/http.md).
func Feature() feature.Feature {
	var host *feature.Host
	index := new(authorityIndex)

	return feature.Feature{
		Open: func(h *feature.Host) error {
			host = h
			index.dir = filepath.Join(h.Config.DataDir, indexFolder)
			index.log = h.Log
			return nil
		},
		Routes: func(s *route.Shared) []route.Route { return routes(s, index) },
		Run:    func(ctx context.Context) error { return index.run(ctx, host) },
	}
}

// MirrorFeature serves the pages on a mirror, to those whom readers admits. A mirror has no leader
// to consult, so it resets a reader whose cursor is from a node that is further ahead.
func MirrorFeature(readers route.Policy) feature.Feature {
	return feature.Feature{Routes: func(s *route.Shared) []route.Route {
		pages := (&handler{Shared: s, core: limit.NewQueue(1), alone: true}).pageRoute()
		pages.Policy = readers
		return []route.Route{pages}
	}}
}

func (h *handler) pageRoute() route.Route {
	return route.Route{
		Pattern:  "GET /v1/feed/{province}",
		Policy:   route.AnyToken,
		Audit:    route.AuditLookup,
		Class:    route.StatusEndpoint,
		Handle:   h.page,
		ZH:       "订阅状态变更",
		EN:       "Read a page of status changes",
		Token:    "any",
		URLQuery: "after limit wait only",
		Out:      api.Page{},
	}
}

func routes(s *route.Shared, index *authorityIndex) []route.Route {
	h := &handler{Shared: s, core: limit.NewQueue(1), index: index}
	return []route.Route{
		h.pageRoute(),
		{
			Pattern:  "GET /v1/authority/batches",
			Policy:   route.AuthorityOnly,
			Audit:    route.AuditLookup,
			Class:    route.StatusEndpoint,
			Handle:   h.own,
			ZH:       "读取本机关的状态批次",
			EN:       "Read a page of the calling authority's batches",
			Token:    "authority",
			URLQuery: "after",
			Out:      api.OwnBatches{},
		},
		{
			Pattern:  "GET /v1/authority/activity",
			Policy:   route.AuthorityOnly,
			Audit:    route.AuditLookup,
			Class:    route.OtherEndpoint,
			Handle:   h.activity,
			ZH:       "本机关最近办理的变更",
			EN:       "Summarize the calling authority's recent changes",
			Token:    "authority",
			URLQuery: "before",
			Out:      api.Activity{},
		},
	}
}

type handler struct {
	*route.Shared
	core  *limit.Queue    // all readers share one core, so that they cannot starve verdicts
	index *authorityIndex // nil on a mirror
	alone bool            // there is no leader
}

func (h *handler) page(c *route.Call) error {
	query := c.R.URL.Query()
	size, err := strconv.Atoi(cmp.Or(query.Get("limit"), strconv.Itoa(MaxPage)))
	if err != nil || size < 1 || size > MaxPage {
		return trust.Refuse(trust.Malformed, "limit: want 1 to %d", MaxPage)
	}

	seconds, err := strconv.ParseUint(cmp.Or(query.Get("wait"), "0"), 10, 8)
	wait := time.Duration(seconds) * time.Second
	if err != nil || wait > api.MaxFeedWait {
		return trust.Refuse(trust.Malformed, "wait: want 0 to %.0f seconds", api.MaxFeedWait.Seconds())
	}

	if only := query.Get("only"); only != "" && only != "doubts" {
		return trust.Refuse(trust.Malformed, "only: want doubts")
	}

	err = route.IfSupported(http.NewResponseController(c.W).SetWriteDeadline(time.Now().Add(wait + route.WriteTimeout)))
	if err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(c.R.Context(), wait)
	defer cancel()
	defer context.AfterFunc(h.Stopping, cancel)()

	code := trust.Province(c.R.PathValue("province"))
	for {
		before := h.Source.View().Provinces[code]
		page, err := h.read(c, size)
		if err != nil {
			return err
		}

		if err := c.AccessCheck()(); err != nil {
			return err
		}

		if len(page.Changes) > 0 || page.More || page.Reset != "" || ctx.Err() != nil {
			return c.WritePrivateJSON(page)
		}

		// A View shares the provinces that did not change.
		for changed := h.Source.Changed(); ctx.Err() == nil &&
			h.Source.View().Provinces[code] == before; changed = h.Source.Changed() {
			select {
			case <-changed:
			case <-ctx.Done():
			}
		}
	}
}

// read returns the requested page. It consults the leader before a reset, because the cursor may be
// from a node that is further ahead.
func (h *handler) read(c *route.Call, size int) (*api.Page, error) {
	page, err := h.readAt(c, "", size)
	if err == nil && !h.alone && page.Reset != "" && page.Reset != api.ResetStart {
		return h.readAt(c, route.Linearizable, size)
	}

	return page, err
}

func (h *handler) readAt(c *route.Call, consistency string, size int) (*api.Page, error) {
	code, err := trust.ParseProvince(c.R.PathValue("province"))
	if err != nil {
		return nil, route.Malformed("", err)
	}

	ctx, cancel := context.WithTimeout(c.R.Context(), route.MaxWaiting)
	defer cancel()

	if err := h.Source.Await(ctx, consistency, 0); err != nil {
		return nil, err
	}

	if h.core.Acquire(ctx, limit.Address(c.R.RemoteAddr)) != nil {
		return nil, fmt.Errorf("%w: other pages are being read", consensus.ErrBusy)
	}

	defer h.core.Release()

	tx := h.Source.ReadTx()
	defer tx.Close()

	log, err := Of(c.R.Context(), tx, code, h.Now())
	if err != nil {
		return nil, err
	}

	log.onlyDoubts = c.R.URL.Query().Get("only") == "doubts"
	return log.Page(c.R.URL.Query().Get("after"), size)
}
