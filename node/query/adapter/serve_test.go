package adapter

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/trusttest"
)

func TestHandler(t *testing.T) {
	const find = `{"requester": {"province": "310000", "authority": "` + otherIssuer + `"},
		"type": "` + titleType + `", "localNumber": "L1"}`

	for _, test := range []struct {
		name, token, body string
		storeErr          error
		want              int
	}{
		{"the node finds a licence", "right", find, nil, http.StatusOK},
		{"a wrong token", "wrong", find, nil, http.StatusUnauthorized},
		{"no token", "", find, nil, http.StatusUnauthorized},
		{"an unknown member", "right", `{"number": "L1"}`, nil, http.StatusBadRequest},
		{"a huge request", "right", find + strings.Repeat(" ", 1<<20), nil, http.StatusBadRequest},
		{"the search is not offered", "right", find, ErrNotOffered, http.StatusNotImplemented},
		{"the store refuses", "right", find, ErrRefused, http.StatusForbidden},
		{"the store's data is unusable", "right", find, ErrBadResponse, http.StatusUnprocessableEntity},
		{"the store is down", "right", find, errors.New("no database"), http.StatusServiceUnavailable},
	} {
		store := &fakeStore{licence: newLicence("1"), err: test.storeErr}
		isNodeToken := func(token string) bool { return token == "right" }
		request := httptest.NewRequest(http.MethodPost, "/find", strings.NewReader(test.body))
		request.Header.Set("Authorization", "Bearer "+test.token)
		response := httptest.NewRecorder()

		Handler(store, isNodeToken, slog.New(slog.DiscardHandler)).ServeHTTP(response, request)
		if response.Code != test.want {
			t.Errorf("%s: status = %d, want %d", test.name, response.Code, test.want)
		}

		if strings.Contains(response.Body.String(), owner.Number) != (test.want == http.StatusOK) {
			t.Errorf("%s: body = %q, want the licence only with status 200", test.name, response.Body)
		}
	}
}

func TestServeFailsOnlyIfItWasNotStopped(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	listener := trusttest.Must(net.Listen("tcp", "127.0.0.1:0"))
	stoppedCtx, stop := context.WithCancel(t.Context())
	stop()

	if err := Serve(stoppedCtx, listener, http.NotFoundHandler(), log); err != nil {
		t.Errorf("Serve(until it is stopped) = %v, want nil", err)
	}

	if err := Serve(t.Context(), listener, http.NotFoundHandler(), log); !errors.Is(err, net.ErrClosed) {
		t.Errorf("Serve(a closed listener) = %v, want ErrClosed", err)
	}
}
