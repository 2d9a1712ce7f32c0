package operate

import (
	"fmt"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust/registry"
)

// Mirror reports on a mirror. It is nil on a node.
type Mirror interface {
	State() api.MirrorState
	// ClockDoubt returns why the clock is in doubt, or "".
	ClockDoubt() string
	// Warnings returns the problems that need an operator but leave the mirror ready.
	Warnings() []string
}

// mirrorChecks does not check the upstream or the age of heads: a mirror that is cut off stays
// ready, and its verdicts say how old its data is.
func (h *Handler) mirrorChecks(v *registry.View) []readinessCheck {
	caughtUp := readinessCheck{name: "caught-up"}
	if state := h.cfg.Mirror.State(); state.CatchingUp {
		caughtUp.failure = "this mirror has not fetched all data yet"
		if state.LastError != "" {
			caughtUp.failure = fmt.Sprintf("this mirror has not fetched all data yet: %s", state.LastError)
		}
	}

	return []readinessCheck{caughtUp, {name: "clock", failure: h.clockDoubt(v)}, nationalListCheck(v, h.Now())}
}
