package ownlists_test

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/feature"
	"github.com/hutong-project/hutong/node/httpapi/apitest"
	"github.com/hutong-project/hutong/node/httpapi/route"
	"github.com/hutong-project/hutong/node/localnet/sample"
	"github.com/hutong-project/hutong/node/status/ownlists"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/status/tokenstatus"
)

func TestMain(m *testing.M) { apitest.Main(m) }

// TestPublicLists checks that an authority gets positions for its credentials and that the public list shows its later events there.
func TestPublicLists(t *testing.T) {
	w := apitest.Open(t)
	host, signer := w.Host(), tokenstatus.SM2Signer(apitest.Must[*sm2sig.PrivateKey](t)(sm2sig.Generate(nil)))
	if err := ownlists.Feature().Open(host); !errors.Is(err, feature.ErrOff) {
		t.Errorf("Open without api.statusLists = %v, want %v", err, feature.ErrOff)
	}
	host.Config.API.StatusLists, host.ListSigner = sample.PublicLists, &signer
	f := w.FrontWith(t, apitest.With(t, ownlists.Feature(), host))
	_, one := apitest.Issue(t, w.Operated)
	_, two := apitest.Issue(t, w.Operated)
	subject := statuslog.HandleSubject(two[:])
	ask := func(token, body string) apitest.Request {
		return apitest.Request{Method: http.MethodPost, Path: "/v1/status-places", Kind: route.JSONType, Token: token, Body: body}
	}
	both := fmt.Sprintf(`{"authority":%q,"credentials":[{"handle":"%x"},{"subject":%q}]}`, w.Operated.Code, one, subject)
	var places, again api.Places
	apitest.Read(t, f.Send(ask(w.OperatedToken, both)), &places)
	apitest.Read(t, f.Send(ask(w.OperatedToken, both)), &again)
	if len(places.Places) != 2 || places.Places[0] == places.Places[1] || fmt.Sprint(places) != fmt.Sprint(again) {
		t.Fatalf("places %+v, then %+v, want two, and the same again", places, again)
	}
	for name, c := range map[string]struct {
		token, body string
		status      int
		code        string
	}{
		"no token":             {"", both, 401, "unauthorized"},
		"another's token":      {w.OwnToken, both, 403, "forbidden"},
		"nothing":              {w.OperatedToken, fmt.Sprintf(`{"authority":%q,"credentials":[]}`, w.Operated.Code), 400, "malformed"},
		"neither":              {w.OperatedToken, fmt.Sprintf(`{"authority":%q,"credentials":[{}]}`, w.Operated.Code), 400, "malformed"},
		"an identifier":        {w.OperatedToken, fmt.Sprintf(`{"authority":%q,"credentials":[{"identifier":%q}]}`, w.Operated.Code, apitest.Secret), 400, "malformed"},
		"a handle that is cut": {w.OperatedToken, fmt.Sprintf(`{"authority":%q,"credentials":[{"handle":"00"}]}`, w.Operated.Code), 400, "malformed"},
	} {
		answer := f.Send(ask(c.token, c.body))
		if strings.Contains(answer.Body.String(), apitest.Secret) {
			t.Errorf("%s: the answer repeats the question: %s", name, answer.Body)
		}
		apitest.WantProblem(t, answer.Result(), c.status, c.code)
	}

	apitest.Must[any](t)(w.SetStatus(t.Context(), w.Operated, statuslog.StatusRevoked, one))
	path := strings.TrimPrefix(places.Places[0].Address, strings.TrimSuffix(sample.PublicLists, "/v1/status-lists"))
	for accept, kind := range map[string]string{"": tokenstatus.TypeJWT, tokenstatus.TypeJWT: tokenstatus.TypeJWT, tokenstatus.TypeCWT: tokenstatus.TypeCWT} {
		got := f.Send(apitest.Request{Path: path, Header: http.Header{"Accept": {accept}}})
		list, err := tokenstatus.Parse(got.Body.Bytes())
		if err != nil || got.Code != http.StatusOK || got.Header().Get("Content-Type") != kind || got.Header().Get("Cache-Control") != "public, max-age=60" {
			t.Fatalf("Accept %q: %d %v %s, %v, want a list as %s", accept, got.Code, got.Header(), got.Body, err, kind)
		}
		revoked, _ := list.At(uint64(places.Places[0].Index))
		valid, _ := list.At(uint64(places.Places[1].Index))
		if revoked != tokenstatus.Invalid || valid != tokenstatus.Valid || list.Address != places.Places[0].Address {
			t.Errorf("Accept %q: statuses %d and %d of %s, want 1 and 0", accept, revoked, valid, list.Address)
		}
		if same := f.Send(apitest.Request{Path: path, Header: http.Header{"Accept": {accept}, "If-None-Match": {got.Header().Get("ETag")}}}); same.Code != http.StatusNotModified {
			t.Errorf("Accept %q: asked again with its ETag: %d, want 304", accept, same.Code)
		}
	}
	for _, other := range []string{"/v1/status-lists/1", "/v1/status-lists/0000000000000001", "/v1/status-lists/x", strings.ToUpper(path[:len(path)-16]) + "x"} {
		if got := f.Send(apitest.Request{Path: other}); got.Code != http.StatusNotFound {
			t.Errorf("%s: %d, want 404", other, got.Code)
		}
	}
	apitest.WantProblem(t, f.Send(apitest.Request{Path: path + "?time=1700000000"}).Result(), http.StatusNotImplemented, "not-implemented")
}
