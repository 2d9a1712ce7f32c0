package lists

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/httpapi/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/compaction"
)

// A Compactor shortens the province's own status log.
type Compactor interface {
	PlanCompaction(retention uint64) (*compaction.Statement, error)    // returns nil if nothing can be dropped
	Compact(ctx context.Context, raw []byte) (index uint64, err error) // returns once the compaction is durable
}

// planCompaction responds with an unsigned statement that drops everything eligible.
func (h *Handler) planCompaction(c *route.Call) error {
	retention, err := strconv.ParseUint(c.R.URL.Query().Get("retention"), 10, 53)
	if err != nil {
		return trust.Refuse(trust.Malformed, "retention: want a number of seconds")
	}
	if !h.planning.TryLock() {
		return fmt.Errorf("%w: another compaction is being planned", consensus.ErrBusy)
	}
	defer h.planning.Unlock()
	if err := allowCompactionTime(c.W); err != nil {
		return err
	}
	plan, err := h.cfg.Compactor.PlanCompaction(retention)
	if err != nil {
		return err
	}
	if plan == nil {
		return route.NotFound("Nothing in the log may be dropped")
	}
	raw, err := plan.Sign()
	if err != nil {
		return err
	}
	return c.Write(route.JSONType, raw)
}

// compact applies a statement that the list keys have signed.
func (h *Handler) compact(c *route.Call) error {
	raw, err := c.ReadBody(h.ListBodies, compaction.MaxBytes)
	if err != nil {
		return err
	}
	doc, err := compaction.Read(raw)
	if err != nil {
		return err
	}
	if err := allowCompactionTime(c.W); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(c.R.Context(), api.CompactionTime)
	defer cancel()
	index, err := h.cfg.Compactor.Compact(ctx, raw)
	if err != nil {
		return err
	}
	return c.WriteJSON(api.Adopted{Digest: doc.Digest, Number: doc.New.Generation, Index: index})
}

// allowCompactionTime extends the write deadline of a response.
func allowCompactionTime(w http.ResponseWriter) error {
	return route.IfSupported(http.NewResponseController(w).SetWriteDeadline(time.Now().Add(api.CompactionTime + 10*time.Second)))
}
