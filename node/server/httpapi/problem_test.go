package httpapi_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/server/route"
)

// TestUnknownOutcomeStaysUnknown checks that the cause of an unknown outcome does not change the
// response.
func TestUnknownOutcomeStaysUnknown(t *testing.T) {
	for _, why := range []error{
		consensus.ErrStopped, consensus.ErrClosed, consensus.ErrNoLeader, consensus.ErrBusy, context.DeadlineExceeded,
	} {
		err := fmt.Errorf("appending: %w: %w", consensus.ErrUnknownOutcome, why)
		if p, log := route.ProblemOf(err); p.Code != "unknown-outcome" || p.Status != 503 || log {
			t.Errorf("problemOf(%v) = %d %s, logged %v, want 503 %s", err, p.Status, p.Code, log, "unknown-outcome")
		}
	}
}
