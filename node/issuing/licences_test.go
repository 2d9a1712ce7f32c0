package issuing_test

import (
	"net/http"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// An authority suspends a licence before the subject key is rotated. Its lookup finds the event under the
// earlier key, and another authority's finds none. An invalid name does not fail the other lookups.
func TestLookupLicences(t *testing.T) {
	t.Parallel()
	const path = "/v1/authority/licences"
	w := newIsolatedWorld(t)
	w.publishSubjectKeys(w.key1)
	server := w.newServerWithKeys(w.key1, w.key2)
	newPost := func(token, path string, body any) apitest.Request {
		return apitest.Request{
			Method:      http.MethodPost,
			Path:        path,
			ContentType: route.JSONMediaType,
			Token:       token,
			Body:        string(trusttest.Must(strictjson.Marshal(body))),
		}
	}

	suspended := api.LicenceName{Identifier: "verbatim:0001"}
	apitest.ReadJSON(t, server.Send(newPost(w.OperatedIssuerToken, apitest.BatchesPath, api.Events{
		Authority: w.OperatedIssuer.Code,
		Events:    []api.Event{{Identifier: suspended.Identifier, Status: "suspended"}},
	})), new(api.Receipt))
	w.publishSubjectKeys(w.key2, w.key1)

	request := api.LicencesRequest{Licences: []api.LicenceName{
		suspended,
		{Subject: trust.Subject{1}},
		{Identifier: "not an identifier"},
		{},
	}}
	var histories []api.LicenceHistory
	apitest.ReadJSON(t, server.Send(newPost(w.OperatedIssuerToken, path, request)), &histories)
	if got := histories[0]; len(got.Events) != 1 || *got.Events[0].Event.Subject != got.Subject {
		t.Errorf("history of the suspended licence = %+v, want one event under its subject", got)
	}

	if got := histories[1]; len(got.Events) != 0 || got.Subject != (trust.Subject{1}) {
		t.Errorf("history of an unknown subject = %+v, want that subject and no events", got)
	}

	for i, got := range histories[2:] {
		if got.Fault == "" {
			t.Errorf("history of invalid name %d = %+v, want a fault", i, got)
		}
	}

	var otherHistories []api.LicenceHistory
	apitest.ReadJSON(t, server.Send(newPost(w.SigningIssuerToken, path, request)), &otherHistories)
	if got := otherHistories[0].Events; len(got) != 0 {
		t.Errorf("another authority sees the events %+v, want none", got)
	}

	for _, count := range []int{0, api.MaxLicences + 1} {
		request := api.LicencesRequest{Licences: make([]api.LicenceName, count)}
		if got := server.Send(newPost(w.OperatedIssuerToken, path, request)).Code; got != http.StatusBadRequest {
			t.Errorf("a lookup of %d licences has the status %d, want %d", count, got, http.StatusBadRequest)
		}
	}
}
