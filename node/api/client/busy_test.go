package client

import (
	"testing"
	"testing/synctest"

	"github.com/hutong-project/hutong/node/api"
)

func TestWhileBusy(t *testing.T) {
	for _, c := range []struct {
		code                  string
		failures, least, most int
	}{{"busy", 2, 3, 3}, {"busy", 1000, 200, 301}, {"unknown-outcome", 2, 1, 1}} {
		synctest.Test(t, func(t *testing.T) {
			calls := 0
			got, err := RetryWhileBusy(t.Context(), func() (int, error) {
				calls++
				if calls <= c.failures {
					return calls, &ProblemError{api.Problem{Code: c.code}}
				}

				return calls, nil
			})
			if got < c.least || got > c.most || (err == nil) != (got > c.failures) {
				t.Errorf("RetryWhileBusy(%+v) = %d calls, %v", c, got, err)
			}
		})
	}
}
