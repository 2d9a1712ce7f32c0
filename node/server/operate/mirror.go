package operate

import (
	"fmt"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust/registry"
)

// MirrorReporter reports on a mirror. It is nil on a node.
type MirrorReporter interface {
	State() api.MirrorState
	// ClockDoubtReason returns why the clock is in doubt, or "".
	ClockDoubtReason() string
	// Warnings returns the problems that need an operator but leave the mirror ready.
	Warnings() []string
}

// mirrorChecks does not check the upstream or the age of heads: a mirror that is cut off stays
// ready, and its verdicts say how old its data is.
func (h *Handler) mirrorChecks(v *registry.View) []readinessCheck {
	caughtUpCheck := readinessCheck{name: "caught-up"}
	if mirrorState := h.cfg.Mirror.State(); mirrorState.CatchingUp {
		caughtUpCheck.failure = "this mirror has not fetched all data yet"
		if mirrorState.LastError != "" {
			caughtUpCheck.failure = fmt.Sprintf("this mirror has not fetched all data yet: %s", mirrorState.LastError)
		}
	}

	return []readinessCheck{
		caughtUpCheck,
		{name: "clock", failure: h.clockDoubtReason(v)},
		nationalListCheck(v, h.Now()),
	}
}
