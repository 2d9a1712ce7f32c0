//go:build integration

package verify_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/server/knownkeys"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// TestSwitchInTraffic toggles the tables of known keys during batch and single requests. No
// response may change or be lost.
func TestSwitchInTraffic(t *testing.T) {
	w := apitest.Open(t)
	f := w.NewServer(t)
	good, _ := apitest.Issue(t, w.SigningIssuer)
	body := strings.Repeat(good+"\n", 100)
	begun := make(chan struct{})
	ended := make(chan struct{})
	go func() { // one change for each round, at any moment of it
		defer close(ended)

		n := int64(0)
		for range begun {
			n++
			w.KnownKeys.SetBudget(n % 2 * knownkeys.DefaultBudgetBytes)
		}

		w.KnownKeys.SetBudget(knownkeys.DefaultBudgetBytes)
	}()

	for range 20 {
		begun <- struct{}{}
		answer := f.Send(apitest.Request{Method: http.MethodPost, Path: verifyLines, Body: body})
		if got := strings.Count(answer.Body.String(), `"verdict":{"result":"valid"`); got != 100 {
			t.Errorf("%d of 100 credentials are valid: %.300s", got, answer.Body)
		}

		var v verdict.Verdict
		apitest.ReadJSON(t, f.Send(apitest.Request{Method: http.MethodPost, Path: apitest.VerifyPath, Body: good}), &v)
		if v.Result != verdict.Valid {
			t.Errorf("a good credential is %s", v.Result)
		}
	}

	close(begun)
	<-ended
}
