package issuing_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/testbed/apitest"
)

// A request that names its batch number is appended at most once, and only as that batch.
func TestNumberedRequest(t *testing.T) {
	const handle = 84

	w := apitest.SharedWorld(t)
	server := w.NewServer(t)
	var profile api.AuthorityProfile
	apitest.ReadJSON(t, server.Send(apitest.Request{Path: "/v1/authority", Token: w.OperatedIssuerToken}), &profile)
	next := profile.LastBatch + 1
	numberedRequest := func(number uint64, header http.Header) apitest.Request {
		body := fmt.Sprintf(`{"authority":%q,"number":%d,"events":[{"handle":"%032d","status":"suspended"}]}`,
			w.OperatedIssuer.Code, number, handle)
		return apitest.Request{
			Method:      http.MethodPost,
			Path:        "/v1/status-batches",
			ContentType: "application/json",
			Token:       w.OperatedIssuerToken,
			Body:        body,
			Header:      header,
		}
	}

	requestWithKey := numberedRequest(next, http.Header{api.IdempotencyKeyHeader: {"key"}})
	apitest.AssertProblem(t, server.Send(requestWithKey).Result(),
		http.StatusBadRequest, "malformed")
	apitest.AssertProblem(t, server.Send(numberedRequest(next+1, nil)).Result(), http.StatusConflict, "wrong-number")
	var receipt api.Receipt
	apitest.ReadJSON(t, server.Send(numberedRequest(next, nil)), &receipt)
	if receipt.Number != next {
		t.Errorf("the batch has the number %d, want %d", receipt.Number, next)
	}

	p := apitest.AssertProblem(t, server.Send(numberedRequest(next, nil)).Result(), http.StatusConflict, "wrong-number")
	if p.Expected != next+1 {
		t.Errorf("a repetition is told to use %d, want %d", p.Expected, next+1)
	}
}
