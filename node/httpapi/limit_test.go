package httpapi

import (
	"encoding/hex"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// history returns n events about one handle, the last of which says valid.
func history(handle trusttest.Handle, n int) (events []api.Event) {
	for i := range n {
		events = append(events, api.Event{Handle: hex.EncodeToString(handle[:]), Status: "valid", Effective: new(trust.TimeOf(time.Now()) - trust.Time(1000-i))})
	}
	return events
}

func TestAFullHistoryAcceptsOnlyAFinalStatus(t *testing.T) {
	w := open(t)
	f := w.front(t)
	text, handle := w.operated.Issue()
	_, other := w.operated.Issue()
	push := func(key string, events ...api.Event) (status int, p api.Problem) {
		got := f.send(request{
			method: http.MethodPost, path: "/v1/status-batches", kind: jsonType, token: w.operatedToken, header: http.Header{api.IdempotencyKey: {key}},
			body: string(trusttest.Must(strictjson.Marshal(api.Events{Authority: w.operated.Code, Events: events}))),
		})
		_ = strictjson.Unmarshal(got.Body.Bytes(), &p) // fails for a receipt
		return got.Code, p
	}
	all := history(handle, statuslog.MaxHistory+1)
	if status, p := push("too-many", append(history(other, 1), all...)...); status != http.StatusConflict || !slices.Equal(p.Events, []int{len(all)}) {
		t.Fatalf("one event too many = %d %+v, want 409 that names event %d", status, p, len(all))
	}
	for _, attempt := range []string{"first", "repeated"} {
		if status, p := push("full", all[1:]...); status != http.StatusOK {
			t.Fatalf("a full history, %s = %d %+v, want 200", attempt, status, p)
		}
	}
	if _, p := push("further", all[0]); p.Code != TooManyEvents {
		t.Errorf("a further event = %+v, want %s", p, TooManyEvents)
	}
	if status, p := push("final", api.Event{Handle: all[0].Handle, Status: "revoked"}); status != http.StatusOK {
		t.Fatalf("a revocation = %d %+v, want 200", status, p)
	}
	if v := judged(f, text); !v.Has(verdict.CredentialRevoked) {
		t.Errorf("the verdict = %s %v, want revoked", v.Result, v.Reasons)
	}
}

// Another province's cluster may log anything. Only that credential suffers.
func TestAnOverlongHistoryIsUnknown(t *testing.T) {
	w := open(t)
	f := w.front(t)
	text, handle := w.operated.Issue()
	innocent, _ := w.operated.Issue()
	events := trusttest.Must(convertEvents(&api.Events{Events: history(handle, statuslog.MaxHistory+1)}, nil))
	trusttest.Must(w.Registry.AppendEvents(t.Context(), w.operated.Code, events))
	if v, other := judged(f, text), judged(f, innocent); v.Result != verdict.Indeterminate || other.Result != verdict.Valid {
		t.Errorf("the verdicts = %s and %s, want indeterminate for the credential and valid for another", v.Result, other.Result)
	}
}

func judged(f *front, text string) (v verdict.Verdict) {
	got := f.send(request{method: http.MethodPost, path: "/v1/verify", kind: "text/plain", body: text})
	if err := strictjson.Unmarshal(got.Body.Bytes(), &v); err != nil {
		f.t.Fatal(err)
	}
	return v
}
