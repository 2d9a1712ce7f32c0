package operate

import (
	"fmt"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust/registry"
)

// MirrorReporter reports on a mirror. It is nil on a node.
type MirrorReporter interface {
	// State also returns the problems that need an operator but leave the mirror ready.
	State() (_ api.MirrorState, warnings []string)
	// ClockDoubtReason returns why the clock is in doubt, or "".
	ClockDoubtReason() string
}

// mirrorState returns the state and the warnings of a mirror, or nil on a node.
func (h *Handler) mirrorState() (*api.MirrorState, []string) {
	if h.cfg.Mirror == nil {
		return nil, nil
	}

	state, warnings := h.cfg.Mirror.State()
	return &state, warnings
}

// mirrorChecks does not check the upstream or the age of heads: a mirror that is cut off stays
// ready, and its verdicts say how old its data is.
func (h *Handler) mirrorChecks(v *registry.View) []readinessCheck {
	caughtUpCheck := readinessCheck{name: "caught-up"}
	if mirrorState, _ := h.cfg.Mirror.State(); mirrorState.CatchingUp {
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
