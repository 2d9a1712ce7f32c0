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

// TestStatusOfAFile states and looks up a status by a signed range, across a rotation of the
// subject key.
func TestStatusOfAFile(t *testing.T) {
	k := newKeyed(t)
	file := trust.Digest{7}
	post := func(path, token string, body any) apitest.Request {
		return apitest.Request{
			Method:      http.MethodPost,
			Path:        path,
			ContentType: route.JSONMediaType,
			Token:       token,
			Body:        string(apitest.Must[[]byte](t)(strictjson.Marshal(body))),
		}
	}

	says := func(events ...api.Event) apitest.Request {
		return post(
			apitest.BatchesPath,
			k.OperatedIssuerToken,
			api.Events{Authority: k.OperatedIssuer.Code, Events: events},
		)
	}

	asks := func(token string) apitest.Request {
		return post(apitest.StatusPath, token, api.StatusRequest{Province: sample.Code, File: file})
	}

	k.name(k.one)
	f := k.holding(k.one, k.two)
	apitest.ReadJSON(t, f.Send(says(api.Event{File: file, Status: "suspended", NeverAffirmed: true})), new(api.Receipt))
	k.name(k.two, k.one)
	apitest.ReadJSON(t, f.Send(says(permanentAffirmation(file, ""))), new(api.Receipt))

	var own, other api.CredentialStatus
	apitest.ReadJSON(t, f.Send(asks(k.OperatedIssuerToken)), &own)
	if len(own.Statuses) != 1 ||
		own.Statuses[0].Status != statuslog.StatusSuspended ||
		len(own.Affirmations) != 1 ||
		own.Subject != k.one.FileSubject(file) {
		t.Errorf("the authority's lookup = %+v, want a suspension under the earlier key, and an affirmation", own)
	}

	apitest.ReadJSON(t, f.Send(asks(k.SigningIssuerToken)), &other)
	if len(other.Statuses)+len(other.Affirmations) != 0 {
		t.Errorf("another authority's lookup = %+v, want no statement", other)
	}

	for token, want := range map[string]api.CredentialStatus{k.OperatedIssuerToken: own, k.SigningIssuerToken: other} {
		var all []api.RangeStatus
		apitest.ReadJSON(
			t,
			f.Send(post("/v1/authority/ranges", token, api.RangesRequest{Ranges: []trust.Digest{file}})),
			&all,
		)

		got := all[0]
		sameStatements := slices.Equal(got.Statuses, want.Statuses) && slices.Equal(got.Affirmations, want.Affirmations)
		if !sameStatements || got.Subject != want.Subject || got.AffirmedByOther != (token == k.SigningIssuerToken) {
			t.Errorf("the lookup of ranges = %+v, want it to agree with %+v", got, want)
		}
	}

	apitest.WantProblem(t, f.Send(asks("")).Result(), http.StatusUnauthorized, "unauthorized")
	for _, in := range []apitest.Request{asks(k.OperatedIssuerToken), says(api.Event{File: file, Status: "revoked"})} {
		apitest.WantProblem(t, k.holding(k.two).Send(in).Result(), http.StatusServiceUnavailable, "subject-key-missing")
	}

	for _, e := range []api.Event{
		{File: file, Kind: "credential", Status: "revoked"},
		{File: file, Kind: "affirmation", Status: "revoked", Expires: statuslog.NoExpiry},
		{File: file, Kind: "affirmation", Status: "valid"},
		{File: trust.Digest{8}, Status: "revoked"},
		{File: file, Identifier: apitest.LicenceID, Status: "revoked"},
		{Kind: "file", Handle: "00112233445566778899aabbccddeeff", Status: "revoked"},
	} {
		apitest.WantProblem(t, f.Send(says(e)).Result(), http.StatusBadRequest, "malformed")
	}
}
