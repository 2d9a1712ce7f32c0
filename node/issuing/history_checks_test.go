package issuing_test

import (
	"encoding/hex"
	"encoding/json"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/issuing"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// history returns n events about one handle, the last of which says valid.
func history(handle trusttest.Handle, n int) (events []api.Event) {
	for i := range n {
		events = append(events, api.Event{
			Handle:    hex.EncodeToString(handle[:]),
			Status:    "valid",
			Effective: new(trust.TimeOf(time.Now()) - trust.Time(1000-i)),
		})
	}

	return events
}

func TestAFullHistoryAcceptsOnlyAFinalStatus(t *testing.T) {
	w := apitest.Open(t)
	f := w.NewServer(t)
	text, handle := w.OperatedIssuer.Issue()
	_, other := w.OperatedIssuer.Issue()
	push := func(key string, events ...api.Event) (status int, p api.Problem) {
		got := f.Send(apitest.Request{
			Method:      http.MethodPost,
			Path:        "/v1/status-batches",
			ContentType: route.JSONMediaType,
			Token:       w.OperatedIssuerToken,
			Header:      http.Header{api.IdempotencyKeyHeader: {key}},
			Body: string(
				trusttest.Must(strictjson.Marshal(api.Events{Authority: w.OperatedIssuer.Code, Events: events})),
			),
		})
		_ = strictjson.Unmarshal(got.Body.Bytes(), &p) // fails for a receipt
		return got.Code, p
	}

	all := history(handle, statuslog.MaxHistory+1)
	status, p := push("too-many", append(history(other, 1), all...)...)
	if status != http.StatusConflict || !slices.Equal(p.Events, []int{len(all)}) {
		t.Fatalf("one event too many = %d %+v, want 409 that names event %d", status, p, len(all))
	}

	for _, attempt := range []string{"first", "repeated"} {
		if status, p := push("full", all[1:]...); status != http.StatusOK {
			t.Fatalf("a full history, %s = %d %+v, want 200", attempt, status, p)
		}
	}

	if _, p := push("further", all[0]); p.Code != issuing.CodeTooManyEvents {
		t.Errorf("an additional event = %+v, want %s", p, issuing.CodeTooManyEvents)
	}

	if status, p := push("final", api.Event{Handle: all[0].Handle, Status: "revoked"}); status != http.StatusOK {
		t.Fatalf("a revocation = %d %+v, want 200", status, p)
	}

	if v := apitest.Judge(f, text); !v.HasFinding(verdict.CredentialRevoked) {
		t.Errorf("the verdict = %s %v, want revoked", v.Result, v.Reasons)
	}
}

func TestACorrectionOfAnExpiryStatesAnExpiry(t *testing.T) {
	w := apitest.Open(t)
	f := w.NewServer(t)
	_, handle := w.OperatedIssuer.Issue()
	push := func(key string, e api.Event, want int, answer any) {
		t.Helper()
		got := f.Send(apitest.Request{
			Method:      http.MethodPost,
			Path:        "/v1/status-batches",
			ContentType: route.JSONMediaType,
			Token:       w.OperatedIssuerToken,
			Header:      http.Header{api.IdempotencyKeyHeader: {key}},
			Body: string(trusttest.Must(strictjson.Marshal(api.Events{
				Authority: w.OperatedIssuer.Code,
				Events:    []api.Event{e},
			}))),
		})
		if err := json.Unmarshal(got.Body.Bytes(), answer); err != nil || got.Code != want {
			t.Fatalf("%s = %d %s, want %d", key, got.Code, got.Body, want)
		}
	}

	e := history(handle, 1)[0]
	logged := new(api.Position)
	end := trust.TimeOf(time.Now()) + trusttest.Day
	e.Expires = end + trusttest.Day
	push("renewal", e, http.StatusOK, logged)
	e.Corrects = &api.Position{Position: logged.Position}
	e.Expires = 0
	push("without-end", e, http.StatusBadRequest, new(api.Problem))
	e.Expires = end
	push("with-end", e, http.StatusOK, logged)
}

// Another province's cluster may log anything. Only that credential suffers.
func TestAnOverlongHistoryIsUnknown(t *testing.T) {
	w := apitest.Open(t)
	f := w.NewServer(t)
	text, handle := w.OperatedIssuer.Issue()
	innocent, _ := w.OperatedIssuer.Issue()
	events := trusttest.Must(issuing.ConvertEvents(&api.Events{Events: history(handle, statuslog.MaxHistory+1)}, nil))
	trusttest.Must(w.Registry.AppendEvents(t.Context(), w.OperatedIssuer.Code, events))
	v := apitest.Judge(f, text)
	other := apitest.Judge(f, innocent)
	if v.Result != verdict.Indeterminate || other.Result != verdict.Valid {
		t.Errorf("the verdicts = %s and %s, want indeterminate for the credential and valid for another",
			v.Result, other.Result)
	}
}
