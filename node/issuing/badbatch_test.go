package issuing_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// farAheadNumber is a batch number that is always refused. The refusal names the expected number.
const farAheadNumber = 1 << 40

// TestBadBatches checks that one error rejects the whole batch, with a code and the error's location.
func TestBadBatches(t *testing.T) {
	w := apitest.SharedWorld(t)
	server := w.NewServer(t)
	_, firstHandle := apitest.Issue(t, w.SigningIssuer)
	_, secondHandle := apitest.Issue(t, w.SigningIssuer)

	// The refusal of a batch with a wrong number reveals the authority's next number.
	number := apitest.AssertProblem(t, server.Send(apitest.Request{
		Method:      http.MethodPost,
		Path:        apitest.BatchesPath,
		ContentType: api.BatchMediaType,
		Token:       w.SigningIssuerToken,
		Body:        string(w.SigningIssuer.SignBatch(farAheadNumber, apitest.RevocationEvents(firstHandle)...)),
	}).Result(), http.StatusConflict, "wrong-number").Expected
	now := trust.TimeOf(time.Now())
	signedRequest := func(change func(*statuslog.Batch)) apitest.Request {
		b := statuslog.Batch{
			Province:  sample.Code,
			Authority: w.SigningIssuer.Code,
			Number:    number,
			Time:      now,
			Events:    apitest.RevocationEvents(firstHandle, secondHandle),
		}
		change(&b)
		return apitest.Request{
			Method:      http.MethodPost,
			Path:        apitest.BatchesPath,
			ContentType: api.BatchMediaType,
			Token:       w.SigningIssuerToken,
			Body:        string(apitest.Must[[]byte](t)(b.Sign(w.SigningIssuer.StatusKey))),
		}
	}

	eventsRequest := func(change func(e []api.Event)) apitest.Request {
		all := []api.Event{
			{Handle: fmt.Sprintf("%x", firstHandle), Status: "revoked"},
			{Handle: fmt.Sprintf("%x", secondHandle), Status: "revoked"},
		}
		change(all)
		body := apitest.Must[[]byte](t)(strictjson.Marshal(api.Events{Authority: w.OperatedIssuer.Code, Events: all}))
		return apitest.Request{
			Method:      http.MethodPost,
			Path:        apitest.BatchesPath,
			ContentType: route.JSONMediaType,
			Token:       w.OperatedIssuerToken,
			Body:        string(body),
		}
	}

	handle := fmt.Sprintf("%x", firstHandle)
	nullDate := eventsRequest(func(e []api.Event) { e[1].Effective = new(trust.Time(1)) }) // Marshal would omit zero
	nullDate.Body = strings.Replace(nullDate.Body, "00:00:01Z", "00:00:00Z", 1)
	for _, c := range []struct {
		name   string
		in     apitest.Request
		status int
		code   string
		detail string
	}{
		{
			"the second event has no status",
			eventsRequest(func(e []api.Event) { e[1].Status = "" }),
			400,
			"malformed",
			"events[1]",
		},
		{
			"the second event has a bad handle",
			eventsRequest(func(e []api.Event) { e[1].Handle = "ab" }),
			400,
			"malformed",
			"events[1]",
		},
		{
			"the second event is of the future",
			eventsRequest(func(e []api.Event) { e[1].Effective = new(now.Add(time.Hour)) }),
			422,
			"from-future",
			"event 1",
		},
		{"the second event has a null date", nullDate, 400, "malformed", "time is before 1970-01-02"},
		{
			"the second event says the same of the same",
			eventsRequest(func(e []api.Event) { e[1].Handle = handle }),
			422,
			"contradiction",
			"events 0 and 1",
		},
		{
			"the second event links to nowhere",
			eventsRequest(func(e []api.Event) {
				e[1].Successor = &api.Link{Province: "330000", Subject: trust.Subject{1}}
			}),
			400,
			"malformed",
			"event 1",
		},
		{
			"the second event corrects what is to come",
			eventsRequest(func(e []api.Event) { e[1].Corrects = &api.Position{Position: 1 << 40} }),
			400,
			"malformed",
			"",
		},
		{
			"a seal is named by a handle",
			eventsRequest(func(e []api.Event) { e[1].Kind = "seal" }),
			400,
			"malformed",
			"exactly one of seal and subject",
		},
		{
			"the second event ended before it began",
			eventsRequest(func(e []api.Event) { e[1].Expires = -2208988800 }),
			400,
			"malformed",
			"event 1: expires must be later than effective",
		},
		{
			"signed: the second event ends as it begins",
			signedRequest(func(b *statuslog.Batch) { b.Events[1].Expires = b.Events[1].Effective }),
			400,
			"malformed",
			"event 1: expires must be later than effective",
		},
		{
			"signed: the second event is of the year 1",
			signedRequest(func(b *statuslog.Batch) { b.Events[1].Effective = -62135596800 }),
			400,
			"malformed",
			"event 1: effective must not be before 1970-01-02",
		},
		{
			"signed: the second event is of the future",
			signedRequest(func(b *statuslog.Batch) { b.Events[1].Effective = now.Add(time.Hour) }),
			422,
			"from-future",
			"event 1",
		},
		{
			"signed: the second event corrects what is to come",
			signedRequest(func(b *statuslog.Batch) { b.Events[1].Corrects = &statuslog.EventRef{Position: 1 << 40} }),
			400,
			"malformed",
			"",
		},
		{
			"signed in the future",
			signedRequest(func(b *statuslog.Batch) { b.Time = now.Add(time.Hour) }),
			422,
			"from-future",
			"",
		},
		{
			"another province's",
			signedRequest(func(b *statuslog.Batch) { b.Province = "330000" }),
			403,
			"foreign-province",
			"330000",
		},
		{
			"another authority's",
			signedRequest(func(b *statuslog.Batch) { b.Authority = w.OperatedIssuer.Code }),
			403,
			"forbidden",
			"",
		},
		{"one number too far", signedRequest(func(b *statuslog.Batch) { b.Number++ }), 409, "wrong-number", ""},
		{
			"one number too low",
			signedRequest(func(b *statuslog.Batch) { b.Number = max(number, 2) - 1 }),
			409,
			"wrong-number",
			"",
		},
		{
			"as if the operator had signed",
			signedRequest(func(b *statuslog.Batch) { b.Operator = true }),
			403,
			"unknown-key",
			"only the cluster",
		},
	} {
		if c.name == "one number too low" && number == 1 {
			continue // there is none below 1
		}

		before := w.RegistryState()
		server.Log.Reset()
		p := apitest.AssertProblem(t, server.Send(c.in).Result(), c.status, c.code)
		if !strings.Contains(p.Detail, c.detail) {
			t.Errorf("%s: detail %q, want it to name %q", c.name, p.Detail, c.detail)
		}

		if after := w.RegistryState(); after != before {
			t.Errorf("%s: the registry holds %+v, want what it held: %+v", c.name, after, before)
		}

		if server.Log.Len() > 0 {
			t.Errorf("%s: bad input was logged: %s", c.name, server.Log)
		}
	}
}

// Redundant events are accepted: valid for a credential that is not suspended, and a revocation, a
// cancellation or valid for one that is already revoked. The credential stays revoked, and only an
// earlier revocation changes the date.
func TestRedundantEvents(t *testing.T) {
	w := apitest.SharedWorld(t)
	server := w.NewServer(t)
	for _, issuer := range []*trusttest.Authority{w.SigningIssuer, w.OperatedIssuer} {
		_, handle := apitest.Issue(t, issuer)
		now := trust.TimeOf(time.Now())
		pushStatus := func(status statuslog.Status, effective trust.Time) {
			t.Helper()
			e := trusttest.Event(handle, status)
			e.Effective = effective
			in := apitest.Request{Method: http.MethodPost, Path: apitest.BatchesPath}
			if issuer.Operated {
				in.ContentType = route.JSONMediaType
				in.Token = w.OperatedIssuerToken
				in.Body = string(apitest.Must[[]byte](t)(strictjson.Marshal(api.Events{
					Authority: issuer.Code,
					Events: []api.Event{
						{Subject: &e.Subject, Status: status.String(), Effective: &effective},
					},
				})))
			} else {
				probe := apitest.Request{
					Method:      http.MethodPost,
					Path:        apitest.BatchesPath,
					ContentType: api.BatchMediaType,
					Token:       w.SigningIssuerToken,
				}
				probe.Body = string(issuer.SignBatch(farAheadNumber, e))
				response := server.Send(probe).Result()
				number := apitest.AssertProblem(t, response, http.StatusConflict, "wrong-number").Expected
				in.ContentType = api.BatchMediaType
				in.Token = w.SigningIssuerToken
				in.Body = string(issuer.SignBatch(number, e))
			}

			var r api.Receipt
			apitest.ReadJSON(t, server.Send(in), &r)
			if r.Count != 1 {
				t.Errorf("receipt: Count = %v, want 1", r.Count)
			}

			if r.Index == 0 {
				t.Error("receipt: Index = 0, want more")
			}
		}

		assertStatus := func(what string, status statuslog.Status, since trust.Time) {
			t.Helper()
			var s api.CredentialStatus
			apitest.ReadJSON(t, server.Send(apitest.Request{
				Path: fmt.Sprintf("/v1/credentials/status?province=310000&handle=%x", handle),
			}), &s)
			if len(s.Statuses) != 1 {
				t.Fatalf("%s: Statuses = %+v, want one", what, s.Statuses)
			}

			if s.Statuses[0].Status != status {
				t.Errorf("%s: Status = %v, want %v", what, s.Statuses[0].Status, status)
			}

			if s.Statuses[0].Since != since {
				t.Errorf("%s: Since = %v, want %v", what, s.Statuses[0].Since, since)
			}
		}

		at := now.Add(-time.Hour)
		pushStatus(statuslog.StatusValid, at)
		assertStatus("a suspension that is not there was lifted", statuslog.StatusValid, at)
		pushStatus(statuslog.StatusRevoked, at.Add(time.Minute))
		pushStatus(statuslog.StatusRevoked, at.Add(2*time.Minute))
		assertStatus("revoked again", statuslog.StatusRevoked, at.Add(time.Minute))
		pushStatus(statuslog.StatusRevoked, at.Add(time.Minute))
		assertStatus("revoked again in the same words", statuslog.StatusRevoked, at.Add(time.Minute))
		pushStatus(statuslog.StatusCancelled, at.Add(3*time.Minute))
		assertStatus("cancelled after it was revoked", statuslog.StatusRevoked, at.Add(time.Minute))
		pushStatus(statuslog.StatusValid, at.Add(4*time.Minute))
		assertStatus("lifted what is final", statuslog.StatusRevoked, at.Add(time.Minute))
		pushStatus(statuslog.StatusRevoked, at.Add(30*time.Second))
		assertStatus("revoked from an earlier moment on", statuslog.StatusRevoked, at.Add(30*time.Second))
	}
}
