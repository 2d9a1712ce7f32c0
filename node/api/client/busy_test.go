package client

import (
	"testing"
	"testing/synctest"

	"github.com/hutong-project/hutong/node/api"
)

// RetryWhileBusy retries a busy node a bounded number of times, and never retries after an unknown
// outcome.
func TestRetryWhileBusy(t *testing.T) {
	for _, c := range []struct {
		code                         string
		failures, minCalls, maxCalls int
	}{
		{code: "busy", failures: 2, minCalls: 3, maxCalls: 3},
		{code: "busy", failures: 1000, minCalls: 200, maxCalls: 301},
		{code: "unknown-outcome", failures: 2, minCalls: 1, maxCalls: 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			calls := 0
			got, err := RetryWhileBusy(t.Context(), func() (int, error) {
				calls++
				if calls <= c.failures {
					return calls, &ProblemError{api.Problem{Code: c.code}}
				}

				return calls, nil
			})
			if got < c.minCalls || got > c.maxCalls {
				t.Errorf("RetryWhileBusy(%+v): %d calls, want %d to %d", c, got, c.minCalls, c.maxCalls)
			}

			if wantOK := got > c.failures; (err == nil) != wantOK {
				t.Errorf("RetryWhileBusy(%+v): error = %v, want success: %t", c, err, wantOK)
			}
		})
	}
}
