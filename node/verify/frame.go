package verify

import (
	"context"

	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/verdict"
)

// handleCameraFrame tells a live scanner whether a camera frame shows a code. It judges nothing, so
// it leaves no audit entry or usage record and is not counted. The scanner then submits the frame
// that has a code for a verdict. Frames wait in the same queue as files.
func (h *Handler) handleCameraFrame(c *route.Call) error {
	frame, err := c.ReadBody(h.VerifyBodyQuota, formats.MaxFrameBytes)
	if err != nil {
		return err
	}

	if err := h.awaitFileSlot(c.R); err != nil {
		return err
	}

	detection, err := h.detectCodeAndReleaseSlot(c.R.Context(), frame)
	if err != nil {
		return route.Malformed("", err)
	}

	c.Audit.SkipOnSuccess()
	return c.WriteJSON(detection)
}

// detectCodeAndReleaseSlot looks for a code in frame and then releases the file slot, so that a
// slow client does not hold the slot.
func (h *Handler) detectCodeAndReleaseSlot(ctx context.Context, frame []byte) (formats.Detection, error) {
	defer h.fileQueue.Release()

	ctx, cancel := context.WithTimeout(ctx, judgeTimeout)
	defer cancel()

	return formats.DetectQRCodes(frame, budget.New(verdict.MaxWork, ctx.Done()))
}
