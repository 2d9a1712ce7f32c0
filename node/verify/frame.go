package verify

import (
	"context"

	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/verdict"
)

// frame tells a live scanner whether a frame shows a code. It judges nothing, so it leaves no audit
// entry, record of use or count. The scanner then sends that one frame for a verdict. Frames wait
// in the queue of files.
func (h *Handler) frame(c *route.Call) error {
	frame, err := c.ReadBody(h.VerifyBodyQuota, formats.MaxFrameBytes)
	if err != nil {
		return err
	}

	if err := h.awaitFileSlot(c.R); err != nil {
		return err
	}

	sighting, err := h.sight(c.R.Context(), frame)
	if err != nil {
		return route.Malformed("", err)
	}

	c.Audit.MarkRoutine()
	return c.WriteJSON(sighting)
}

// sight releases the slot, so that a slow client does not hold it.
func (h *Handler) sight(ctx context.Context, frame []byte) (formats.Detection, error) {
	defer h.files.Release()

	ctx, cancel := context.WithTimeout(ctx, maxJudging)
	defer cancel()

	return formats.Detect(frame, budget.New(verdict.MaxWork, ctx.Done()))
}
