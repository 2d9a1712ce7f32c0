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
	w := apitest.Open(t)
	f := w.NewServer(t)
	var profile api.AuthorityProfile
	apitest.ReadJSON(t, f.Send(apitest.Request{Path: "/v1/authority", Token: w.OperatedIssuerToken}), &profile)
	next := profile.LastBatch + 1
	request := func(number uint64, header http.Header) apitest.Request {
		body := fmt.Sprintf(`{"authority":%q,"number":%d,"events":[{"handle":"%032d","status":"suspended"}]}`,
			w.OperatedIssuer.Code, number, 84)
		return apitest.Request{
			Method:      http.MethodPost,
			Path:        "/v1/status-batches",
			ContentType: "application/json",
			Token:       w.OperatedIssuerToken,
			Body:        body,
			Header:      header,
		}
	}

	apitest.WantProblem(t, f.Send(request(next, http.Header{api.IdempotencyKeyHeader: {"key"}})).Result(),
		http.StatusBadRequest, "malformed")
	apitest.WantProblem(t, f.Send(request(next+1, nil)).Result(), http.StatusConflict, "wrong-number")
	var receipt api.Receipt
	apitest.ReadJSON(t, f.Send(request(next, nil)), &receipt)
	if receipt.Number != next {
		t.Errorf("the batch has the number %d, want %d", receipt.Number, next)
	}

	p := apitest.WantProblem(t, f.Send(request(next, nil)).Result(), http.StatusConflict, "wrong-number")
	if p.Expected != next+1 {
		t.Errorf("a repetition is told to use %d, want %d", p.Expected, next+1)
	}
}
