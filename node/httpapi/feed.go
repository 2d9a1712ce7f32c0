package httpapi

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/access"
	"github.com/hutong-project/hutong/node/access/fairqueue"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/status/feed"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

const maxFeedFiles = 4 // in memory at a time

var anyToken = requireToken(func(access.Principal) bool { return true }, nil)

// feedHandler serves the feed of status changes (docs/integrate/feed.md).
type feedHandler struct {
	province  trust.Province
	keys      []*sm2sig.PrivateKey
	source    source
	now       func() trust.Time
	stopping  context.Context
	core      *fairqueue.Queue // all readers share one core, so that they cannot starve verdicts
	downloads *fairqueue.Queue
	addresses *slots // see packHandler
}

func newFeedHandler(stopping context.Context, cfg Config, src source, now func() trust.Time) *feedHandler {
	return &feedHandler{
		province: cfg.Province, keys: cfg.HeadKeys, source: src, now: now, stopping: stopping,
		core: fairqueue.New(1), downloads: fairqueue.New(maxFeedFiles), addresses: newSlots(math.MaxInt, maxFeedFiles/2),
	}
}

func (h *feedHandler) page(c *call) error {
	query := c.r.URL.Query()
	limit, err := strconv.Atoi(cmp.Or(query.Get("limit"), strconv.Itoa(feed.MaxPage)))
	if err != nil || limit < 1 || limit > feed.MaxPage {
		return trust.Refuse(trust.Malformed, "limit: want 1 to %d", feed.MaxPage)
	}
	seconds, err := strconv.ParseUint(cmp.Or(query.Get("wait"), "0"), 10, 8)
	wait := time.Duration(seconds) * time.Second
	if err != nil || wait > api.MaxFeedWait {
		return trust.Refuse(trust.Malformed, "wait: want 0 to %.0f seconds", api.MaxFeedWait.Seconds())
	}
	if err := ifSupported(http.NewResponseController(c.w).SetWriteDeadline(time.Now().Add(wait + writeTimeout))); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(c.r.Context(), wait)
	defer cancel()
	defer context.AfterFunc(h.stopping, cancel)()
	code := trust.Province(c.r.PathValue("province"))
	for {
		before := h.source.view().Provinces[code]
		page, err := h.read(c, limit)
		if err != nil {
			return err
		}
		if len(page.Changes) > 0 || page.More || page.Reset != "" || ctx.Err() != nil {
			return c.writePrivateJSON(page)
		}
		// A View shares the provinces that did not change.
		for changed := h.source.Changed(); ctx.Err() == nil && h.source.view().Provinces[code] == before; changed = h.source.Changed() {
			select {
			case <-changed:
			case <-ctx.Done():
			}
		}
	}
}

// read returns the requested page. It consults the leader before a reset, because the cursor may be from a node that is further ahead.
func (h *feedHandler) read(c *call, limit int) (*api.Page, error) {
	page, err := h.readAt(c, "", limit)
	if err == nil && page.Reset != "" && page.Reset != api.ResetStart {
		return h.readAt(c, linearizable, limit)
	}
	return page, err
}

func (h *feedHandler) readAt(c *call, consistency string, limit int) (*api.Page, error) {
	code, err := trust.ParseProvince(c.r.PathValue("province"))
	if err != nil {
		return nil, malformed("", err)
	}
	ctx, cancel := context.WithTimeout(c.r.Context(), maxWaiting)
	defer cancel()
	if err := h.source.await(ctx, consistency, 0); err != nil {
		return nil, err
	}
	if h.core.Acquire(ctx, clientPrefix(c.r.RemoteAddr)) != nil {
		return nil, fmt.Errorf("%w: other pages are being read", consensus.ErrBusy)
	}
	defer h.core.Release()
	reading := h.source.Reading()
	defer reading.Close()
	log, err := feed.Of(c.r.Context(), reading, code, h.now())
	if err != nil {
		return nil, err
	}
	return log.Page(c.r.URL.Query().Get("after"), limit)
}

func (h *feedHandler) file(c *call) error {
	slot := h.addresses.acquire(c.r.RemoteAddr, func() {})
	if slot == nil {
		return fmt.Errorf("%w: this address is already receiving feed files", consensus.ErrBusy)
	}
	defer h.addresses.release(slot)
	ctx, cancel := context.WithTimeout(c.r.Context(), maxWaiting)
	defer cancel()
	if h.downloads.Acquire(ctx, clientPrefix(c.r.RemoteAddr)) != nil {
		return fmt.Errorf("%w: other feed files are being sent", consensus.ErrBusy)
	}
	defer h.downloads.Release()
	page, err := h.readAt(c, linearizable, feed.MaxFileChanges)
	if err != nil {
		return err
	}
	view := h.source.view()
	if err := view.CheckState(); err != nil {
		return err
	}
	current := view.National
	if current == nil {
		return consensus.ErrClosed
	}
	raw, err := feed.Signer{Province: h.province, National: &current.List, Keys: h.keys}.File(page, c.r.URL.Query().Get("after"), h.now())
	if err != nil {
		return err
	}
	c.w.Header().Set("Content-Type", api.LinesType)
	c.w.Header().Set("Content-Length", strconv.Itoa(len(raw)))
	out := &downloadWriter{w: c.w}
	for chunk := range slices.Chunk(raw, packChunk) {
		if _, err := out.Write(chunk); err != nil {
			break // the client is gone
		}
	}
	return nil
}
