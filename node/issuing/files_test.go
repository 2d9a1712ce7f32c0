package issuing_test

import (
	"net/http"
	"slices"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// permanentAffirmation affirms a signed range, and links it to a licence unless identifier is empty.
func permanentAffirmation(file trust.Digest, identifier string) api.Event {
	return api.Event{
		Kind:       "affirmation",
		File:       file,
		Identifier: identifier,
		Status:     "valid",
		Expires:    statuslog.NoExpiry,
	}
}

// An authority suspends a file, named by the digest of its signed bytes, and affirms it after the
// subject key has been rotated. Its lookups find both events under the earlier key, and another
// authority's find none. Requests without a token or the earlier key, and malformed events, are
// refused.
func TestStatusOfAFile(t *testing.T) {
	t.Parallel()
	w := newIsolatedWorld(t)
	file := trust.Digest{7}
	newPost := func(path, token string, body any) apitest.Request {
		return apitest.Request{
			Method:      http.MethodPost,
			Path:        path,
			ContentType: route.JSONMediaType,
			Token:       token,
			Body:        string(apitest.Must[[]byte](t)(strictjson.Marshal(body))),
		}
	}

	eventsRequest := func(events ...api.Event) apitest.Request {
		return newPost(
			apitest.BatchesPath,
			w.OperatedIssuerToken,
			api.Events{Authority: w.OperatedIssuer.Code, Events: events},
		)
	}

	lookupRequest := func(token string) apitest.Request {
		return newPost(apitest.StatusPath, token, api.StatusRequest{Province: sample.Code, File: file})
	}

	w.publishSubjectKeys(w.key1)
	server := w.newServerWithKeys(w.key1, w.key2)
	suspension := api.Event{File: file, Status: "suspended", NeverAffirmed: true}
	apitest.ReadJSON(t, server.Send(eventsRequest(suspension)), new(api.Receipt))
	w.publishSubjectKeys(w.key2, w.key1)
	apitest.ReadJSON(t, server.Send(eventsRequest(permanentAffirmation(file, ""))), new(api.Receipt))

	var own, other api.CredentialStatus
	apitest.ReadJSON(t, server.Send(lookupRequest(w.OperatedIssuerToken)), &own)
	if len(own.Statuses) != 1 || own.Statuses[0].Status != statuslog.StatusSuspended {
		t.Errorf("the authority's lookup: Statuses = %+v, want one suspension", own.Statuses)
	}

	if len(own.Affirmations) != 1 {
		t.Errorf("the authority's lookup: len(Affirmations) = %d, want 1", len(own.Affirmations))
	}

	if own.Subject != w.key1.FileSubject(file) {
		t.Errorf("the authority's lookup: Subject = %s, want the subject under the earlier key", own.Subject)
	}

	apitest.ReadJSON(t, server.Send(lookupRequest(w.SigningIssuerToken)), &other)
	if len(other.Statuses)+len(other.Affirmations) != 0 {
		t.Errorf("another authority's lookup = %+v, want no statement", other)
	}

	for token, want := range map[string]api.CredentialStatus{w.OperatedIssuerToken: own, w.SigningIssuerToken: other} {
		var all []api.RangeStatus
		request := newPost("/v1/authority/ranges", token, api.RangesRequest{Ranges: []trust.Digest{file}})
		apitest.ReadJSON(t, server.Send(request), &all)

		got := all[0]
		sameStatements := slices.Equal(got.Statuses, want.Statuses) && slices.Equal(got.Affirmations, want.Affirmations)
		if !sameStatements {
			t.Errorf("the lookup of ranges: got %+v, want the statements of %+v", got, want)
		}

		if got.Subject != want.Subject {
			t.Errorf("the lookup of ranges: Subject = %v, want %v", got.Subject, want.Subject)
		}

		if got.AffirmedByOther != (token == w.SigningIssuerToken) {
			t.Errorf("the lookup of ranges: AffirmedByOther = %v, want %v",
				got.AffirmedByOther, token == w.SigningIssuerToken)
		}
	}

	apitest.AssertProblem(t, server.Send(lookupRequest("")).Result(), http.StatusUnauthorized, "unauthorized")
	revocation := eventsRequest(api.Event{File: file, Status: "revoked"})
	for _, in := range []apitest.Request{lookupRequest(w.OperatedIssuerToken), revocation} {
		apitest.AssertProblem(t, w.newServerWithKeys(w.key2).Send(in).Result(),
			http.StatusServiceUnavailable, "subject-key-missing")
	}

	for _, e := range []api.Event{
		{File: file, Kind: "credential", Status: "revoked"},
		{File: file, Kind: "affirmation", Status: "revoked", Expires: statuslog.NoExpiry},
		{File: file, Kind: "affirmation", Status: "valid"}, // no expiry
		{File: trust.Digest{8}, Status: "revoked"},         // never affirmed
		{File: file, Identifier: apitest.LicenceID, Status: "revoked"},
		{Kind: "file", Handle: "00112233445566778899aabbccddeeff", Status: "revoked"},
	} {
		apitest.AssertProblem(t, server.Send(eventsRequest(e)).Result(), http.StatusBadRequest, "malformed")
	}
}
