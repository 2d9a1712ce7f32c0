package httpapi

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/compaction"
)

// A Compactor shortens the province's own status log.
type Compactor interface {
	PlanCompaction(retention uint64) (*compaction.Statement, error)    // returns nil if nothing can be dropped
	Compact(ctx context.Context, raw []byte) (index uint64, err error) // returns once the compaction is durable
}

// DefaultLogShrunk is the fraction of a log that a compaction may drop without a warning.
const DefaultLogShrunk = 0.5

// compactionHandler plans and applies compactions of the province's own log.
type compactionHandler struct {
	compactor Compactor
	bodies    *bodyQuota
	planning  sync.Mutex // allows one plan at a time, because planning reads the whole log
}

// plan responds with an unsigned statement that drops everything eligible.
func (h *compactionHandler) plan(c *call) error {
	retention, err := strconv.ParseUint(c.r.URL.Query().Get("retention"), 10, 53)
	if err != nil {
		return trust.Refuse(trust.Malformed, "retention: want a number of seconds")
	}
	if !h.planning.TryLock() {
		return fmt.Errorf("%w: another compaction is being planned", consensus.ErrBusy)
	}
	defer h.planning.Unlock()
	if err := allowCompactionTime(c.w); err != nil {
		return err
	}
	plan, err := h.compactor.PlanCompaction(retention)
	if err != nil {
		return err
	}
	if plan == nil {
		return notFound("Nothing in the log may be dropped")
	}
	raw, err := plan.Sign()
	if err != nil {
		return err
	}
	return c.write(jsonType, raw)
}

// compact applies a statement that the list keys have signed.
func (h *compactionHandler) compact(c *call) error {
	raw, err := c.readBody(h.bodies, compaction.MaxBytes)
	if err != nil {
		return err
	}
	doc, err := compaction.Read(raw)
	if err != nil {
		return err
	}
	if err := allowCompactionTime(c.w); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(c.r.Context(), api.CompactionTime)
	defer cancel()
	index, err := h.compactor.Compact(ctx, raw)
	if err != nil {
		return err
	}
	return c.writeJSON(api.Adopted{Digest: doc.Digest, Number: doc.New.Generation, Index: index})
}

// allowCompactionTime extends the write deadline of a response.
func allowCompactionTime(w http.ResponseWriter) error {
	return ifSupported(http.NewResponseController(w).SetWriteDeadline(time.Now().Add(api.CompactionTime + 10*time.Second)))
}

// logShrunk returns a warning if the last compaction dropped more than the fraction limit of a log, which is allowed but suspicious.
func logShrunk(p *registry.Province, limit float64) string {
	limit = cmp.Or(limit, DefaultLogShrunk)
	c := p.Compaction
	if c == nil || c.Share() <= limit {
		return ""
	}
	return fmt.Sprintf("generation %d dropped %d of %d batches, more than %.0f %%", c.New.Generation, c.Leaves(), c.Old.Size, limit*100)
}
