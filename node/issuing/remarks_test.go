package issuing_test

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const personalRemark = "张三（990000199001010017）醉酒驾驶"

// A remarkWorld is a province that takes proposals.
type remarkWorld struct {
	*isolatedWorld
	server *apitest.TestServer
}

func newRemarkWorld(t *testing.T) remarkWorld {
	w := newIsolatedWorld(t)
	return remarkWorld{w, w.NewServerWith(t, func(c *apitest.Config) { c.IssuingConfig.Proposals = w.Registry })}
}

func (w remarkWorld) postEvents(path, key string, events ...api.Event) *httptest.ResponseRecorder {
	return w.post(path, key, api.Events{Authority: w.OperatedIssuer.Code, Events: events})
}

func (w remarkWorld) post(path, key string, body any) *httptest.ResponseRecorder {
	return w.server.Send(apitest.Request{
		Method:      http.MethodPost,
		Path:        path,
		ContentType: route.JSONMediaType,
		Token:       w.OperatedIssuerToken,
		Header:      http.Header{api.IdempotencyKeyHeader: {key}},
		Body:        string(trusttest.Must(strictjson.Marshal(body))),
	})
}

func revocationWithRemarks(subject byte, reason, code string) statuslog.Event {
	return statuslog.Event{
		Kind:             statuslog.KindCredential,
		Subject:          trust.Subject{subject},
		Status:           statuslog.StatusRevoked,
		Reason:           reason,
		SourceStatusCode: code,
	}
}

func assertRemarkRefused(t *testing.T, resp *httptest.ResponseRecorder) {
	t.Helper()
	p := apitest.AssertProblem(t, resp.Result(), http.StatusBadRequest, "malformed")
	if !strings.Contains(p.Detail, "停业") || strings.Contains(p.Detail, "张三") {
		t.Errorf("detail = %q, want advice without the remark", p.Detail)
	}
}

func TestJSONEventsLosePersonalRemarks(t *testing.T) {
	t.Parallel()
	w := newRemarkWorld(t)
	events := []api.Event{
		api.EventFromLog(new(revocationWithRemarks(1, "违法", "sync:missing"))),
		api.EventFromLog(new(revocationWithRemarks(2, personalRemark, "sync:张三吊销"))),
		api.EventFromLog(new(revocationWithRemarks(3, "停业", "sync@drugs:13800138000"))),
	}
	for _, attempt := range []string{"first", "repeated"} {
		var receipt api.Receipt
		apitest.ReadJSON(t, w.postEvents(apitest.BatchesPath, "key", events...), &receipt)
		if want := []int{1, 2}; !slices.Equal(receipt.RemarksDropped, want) {
			t.Errorf("%s request: RemarksDropped = %v, want %v", attempt, receipt.RemarksDropped, want)
		}

		if len(receipt.Warnings) != 1 {
			t.Errorf("%s request: Warnings = %q, want one", attempt, receipt.Warnings)
		}
	}

	var got []string
	for _, e := range events {
		var history api.History
		apitest.ReadJSON(t, w.post("/v1/credentials/history", "key", api.HistoryRequest{Subject: e.Subject}), &history)
		for _, entry := range history.Events {
			got = append(got, entry.Event.Reason+"|"+entry.Event.SourceStatusCode)
		}
	}

	if want := []string{"违法|sync:missing", "|sync", "停业|sync@drugs"}; !slices.Equal(got, want) {
		t.Errorf("remarks in the log = %q, want %q", got, want)
	}
}

// An earlier release has appended the request with its remark.
func TestRepeatedRequestWithPublishedRemark(t *testing.T) {
	t.Parallel()
	w := newRemarkWorld(t)
	event := revocationWithRemarks(1, personalRemark, "")
	events := []statuslog.Event{event}
	first := trusttest.Must(w.Registry.AppendEventsOnce(t.Context(), w.OperatedIssuer.Code, "key", events))

	var receipt api.Receipt
	apitest.ReadJSON(t, w.postEvents(apitest.BatchesPath, "key", api.EventFromLog(&event)), &receipt)
	if receipt.Position != first.Position || receipt.RemarksDropped != nil {
		t.Errorf("receipt = %+v, want position %d and no dropped remarks", receipt, first.Position)
	}

	otherEvent := api.EventFromLog(new(revocationWithRemarks(2, personalRemark, "")))
	resp := w.postEvents(apitest.BatchesPath, "key", otherEvent)
	apitest.AssertProblem(t, resp.Result(), http.StatusConflict, "key-reused")
}

// A connector of 1.3.0 repeats its table's status word in each event.
func TestSignedBatchWithAStatusWord(t *testing.T) {
	t.Parallel()
	for code, want := range map[string]int{
		"sync:吊销":            http.StatusOK,
		"sync@drugs:revoked": http.StatusOK,
		"sync:正常":            http.StatusOK,
		"sync:张三吊销":          http.StatusBadRequest,
	} {
		w := newRemarkWorld(t)
		event := revocationWithRemarks(1, "", code)
		event.Effective = trust.TimeOf(time.Now()) - 60
		resp := w.server.Send(apitest.Request{
			Method:      http.MethodPost,
			Path:        apitest.BatchesPath,
			ContentType: api.BatchMediaType,
			Token:       w.SigningIssuerToken,
			Body:        string(w.SigningIssuer.NextBatch(event)),
		})
		if resp.Code != want {
			t.Errorf("a batch with the code %q gets %d, want %d", code, resp.Code, want)
		}
	}
}

func TestSignedBatchWithPersonalRemark(t *testing.T) {
	t.Parallel()
	w := newRemarkWorld(t)
	event := revocationWithRemarks(1, personalRemark, "")
	event.Effective = trust.TimeOf(time.Now()) - 60
	signedBatch := w.SigningIssuer.NextBatch(event)
	request := apitest.Request{
		Method:      http.MethodPost,
		Path:        apitest.BatchesPath,
		ContentType: api.BatchMediaType,
		Token:       w.SigningIssuerToken,
		Body:        string(signedBatch),
	}
	assertRemarkRefused(t, w.server.Send(request))

	// The cluster itself still accepts the batch, as it does through a node of an earlier release.
	first := trusttest.Must(w.Registry.AppendParsedBatch(t.Context(), trusttest.Must(statuslog.ReadBatch(signedBatch))))
	var receipt api.Receipt
	apitest.ReadJSON(t, w.server.Send(request), &receipt)
	if receipt.Position != first.Position {
		t.Errorf("position of the resent batch = %d, want %d", receipt.Position, first.Position)
	}
}

func TestPreviewsAndProposalsWithFreeText(t *testing.T) {
	t.Parallel()
	w := newRemarkWorld(t)
	event := revocationWithRemarks(1, personalRemark, "")

	var previews []api.EventPreview
	apitest.ReadJSON(t, w.postEvents("/v1/status-previews", "key", api.EventFromLog(&event)), &previews)
	if !strings.Contains(previews[0].Fault, "停业") {
		t.Errorf("Fault = %q, want advice on the reason", previews[0].Fault)
	}

	var opened api.Proposal
	apitest.ReadJSON(t, w.postEvents("/v1/status-proposals", "key", api.EventFromLog(&event)), &opened)
	if len(opened.Events) != 1 || opened.Events[0].Reason != "" {
		t.Errorf("proposed events = %+v, want one without a reason", opened.Events)
	}

	// An earlier release has opened the proposal.
	event.Subject = trust.Subject{2}
	proposal := &state.OpenProposal{
		Authority:      w.OperatedIssuer.Code,
		Officer:        state.Officer{Name: "li"},
		IdempotencyKey: "earlier",
		Events:         []statuslog.Event{event},
	}
	trusttest.Must(0, w.Registry.OpenProposal(t.Context(), proposal))
	path := "/v1/status-proposals/" + proposal.ID().String()
	assertRemarkRefused(t, w.postEvents(path+"/approve", "key"))
	apitest.ReadJSON(t, w.postEvents(path+"/reject", "key"), new(api.Proposal))
}
