package issuing_test

import (
	"encoding/hex"
	"net/http"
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
)

// A preview says of each event whether it would be refused, and whether it is already in the log.
func TestPreviewJudgesEachEventAlone(t *testing.T) {
	w := apitest.SharedWorld(t)
	_, handle := w.OperatedIssuer.Issue()
	_, full := w.OperatedIssuer.Issue()
	effectiveAt := trust.TimeOf(time.Now()) - 100
	logged := trusttest.Event(handle, statuslog.StatusSuspended)
	logged.Effective = effectiveAt
	history := newValidEvents(full, statuslog.MaxHistory)
	events := trusttest.Must(issuing.ConvertEvents(&api.Events{Events: history}, nil))
	trusttest.Must(w.Registry.AppendEvents(t.Context(), w.OperatedIssuer.Code, append(events, logged)))

	newEvent := func(h trusttest.Handle, status string, effective trust.Time) api.Event {
		return api.Event{Handle: hex.EncodeToString(h[:]), Status: status, Effective: &effective}
	}
	tests := []struct {
		name           string
		event          api.Event
		faulty, logged bool
	}{
		{name: "the same", event: newEvent(handle, "suspended", effectiveAt), logged: true},
		{name: "another time", event: newEvent(handle, "suspended", effectiveAt+1)},
		{name: "another status", event: newEvent(handle, "revoked", effectiveAt)},
		{name: "no such status", event: newEvent(handle, "lost", effectiveAt), faulty: true},
		{name: "a full history", event: newEvent(full, "suspended", effectiveAt), faulty: true},
		{name: "a final status in a full history", event: newEvent(full, "revoked", effectiveAt)},
	}
	in := api.Events{Authority: w.OperatedIssuer.Code}
	for _, test := range tests {
		in.Events = append(in.Events, test.event)
	}

	var got []api.EventPreview
	apitest.ReadJSON(t, w.NewServer(t).Send(apitest.Request{
		Method:      http.MethodPost,
		Path:        "/v1/status-previews",
		ContentType: route.JSONMediaType,
		Token:       w.OperatedIssuerToken,
		Body:        string(trusttest.Must(strictjson.Marshal(in))),
	}), &got)
	for i, test := range tests {
		if (got[i].Fault != "") != test.faulty {
			t.Errorf("%s: Fault = %q, want a fault: %v", test.name, got[i].Fault, test.faulty)
		}

		if got[i].Logged != test.logged {
			t.Errorf("%s: Logged = %v, want %v", test.name, got[i].Logged, test.logged)
		}
	}
}

func TestOnlyTheIssuerGetsADraft(t *testing.T) {
	w := apitest.SharedWorld(t)
	server := w.NewServer(t)
	text, handle := w.OperatedIssuer.Issue()
	draftRequest := func(token string) apitest.Request {
		return apitest.Request{
			Method:      http.MethodPost,
			Path:        "/v1/status-drafts?status=revoked",
			ContentType: apitest.TextType,
			Token:       token,
			Body:        text,
		}
	}

	var got api.StatusDraft
	apitest.ReadJSON(t, server.Send(draftRequest(w.OperatedIssuerToken)), &got)
	subject := statuslog.HandleSubject(handle[:])
	if len(got.Events) != 1 {
		t.Fatalf("the draft: len(Events) = %d, want 1", len(got.Events))
	}

	if got.Events[0].Status != "revoked" {
		t.Errorf("the draft: Events[0].Status = %q, want revoked", got.Events[0].Status)
	}

	if *got.Events[0].Subject != subject {
		t.Errorf("the draft: Events[0].Subject = %v, want %v", *got.Events[0].Subject, subject)
	}

	apitest.AssertProblem(t, server.Send(draftRequest(w.SigningIssuerToken)).Result(),
		http.StatusUnprocessableEntity, "contradiction")
}
