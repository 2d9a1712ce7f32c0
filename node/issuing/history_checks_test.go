package issuing_test

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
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

// newValidEvents returns n events that give one handle the status valid at different times.
func newValidEvents(handle trusttest.Handle, n int) (events []api.Event) {
	for i := range n {
		events = append(events, api.Event{
			Handle:    hex.EncodeToString(handle[:]),
			Status:    "valid",
			Effective: new(trust.TimeOf(time.Now()) - trust.Time(1000-i)),
		})
	}

	return events
}

// newEventPusher returns a function that posts events of the operated issuer.
func newEventPusher(w *apitest.World, server *apitest.TestServer) func(string, ...api.Event) (int, api.Problem) {
	return func(key string, events ...api.Event) (status int, p api.Problem) {
		got := server.Send(apitest.Request{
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
}

func TestRepeatedListingsLeaveRoomForASuspension(t *testing.T) {
	t.Parallel()
	w := newIsolatedWorld(t).World
	push := newEventPusher(w, w.NewServer(t))
	_, handle := w.OperatedIssuer.Issue()
	event := newValidEvents(handle, 1)[0]
	event.Effective = new(statuslog.MinEffectiveTime)
	var last api.Problem
	for night := range statuslog.MaxHistory {
		_, last = push(fmt.Sprint("night-", night), event)
	}

	if last.Code != issuing.CodeTooManyEvents {
		t.Errorf("the last listing = %+v, want %s", last, issuing.CodeTooManyEvents)
	}

	if status, p := push("suspend", api.Event{Handle: event.Handle, Status: "suspended"}); status != http.StatusOK {
		t.Errorf("a suspension = %d %+v, want 200", status, p)
	}
}

// A credential may have MaxHistory events. One more is refused, unless it is a final status such as
// a revocation.
func TestAFullHistoryAcceptsOnlyAFinalStatus(t *testing.T) {
	t.Parallel()
	w := newIsolatedWorld(t).World
	server := w.NewServer(t)
	text, handle := w.OperatedIssuer.Issue()
	_, other := w.OperatedIssuer.Issue()
	push := newEventPusher(w, server)
	all := newValidEvents(handle, statuslog.MaxHistory+1)
	status, p := push("too-many", append(newValidEvents(other, 1), all...)...)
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

	if v := apitest.Judge(server, text); !v.HasFinding(verdict.CredentialRevoked) {
		t.Errorf("the verdict = %s %v, want revoked", v.Result, v.Reasons)
	}
}

// A valid event with an expiry date is logged. A correction of it is refused without an expiry
// date, and accepted with one.
func TestACorrectionOfAnExpiryStatesAnExpiry(t *testing.T) {
	t.Parallel()
	w := newIsolatedWorld(t).World
	server := w.NewServer(t)
	_, handle := w.OperatedIssuer.Issue()
	push := func(key string, e api.Event, want int, answer any) {
		t.Helper()
		got := server.Send(apitest.Request{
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
		if got.Code != want {
			t.Fatalf("%s = %d %s, want %d", key, got.Code, got.Body, want)
		}

		if err := json.Unmarshal(got.Body.Bytes(), answer); err != nil {
			t.Fatalf("%s: decoding %s: %v", key, got.Body, err)
		}
	}

	e := newValidEvents(handle, 1)[0]
	logged := new(api.Position)
	expiresAt := trust.TimeOf(time.Now()) + trusttest.Day
	e.Expires = expiresAt + trusttest.Day
	push("renewal", e, http.StatusOK, logged)
	e.Corrects = &api.Position{Position: logged.Position}
	e.Expires = 0
	push("without-end", e, http.StatusBadRequest, new(api.Problem))
	e.Expires = expiresAt
	push("with-end", e, http.StatusOK, logged)
}

// Another province's cluster can log more events for a credential than the limit allows. Only that
// credential's verdict becomes indeterminate.
func TestAnOverlongHistoryIsUnknown(t *testing.T) {
	w := apitest.SharedWorld(t)
	server := w.NewServer(t)
	text, handle := w.OperatedIssuer.Issue()
	otherText, _ := w.OperatedIssuer.Issue()
	history := newValidEvents(handle, statuslog.MaxHistory+1)
	events := trusttest.Must(issuing.ConvertEvents(&api.Events{Events: history}, nil))
	trusttest.Must(w.Registry.AppendEvents(t.Context(), w.OperatedIssuer.Code, events))
	v := apitest.Judge(server, text)
	other := apitest.Judge(server, otherText)
	if v.Result != verdict.Indeterminate {
		t.Errorf("verdict with an overlong history = %v, want %v", v.Result, verdict.Indeterminate)
	}

	if other.Result != verdict.Valid {
		t.Errorf("verdict on another credential = %v, want %v", other.Result, verdict.Valid)
	}
}
