package httpapi

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/access"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/localnet/sample"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// TestBadBatches checks that one error rejects the whole batch, with a code and the error's location.
func TestBadBatches(t *testing.T) {
	w := open(t)
	f := w.front(t)
	_, one := issue(t, w.own)
	_, two := issue(t, w.own)
	number := wantProblem(t, f.send(request{
		method: http.MethodPost, path: batches, kind: api.BatchType, token: w.ownToken,
		body: string(w.own.Batch(1<<40, revoked(one)...)),
	}).Result(), http.StatusConflict, "wrong-number").Expected
	now := trust.TimeOf(time.Now())
	signed := func(change func(*statuslog.Batch)) request {
		b := statuslog.Batch{Province: sample.Code, Authority: w.own.Code, Number: number, Time: now, Events: revoked(one, two)}
		change(&b)
		return request{method: http.MethodPost, path: batches, kind: api.BatchType, token: w.ownToken, body: string(must[[]byte](t)(b.Sign(w.own.StatusKey)))}
	}
	events := func(change func(e []api.Event)) request {
		all := []api.Event{{Handle: fmt.Sprintf("%x", one), Status: "revoked"}, {Handle: fmt.Sprintf("%x", two), Status: "revoked"}}
		change(all)
		body := must[[]byte](t)(strictjson.Marshal(api.Events{Authority: w.operated.Code, Events: all}))
		return request{method: http.MethodPost, path: batches, kind: asJSON, token: w.operatedToken, body: string(body)}
	}
	handle := fmt.Sprintf("%x", one)
	nullDate := events(func(e []api.Event) { e[1].Effective = new(trust.Time(1)) }) // Marshal would omit zero
	nullDate.body = strings.Replace(nullDate.body, "00:00:01Z", "00:00:00Z", 1)
	for _, c := range []struct {
		name   string
		in     request
		status int
		code   string
		detail string
	}{
		{"the second event has no status", events(func(e []api.Event) { e[1].Status = "" }), 400, "malformed", "events[1]"},
		{"the second event has a bad handle", events(func(e []api.Event) { e[1].Handle = "ab" }), 400, "malformed", "events[1]"},
		{"the second event is of the future", events(func(e []api.Event) { e[1].Effective = new(now.Add(time.Hour)) }), 422, "from-future", "event 1"},
		{"the second event has a null date", nullDate, 400, "malformed", "effective is before"},
		{"the second event says the same of the same", events(func(e []api.Event) { e[1].Handle = handle }), 422, "contradiction", "events 0 and 1"},
		{"the second event links to nowhere", events(func(e []api.Event) { e[1].Predecessor = &api.Link{Province: "330000", Subject: trust.Subject{1}} }), 400, "malformed", "event 1"},
		{"the second event corrects what is to come", events(func(e []api.Event) { e[1].Corrects = &api.Position{Position: 1 << 40} }), 400, "malformed", ""},
		{"the second event is about a seal", events(func(e []api.Event) { e[1].Kind = "seal" }), 400, "malformed", "kind seal is not accepted"},
		{"signed: the second event is about a seal", signed(func(b *statuslog.Batch) { b.Events[1].Kind = statuslog.KindSeal }), 400, "malformed", "event 1: kind seal is not accepted"},
		{"the second event ended before it began", events(func(e []api.Event) { e[1].Expires = -2208988800 }), 400, "malformed", "event 1: expires is not after effective"},
		{"signed: the second event ends as it begins", signed(func(b *statuslog.Batch) { b.Events[1].Expires = b.Events[1].Effective }), 400, "malformed", "event 1: expires is not after effective"},
		{"signed: the second event is of the year 1", signed(func(b *statuslog.Batch) { b.Events[1].Effective = -62135596800 }), 400, "malformed", "event 1: effective is before 1970-01-02"},
		{"signed: the second event is of the future", signed(func(b *statuslog.Batch) { b.Events[1].Effective = now.Add(time.Hour) }), 422, "from-future", "event 1"},
		{"signed: the second event corrects what is to come", signed(func(b *statuslog.Batch) { b.Events[1].Corrects = &statuslog.EventRef{Position: 1 << 40} }), 400, "malformed", ""},
		{"signed in the future", signed(func(b *statuslog.Batch) { b.Time = now.Add(time.Hour) }), 422, "from-future", ""},
		{"another province's", signed(func(b *statuslog.Batch) { b.Province = "330000" }), 403, "foreign-province", "330000"},
		{"another authority's", signed(func(b *statuslog.Batch) { b.Authority = w.operated.Code }), 403, "forbidden", ""},
		{"one number too far", signed(func(b *statuslog.Batch) { b.Number++ }), 409, "wrong-number", ""},
		{"one number too low", signed(func(b *statuslog.Batch) { b.Number = max(number, 2) - 1 }), 409, "wrong-number", ""},
		{"as if the operator had signed", signed(func(b *statuslog.Batch) { b.Operator = true }), 403, "unknown-key", "only the cluster"},
	} {
		if c.name == "one number too low" && number == 1 {
			continue // there is none below 1
		}
		before := w.held()
		f.log.Reset()
		p := wantProblem(t, f.send(c.in).Result(), c.status, c.code)
		if !strings.Contains(p.Detail, c.detail) {
			t.Errorf("%s: detail %q, want it to name %q", c.name, p.Detail, c.detail)
		}
		if after := w.held(); after != before {
			t.Errorf("%s: the registry holds %+v, want what it held: %+v", c.name, after, before)
		}
		if f.log.Len() > 0 {
			t.Errorf("%s: bad input was logged: %s", c.name, f.log)
		}
	}
}

// TestRedundantEvents checks that redundant events are accepted and have no effect: a second revocation (also an earlier one, or
// another final status), lifting a suspension that does not exist, and lifting a final status. See docs/reference/http-api.md.
func TestRedundantEvents(t *testing.T) {
	w := open(t)
	f := w.front(t)
	for _, is := range []*trusttest.Authority{w.own, w.operated} {
		_, handle := issue(t, is)
		now := trust.TimeOf(time.Now())
		say := func(status statuslog.Status, effective trust.Time) {
			t.Helper()
			e := trusttest.Event(handle, status)
			e.Effective = effective
			in := request{method: http.MethodPost, path: batches}
			if is.Operated {
				in.kind, in.token = asJSON, w.operatedToken
				in.body = string(must[[]byte](t)(strictjson.Marshal(api.Events{Authority: is.Code, Events: []api.Event{
					{Subject: &e.Subject, Status: status.String(), Effective: &effective},
				}})))
			} else {
				probe := request{method: http.MethodPost, path: batches, kind: api.BatchType, token: w.ownToken}
				probe.body = string(is.Batch(1<<40, e))
				number := wantProblem(t, f.send(probe).Result(), http.StatusConflict, "wrong-number").Expected
				in.kind, in.token = api.BatchType, w.ownToken
				in.body = string(is.Batch(number, e))
			}
			var r api.Receipt
			read(t, f.send(in), &r)
			if r.Count != 1 || r.Index == 0 {
				t.Errorf("receipt %+v, want one of one event", r)
			}
		}
		want := func(what string, status statuslog.Status, since trust.Time) {
			t.Helper()
			var s api.CredentialStatus
			read(t, f.send(request{path: fmt.Sprintf("/v1/credentials/status?province=310000&handle=%x", handle)}), &s)
			if len(s.Statuses) != 1 || s.Statuses[0].Status != status || s.Statuses[0].Since != since {
				t.Errorf("%s: status %+v, want %s since %s", what, s.Statuses, status, since)
			}
		}
		at := now.Add(-time.Hour)
		say(statuslog.StatusValid, at)
		want("a suspension that is not there was lifted", statuslog.StatusValid, at)
		say(statuslog.StatusRevoked, at.Add(time.Minute))
		say(statuslog.StatusRevoked, at.Add(2*time.Minute))
		want("revoked again", statuslog.StatusRevoked, at.Add(time.Minute))
		say(statuslog.StatusRevoked, at.Add(time.Minute))
		want("revoked again in the same words", statuslog.StatusRevoked, at.Add(time.Minute))
		say(statuslog.StatusCancelled, at.Add(3*time.Minute))
		want("cancelled after it was revoked", statuslog.StatusRevoked, at.Add(time.Minute))
		say(statuslog.StatusValid, at.Add(4*time.Minute))
		want("lifted what is final", statuslog.StatusRevoked, at.Add(time.Minute))
		say(statuslog.StatusRevoked, at.Add(30*time.Second))
		want("revoked from an earlier moment on", statuslog.StatusRevoked, at.Add(30*time.Second))
	}
}

// TestOverload checks that a write gets 503 with Retry-After and has no effect if the cluster is busy or its body quota is exhausted.
func TestOverload(t *testing.T) {
	w := open(t)
	path := filepath.Join(t.TempDir(), "access.yaml")
	operator := must[string](t)(access.AddOperatorToken(path, "operator"))
	authority := must[string](t)(access.AddToken(path, "own", w.own.Code))
	operated := must[string](t)(access.AddToken(path, "operated", w.operated.Code))
	f := w.frontWith(t, func(cfg *Config) {
		cfg.Tokens = must[*access.Tokens](t)(access.OpenTokens(path))
		busy := fmt.Errorf("%w: 4096 writes are waiting", consensus.ErrBusy)
		cfg.StatusLog, cfg.Lists, cfg.Members = writes{busy}, writes{busy}, &cluster{err: busy}
	})
	_, handle := issue(t, w.own)
	signed := string(w.own.Batch(1, revoked(handle)...))
	events := fmt.Sprintf(`{"authority":%q,"events":[{"handle":"%x","status":"revoked"}]}`, w.operated.Code, handle)
	national := string(w.NextNational())
	list := string(w.TrustList(currentList(w).List.Number+1, currentList(w).Digest, nil))
	for _, c := range []struct {
		in    request
		bound *bodyQuota
	}{
		{request{path: batches, kind: api.BatchType, token: authority, body: signed}, f.handlers.events.bodies},
		{request{path: batches, kind: asJSON, token: operated, body: events}, f.handlers.events.bodies},
		{request{path: "/v1/national-list", kind: asJSON, body: national}, f.handlers.lists.bodies},
		{request{path: "/v1/trust-lists", kind: asJSON, body: list}, f.handlers.lists.bodies},
		{request{path: "/v1/cluster/join-tokens", kind: asJSON, token: operator, body: `{"seconds":60}`}, nil},
		{request{path: "/v1/cluster/promote", kind: asJSON, token: operator, body: `{"id":"n2"}`}, nil},
		{request{path: "/v1/cluster/demote", kind: asJSON, token: operator, body: `{"id":"n2"}`}, nil},
		{request{path: "/v1/cluster/remove", kind: asJSON, token: operator, body: `{"id":"n2"}`}, nil},
		{request{path: "/v1/cluster/transfer-leader", kind: asJSON, token: operator, body: `{"id":"n2"}`}, nil},
		{request{path: "/v1/cluster/join", kind: asJSON, token: "a join token", body: `{"id":"n2","address":"a:1"}`}, nil},
	} {
		c.in.method = http.MethodPost
		wantProblem(t, f.send(c.in).Result(), http.StatusServiceUnavailable, "busy")
		if c.bound == nil {
			continue
		}
		if held := c.bound.used; held != 0 {
			t.Errorf("%s: %d bytes are held after the answer, want none", c.in.path, held)
		}
		f.handlers.events.statusLog, f.handlers.lists.lists = w.Registry, w.Registry // the real registry is not busy
		c.bound.used = c.bound.limit - len(c.in.body) + 1
		before := w.held()
		wantProblem(t, f.send(c.in).Result(), http.StatusServiceUnavailable, "busy")
		if after := w.held(); after != before {
			t.Errorf("%s: the registry holds %+v, want what it held: %+v", c.in.path, after, before)
		}
		c.bound.used = 0
		busy := fmt.Errorf("%w: 4096 writes are waiting", consensus.ErrBusy)
		f.handlers.events.statusLog, f.handlers.lists.lists = writes{busy}, writes{busy}
	}
}
