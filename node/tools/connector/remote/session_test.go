package remote

import (
	"net/http"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
)

func TestWhichErrorsAreTransient(t *testing.T) {
	for status, want := range map[int]struct{ isTransient, isTokenRefused bool }{
		http.StatusBadRequest:          {false, false},
		http.StatusUnauthorized:        {false, true},
		http.StatusForbidden:           {false, true},
		http.StatusTooManyRequests:     {true, false},
		http.StatusInternalServerError: {true, false},
	} {
		err := markIfNodeFailed(&client.ProblemError{Problem: api.Problem{Status: status}})
		if IsTransient(err) != want.isTransient || IsTokenRefused(err) != want.isTokenRefused {
			t.Errorf("status %d: transient = %t, token refused = %t, want %+v",
				status, IsTransient(err), IsTokenRefused(err), want)
		}
	}
}

func TestTryTokens(t *testing.T) {
	s := new(Node).NewSession()
	s.SetTokens([]string{"a", "b", "c"})
	refusal := &client.ProblemError{Problem: api.Problem{Status: http.StatusUnauthorized}}
	for _, step := range []struct{ accepted, wantTried string }{{"b", "ab"}, {"b", "b"}, {"a", "bca"}, {"", "abc"}} {
		tried := ""
		err := s.TryTokens(func() error {
			tried += s.token
			if s.token != step.accepted {
				return refusal
			}

			return nil
		})
		if tried != step.wantTried || (err == nil) != (step.accepted != "") {
			t.Errorf("TryTokens() = %v after the tokens %q, want %q", err, tried, step.wantTried)
		}
	}
}
