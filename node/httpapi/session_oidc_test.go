package httpapi

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/hutong-project/hutong/node/access/openid"
	"github.com/hutong-project/hutong/node/httpapi/route"
)

func TestCallbacksOfOneAddressCannotStarveSignIn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const flooder, person = "192.0.2.1:1", "192.0.2.2:1"
		arrived, answer := make(chan string, 100), make(chan struct{})
		defer close(answer)
		callback := newSessionHandler(Config{Shared: new(route.Shared)}).inTurn(func(c *route.Call) error {
			arrived <- c.R.RemoteAddr
			<-answer
			return nil
		})
		for _, from := range append(slices.Repeat([]string{flooder}, 3*openid.MaxCalls), person) {
			r := httptest.NewRequest(http.MethodGet, "/v1/session/oidc/callback", nil)
			r.RemoteAddr = from
			go callback(&route.Call{R: r})
			synctest.Wait()
		}
		for range openid.MaxCalls {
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
