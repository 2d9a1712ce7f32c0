package httpapi

import (
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/hutong-project/hutong/node/base/loglimit"
	"github.com/hutong-project/hutong/node/security/access/openid"
	"github.com/hutong-project/hutong/node/server/route"
)

// The log suppresses repeated warnings, but each cause of a failed sign-in gets its own line.
func TestOneCauseDoesNotHideAnotherInTheLog(t *testing.T) {
	var log strings.Builder
	logger := slog.New(loglimit.New(slog.NewTextHandler(&log, nil)))
	for _, cause := range []openid.Cause{openid.CauseNoGroups, openid.CauseAlgorithm, openid.CauseNoGroups} {
		w := httptest.NewRecorder()
		_ = redirectWithOutcome(
			&route.Call{W: w, R: httptest.NewRequest("GET", "/v1/session/oidc/callback", nil), Log: logger},
			cause.Wrap(errors.New("details")),
		)
		got := w.Header().Get("Location")
		if !strings.HasSuffix(got, "#"+string(cause)) || strings.Count(log.String(), "cause="+string(cause)) != 1 {
			t.Errorf("%s leads to %s and the log %q, want its own page and one line", cause, got, &log)
		}
	}
}

// One address fills the queue of OpenID callbacks. Addresses take turns, so a person who arrives
// last gets the second slot that becomes free.
func TestCallbacksOfOneAddressCannotStarveSignIn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const (
			flooder = "192.0.2.1:1"
			person  = "192.0.2.2:1"
		)
		arrived := make(chan string, 100)
		answer := make(chan struct{})
		defer close(answer)

		callback := newSessionHandler(Config{Shared: new(route.Shared)}).withOIDCQueue(func(c *route.Call) error {
			arrived <- c.R.RemoteAddr
			<-answer
			return nil
		})

		for _, from := range append(slices.Repeat([]string{flooder}, 3*openid.MaxConcurrentCalls), person) {
			r := httptest.NewRequest(http.MethodGet, "/v1/session/oidc/callback", nil)
			r.RemoteAddr = from
			go callback(&route.Call{R: r})
			synctest.Wait()
		}

		for range openid.MaxConcurrentCalls {
			<-arrived
		}

		if len(arrived) > 0 {
			t.Fatalf("%d more calls than connections reach the provider", len(arrived))
		}

		answer <- struct{}{}
		<-arrived
		answer <- struct{}{}
		if got := <-arrived; got != person {
			t.Errorf("the second free connection goes to %s, want %s", got, person)
		}
	})
}
