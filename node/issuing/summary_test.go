package issuing_test

import (
	"encoding/json"
	"net/http"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// Drafts and histories can be requested with the digests of a file's signed ranges instead of the
// file.
func TestRequestsWithoutTheFile(t *testing.T) {
	t.Parallel()
	w := newIsolatedWorld(t)
	w.publishSubjectKeys(w.key1)
	server := w.newServerWithKeys(w.key1)
	newPost := func(token, path string, body any) apitest.Request {
		return apitest.Request{
			Method:      http.MethodPost,
			Path:        path,
			ContentType: route.JSONMediaType,
			Token:       token,
			Body:        string(trusttest.Must(strictjson.Marshal(body))),
		}
	}

	affirmed := []trust.Digest{{1}}
	unknown := []trust.Digest{{2}}
	apitest.ReadJSON(t, server.Send(newPost(w.OperatedIssuerToken, apitest.BatchesPath, api.Events{
		Authority: w.OperatedIssuer.Code,
		Events:    []api.Event{{Kind: "affirmation", File: affirmed[0], Status: "valid", Expires: statuslog.NoExpiry}},
	})), new(api.Receipt))

	const (
		historyPath = "/v1/credentials/history"
		revokePath  = "/v1/status-drafts?status=revoked"
		affirmPath  = "/v1/status-drafts?status=valid&kind=affirmation&expires=never"
	)

	t.Run("another authority's file looks like an unknown one", func(t *testing.T) {
		readHistory := func(ranges []trust.Digest) string {
			request := newPost(w.SigningIssuerToken, historyPath, api.HistoryRequest{Ranges: ranges})
			return server.Send(request).Body.String()
		}

		if got, want := readHistory(affirmed), readHistory(unknown); got != want {
			t.Errorf("history = %s, want %s", got, want)
		}
	})

	for _, tt := range []struct {
		name    string
		path    string
		body    any
		byOther bool
		refusal string
	}{
		{name: "known digest", path: revokePath, body: api.FileSummary{Ranges: affirmed}},
		{name: "unknown earlier digest", path: revokePath, body: api.FileSummary{Ranges: []trust.Digest{{2}, {1}}}},
		{name: "examined file", path: revokePath, body: api.FileSummary{Ranges: unknown, Examined: true}},
		{
			name: "whole file",
			path: affirmPath,
			body: api.FileSummary{Ranges: unknown, Examined: true, Affirmable: true},
		},
		{
			name:    "unknown last digest",
			path:    revokePath,
			body:    api.FileSummary{Ranges: []trust.Digest{{1}, {2}}},
			refusal: "contradiction",
		},
		{
			name:    "changed after sealing",
			path:    affirmPath,
			body:    api.FileSummary{Ranges: unknown, Examined: true},
			refusal: "contradiction",
		},
		{
			name:    "claimed by another authority meanwhile",
			path:    affirmPath,
			body:    api.FileSummary{Ranges: affirmed, Examined: true, Affirmable: true, Unclaimed: true},
			byOther: true,
			refusal: "contradiction",
		},
		{
			name:    "digest of another authority",
			path:    revokePath,
			body:    api.FileSummary{Ranges: affirmed},
			byOther: true,
			refusal: "contradiction",
		},
		{
			name:    "outdated revision",
			path:    revokePath + "&revision=" + unknown[0].String(),
			body:    api.FileSummary{Ranges: affirmed},
			refusal: "conflict",
		},
		{name: "empty summary", path: revokePath, body: api.FileSummary{}, refusal: "malformed"},
		{
			name:    "no ranges",
			path:    historyPath,
			body:    api.HistoryRequest{Ranges: []trust.Digest{}},
			refusal: "malformed",
		},
		{
			name:    "summary with two names",
			path:    revokePath,
			body:    api.FileSummary{Ranges: affirmed, Subject: trust.Subject{1}},
			refusal: "malformed",
		},
		{
			name:    "history with two names",
			path:    historyPath,
			body:    api.HistoryRequest{Ranges: affirmed, Subject: &trust.Subject{1}},
			refusal: "malformed",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			token := w.OperatedIssuerToken
			if tt.byOther {
				token = w.SigningIssuerToken
			}

			var got struct {
				Code   string
				Events []any
			}
			body := server.Send(newPost(token, tt.path, tt.body)).Body.Bytes()
			if err := json.Unmarshal(body, &got); err != nil {
				t.Fatal(err)
			}

			if got.Code != tt.refusal || (tt.refusal == "" && len(got.Events) == 0) {
				t.Errorf("POST %s = %s, want the refusal %q, or else events", tt.path, body, tt.refusal)
			}
		})
	}
}
