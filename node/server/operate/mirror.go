package operate

import (
	"fmt"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust/registry"
)

// Mirror reports on a mirror. A node has none.
type Mirror interface {
	State() api.MirrorState
	// Clock returns why the clock is in doubt, or "".
	Clock() string
	// Warnings returns the problems that need an operator but leave the mirror ready.
	Warnings() []string
}

// mirrorChecks has no check of the upstream or of the age of heads: a mirror that is cut off stays
// ready, and its verdicts say how old its data is.
func (h *Handler) mirrorChecks(v *registry.View) []check {
	caughtUp := check{name: "caught-up"}
	if state := h.cfg.Mirror.State(); state.CatchingUp {
		caughtUp.failure = "this mirror has not fetched all data yet"
		if state.LastError != "" {
			caughtUp.failure = fmt.Sprintf("this mirror has not fetched all data yet: %s", state.LastError)
		}
	}

	return []check{caughtUp, {name: "clock", failure: h.clockDoubt(v)}, nationalCheck(v, h.Now())}
}
