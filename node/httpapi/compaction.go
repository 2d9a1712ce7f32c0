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
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/compaction"
	"github.com/hutong-project/hutong/trust/registry"
)

// A Compactor makes the own log shorter.
type Compactor interface {
	PlanCompaction(retention uint64) (*compaction.Statement, error)    // nil: nothing may go
	Compact(ctx context.Context, raw []byte) (index uint64, err error) // durable in the cluster
}

// CompactionTime is how long planning or making a compaction may take: both read the whole log.
const CompactionTime = 10 * time.Minute

// DefaultLogShrunk is the share of a log that a compaction may drop without being remarked upon.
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

// compact takes a signed statement: like a list, it needs no token, as nobody without the list keys can make one.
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
	ctx, cancel := context.WithTimeout(c.r.Context(), CompactionTime)
	defer cancel()
	index, err := h.compactor.Compact(ctx, raw)
	if err != nil {
		return err
	}
	return c.writeJSON(Adopted{Digest: doc.Digest, Number: doc.New.Generation, Index: index})
}

// allowCompactionTime extends the write deadline of a response.
func allowCompactionTime(w http.ResponseWriter) error {
	return ifSupported(http.NewResponseController(w).SetWriteDeadline(time.Now().Add(CompactionTime + 10*time.Second)))
}

// logShrunk says that the last compaction dropped more of a log than the configured share: all that was dropped was
// allowed to go, and somebody should ask why it was so much. Empty: it did not.
func logShrunk(p *registry.Province, limit float64) string {
	limit = cmp.Or(limit, DefaultLogShrunk)
	c := p.Compaction
	if c == nil || c.Share() <= limit {
		return ""
	}
	return fmt.Sprintf("generation %d dropped %d of %d batches, more than %.0f %%", c.New.Generation, c.Leaves(), c.Old.Size, limit*100)
}
