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
	for _, cause := range []error{
		consensus.ErrStopped, consensus.ErrClosed, consensus.ErrNoLeader, consensus.ErrBusy, context.DeadlineExceeded,
	} {
		err := fmt.Errorf("appending: %w: %w", consensus.ErrUnknownOutcome, cause)
		p, shouldLog := route.ProblemOf(err)
		if p.Code != "unknown-outcome" {
			t.Errorf("ProblemOf(%v): Code = %q, want unknown-outcome", err, p.Code)
		}

		if p.Status != 503 {
			t.Errorf("ProblemOf(%v): Status = %v, want 503", err, p.Status)
		}

		if shouldLog {
			t.Errorf("ProblemOf(%v): shouldLog = true, want false", err)
		}
	}
}
