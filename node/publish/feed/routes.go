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
			index.dir = filepath.Join(h.Config.DataDir, indexDirName)
			index.logger = h.Log
			return nil
		},
		Routes: func(s *route.Shared) []route.Route { return routes(s, index) },
		Run:    func(ctx context.Context) error { return index.run(ctx, host) },
	}
}

// MirrorFeature serves the pages on a mirror, to the clients that policy admits. A mirror has no
// leader to consult, so it resets a reader whose cursor is from a node that is further ahead.
func MirrorFeature(policy route.Policy) feature.Feature {
	return feature.Feature{Routes: func(s *route.Shared) []route.Route {
		pageRoute := (&handler{Shared: s, readQueue: limit.NewFairQueue(1), isMirror: true}).pageRoute()
		pageRoute.Policy = policy
		return []route.Route{pageRoute}
	}}
}

func (h *handler) pageRoute() route.Route {
	return route.Route{
		Pattern:            "GET /v1/feed/{province}",
		Policy:             route.AnyToken,
		Audit:              route.AuditLookup,
		Class:              route.StatusEndpoint,
		Handle:             h.handlePage,
		SummaryZH:          "订阅状态变更",
		SummaryEN:          "Read a page of status changes",
		RequiredToken:      "any",
		AllowedQueryParams: "after limit wait only",
		Response:           api.ChangePage{},
	}
}

func routes(s *route.Shared, index *authorityIndex) []route.Route {
	h := &handler{Shared: s, readQueue: limit.NewFairQueue(1), leafIndex: index}
	return []route.Route{
		h.pageRoute(),
		{
			Pattern:            "GET /v1/authority/batches",
			Policy:             route.AuthorityOnly,
			Audit:              route.AuditLookup,
			Class:              route.StatusEndpoint,
			Handle:             h.handleBatches,
			SummaryZH:          "读取本机关的状态批次",
			SummaryEN:          "Read a page of the calling authority's batches",
			RequiredToken:      "authority",
			AllowedQueryParams: "after",
			Response:           api.AuthorityBatchPage{},
		},
		{
			Pattern:            "GET /v1/authority/activity",
			Policy:             route.AuthorityOnly,
			Audit:              route.AuditLookup,
			Class:              route.OtherEndpoint,
			Handle:             h.handleActivity,
			SummaryZH:          "本机关最近办理的变更",
			SummaryEN:          "Summarize the calling authority's recent changes",
			RequiredToken:      "authority",
			AllowedQueryParams: "before",
			Response:           api.Activity{},
		},
	}
}

type handler struct {
	*route.Shared
	readQueue *limit.FairQueue // all readers share one core, so that they cannot starve verdicts
	leafIndex *authorityIndex  // nil on a mirror
	isMirror  bool             // a mirror has no leader to consult
}

func (h *handler) handlePage(c *route.Call) error {
	query := c.R.URL.Query()
	pageSize, err := strconv.Atoi(cmp.Or(query.Get("limit"), strconv.Itoa(MaxPageSize)))
	if err != nil || pageSize < 1 || pageSize > MaxPageSize {
		return trust.Refuse(trust.Malformed, "limit must be 1 to %d", MaxPageSize)
	}

	seconds, err := strconv.ParseUint(cmp.Or(query.Get("wait"), "0"), 10, 8)
	wait := time.Duration(seconds) * time.Second
	if err != nil || wait > api.MaxFeedWait {
		return trust.Refuse(trust.Malformed, "wait must be 0 to %.0f seconds", api.MaxFeedWait.Seconds())
	}

	if only := query.Get("only"); only != "" && only != "doubts" {
		return trust.Refuse(trust.Malformed, "the \"only\" parameter must be \"doubts\"")
	}

	err = route.IgnoreNotSupported(
		http.NewResponseController(c.W).SetWriteDeadline(time.Now().Add(wait + route.WriteTimeout)),
	)
	if err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(c.R.Context(), wait)
	defer cancel()
	defer context.AfterFunc(h.ShutdownCtx, cancel)()

	province := trust.Province(c.R.PathValue("province"))
	for {
		oldState := h.Registry.View().Provinces[province]
		page, err := h.readPage(c, pageSize)
		if err != nil {
			return err
		}

		if err := c.NewAccessCheck()(); err != nil {
			return err
		}

		hasNews := len(page.Changes) > 0 || page.More || page.Reset != "" || page.Positive != nil
		if isWaitOver := ctx.Err() != nil; hasNews || isWaitOver {
			return c.WritePrivateJSON(page)
		}

		// A View shares the provinces that did not change.
		isUnchanged := func() bool { return h.Registry.View().Provinces[province] == oldState }
		for changedCh := h.Registry.Changed(); ctx.Err() == nil && isUnchanged(); changedCh = h.Registry.Changed() {
			select {
			case <-changedCh:
			case <-ctx.Done():
			}
		}
	}
}

// readPage returns the requested page. It consults the leader before a reset, because the cursor
// may be from a node that is further ahead.
func (h *handler) readPage(c *route.Call, pageSize int) (*api.ChangePage, error) {
	page, err := h.readPageWithConsistency(c, "", pageSize)
	if err != nil {
		return page, err
	}

	discardsCursor := page.Reset != "" && page.Reset != api.ResetStart
	if discardsCursor && !h.isMirror {
		return h.readPageWithConsistency(c, route.Linearizable, pageSize)
	}

	return page, nil
}

func (h *handler) readPageWithConsistency(c *route.Call, consistency string, pageSize int) (*api.ChangePage, error) {
	province, err := trust.ParseProvince(c.R.PathValue("province"))
	if err != nil {
		return nil, route.Malformed("", err)
	}

	ctx, cancel := context.WithTimeout(c.R.Context(), route.QueueTimeout)
	defer cancel()

	if err := h.Registry.AwaitConsistency(ctx, consistency, 0); err != nil {
		return nil, err
	}

	if h.readQueue.Acquire(ctx, limit.AddressGroup(c.R.RemoteAddr)) != nil {
		return nil, fmt.Errorf("%w: other pages are being read", consensus.ErrBusy)
	}

	defer h.readQueue.Release()

	tx := h.Registry.ReadTx()
	defer tx.Close()

	log, err := OpenLog(c.R.Context(), tx, province, h.Now())
	if err != nil {
		return nil, err
	}

	log.onlyDoubts = c.R.URL.Query().Get("only") == "doubts"
	return log.Page(c.R.URL.Query().Get("after"), pageSize)
}
