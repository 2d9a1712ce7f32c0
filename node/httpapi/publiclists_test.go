package httpapi

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/localnet/sample"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/status/tokenstatus"
)

// TestPublicLists checks that an authority gets positions for its credentials and that the public list shows its later events there.
func TestPublicLists(t *testing.T) {
	w := open(t)
	f := w.front(t)
	_, one := issue(t, w.operated)
	_, two := issue(t, w.operated)
	subject := statuslog.HandleSubject(two[:])
	ask := func(token, body string) request {
		return request{method: http.MethodPost, path: "/v1/status-places", kind: asJSON, token: token, body: body}
	}
	both := fmt.Sprintf(`{"authority":%q,"credentials":[{"handle":"%x"},{"subject":%q}]}`, w.operated.Code, one, subject)
	var places, again api.Places
	read(t, f.send(ask(w.operatedToken, both)), &places)
	read(t, f.send(ask(w.operatedToken, both)), &again)
	if len(places.Places) != 2 || places.Places[0] == places.Places[1] || fmt.Sprint(places) != fmt.Sprint(again) {
		t.Fatalf("places %+v, then %+v, want two, and the same again", places, again)
	}
	for name, c := range map[string]struct {
		token, body string
		status      int
		code        string
	}{
		"no token":             {"", both, 401, "unauthorized"},
		"another's token":      {w.ownToken, both, 403, "forbidden"},
		"nothing":              {w.operatedToken, fmt.Sprintf(`{"authority":%q,"credentials":[]}`, w.operated.Code), 400, "malformed"},
		"neither":              {w.operatedToken, fmt.Sprintf(`{"authority":%q,"credentials":[{}]}`, w.operated.Code), 400, "malformed"},
		"an identifier":        {w.operatedToken, fmt.Sprintf(`{"authority":%q,"credentials":[{"identifier":%q}]}`, w.operated.Code, secret), 400, "malformed"},
		"a handle that is cut": {w.operatedToken, fmt.Sprintf(`{"authority":%q,"credentials":[{"handle":"00"}]}`, w.operated.Code), 400, "malformed"},
	} {
		answer := f.send(ask(c.token, c.body))
		if strings.Contains(answer.Body.String(), secret) {
			t.Errorf("%s: the answer repeats the question: %s", name, answer.Body)
		}
		wantProblem(t, answer.Result(), c.status, c.code)
	}

	must[any](t)(w.SetStatus(t.Context(), w.operated, statuslog.StatusRevoked, one))
	path := strings.TrimPrefix(places.Places[0].Address, strings.TrimSuffix(sample.PublicLists, "/v1/status-lists"))
	for accept, kind := range map[string]string{"": tokenstatus.TypeJWT, tokenstatus.TypeJWT: tokenstatus.TypeJWT, tokenstatus.TypeCWT: tokenstatus.TypeCWT} {
		got := f.send(request{path: path, header: http.Header{"Accept": {accept}}})
		list, err := tokenstatus.Parse(got.Body.Bytes())
		if err != nil || got.Code != http.StatusOK || got.Header().Get("Content-Type") != kind || got.Header().Get("Cache-Control") != "public, max-age=60" {
			t.Fatalf("Accept %q: %d %v %s, %v, want a list as %s", accept, got.Code, got.Header(), got.Body, err, kind)
		}
		revoked, _ := list.At(uint64(places.Places[0].Index))
		valid, _ := list.At(uint64(places.Places[1].Index))
		if revoked != tokenstatus.Invalid || valid != tokenstatus.Valid || list.Address != places.Places[0].Address {
			t.Errorf("Accept %q: statuses %d and %d of %s, want 1 and 0", accept, revoked, valid, list.Address)
		}
		if same := f.send(request{path: path, header: http.Header{"Accept": {accept}, "If-None-Match": {got.Header().Get("ETag")}}}); same.Code != http.StatusNotModified {
			t.Errorf("Accept %q: asked again with its ETag: %d, want 304", accept, same.Code)
		}
	}
	for _, other := range []string{"/v1/status-lists/1", "/v1/status-lists/0000000000000001", "/v1/status-lists/x", strings.ToUpper(path[:len(path)-16]) + "x"} {
		if got := f.send(request{path: other}); got.Code != http.StatusNotFound {
			t.Errorf("%s: %d, want 404", other, got.Code)
		}
	}
	wantProblem(t, f.send(request{path: path + "?time=1700000000"}).Result(), http.StatusNotImplemented, "not-implemented")
}
