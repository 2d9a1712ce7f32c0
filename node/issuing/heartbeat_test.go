package issuing_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"reflect"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/auditlog"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// countingAudit counts the entries that are queued. A durable one panics.
type countingAudit struct {
	route.AuditLog
	entries int
}

func (a *countingAudit) Add(auditlog.Entry) { a.entries++ }

func (a *countingAudit) Warnings() []string { return nil }

// An authority that promises heartbeats is overdue until the node accepts one. A heartbeat needs
// that authority's token, and also its signature unless the operator signs for it.
func TestHeartbeats(t *testing.T) {
	t.Parallel()
	w := newIsolatedWorld(t)
	audit := new(countingAudit)
	err := w.PublishList(t.Context(), func(l *list.List) {
		for i := range l.Anchors {
			l.Anchors[i].StatusCoverage.Interval = 3600
		}
	})
	if err != nil {
		t.Fatal(err)
	}

	server := w.NewServerWith(t, func(c *apitest.Config) { c.AuditLog = audit })
	post := func(path, token, kind string, body []byte) *httptest.ResponseRecorder {
		return server.Send(apitest.Request{
			Method:      http.MethodPost,
			Path:        path,
			ContentType: kind,
			Token:       token,
			Body:        string(body),
		})
	}

	newHeartbeat := func(token string) api.IssuerHeartbeat {
		var p api.AuthorityProfile
		apitest.ReadJSON(t, server.Send(apitest.Request{Path: "/v1/authority", Token: token}), &p)
		return api.IssuerHeartbeat{
			Version:    api.HeartbeatVersion,
			Province:   sample.Code,
			Authority:  p.Authority,
			Source:     "main",
			Generation: p.Generation,
			Time:       trust.TimeOf(time.Now()),
			Batch:      p.LastBatch,
		}
	}

	code, _ := w.SigningIssuer.Issue()
	verifyCredential := func() (v verdict.Verdict) {
		apitest.ReadJSON(t, post("/v1/verify", "", "text/plain", []byte(code)), &v)
		return v
	}

	const path = "/v1/issuer-heartbeats"
	selfSigned := newHeartbeat(w.SigningIssuerToken)
	operated := newHeartbeat(w.OperatedIssuerToken)
	plain := trusttest.Must(strictjson.Marshal(selfSigned))
	signed := trusttest.Must(selfSigned.Sign(w.SigningIssuer.StatusKey))
	apitest.AssertProblem(t, post(path, w.SigningIssuerToken, route.JSONMediaType, plain).Result(),
		http.StatusForbidden, "unknown-key")
	wronglySigned := trusttest.Must(selfSigned.Sign(w.SigningIssuer.Key))
	apitest.AssertProblem(t, post(path, w.SigningIssuerToken, api.EnvelopeMediaType, wronglySigned).Result(),
		http.StatusForbidden, "bad-signature")
	for kind, body := range map[string][]byte{route.JSONMediaType: plain, api.EnvelopeMediaType: signed} {
		apitest.AssertProblem(t, post(path, w.OperatedIssuerToken, kind, body).Result(),
			http.StatusForbidden, "forbidden")
	}

	var profile api.AuthorityProfile
	apitest.ReadJSON(
		t,
		post(path, w.OperatedIssuerToken, route.JSONMediaType, trusttest.Must(strictjson.Marshal(operated))),
		&profile,
	)
	if profile.Overdue {
		t.Error("profile after a heartbeat: Overdue = true, want false")
	}

	if profile.AsOf != operated.Time {
		t.Errorf("profile after a heartbeat: AsOf = %v, want %v", profile.AsOf, operated.Time)
	}

	var firstHeartbeats []api.FirstHeartbeat
	apitest.ReadJSON(t, server.Send(apitest.Request{Path: "/v1/first-heartbeats"}), &firstHeartbeats)
	if len(firstHeartbeats) != 1 || firstHeartbeats[0].Authority != operated.Authority {
		t.Fatalf("first heartbeats = %+v, want only that of %s", firstHeartbeats, operated.Authority)
	}

	if firstHeartbeats[0].Time < operated.Time {
		t.Errorf("time of the first heartbeat = %v, want at least %v", firstHeartbeats[0].Time, operated.Time)
	}

	var state api.NodeState
	apitest.ReadJSON(t, server.Send(apitest.Request{Path: "/v1/node"}), &state)
	want := []api.OverdueAuthority{
		{Authority: w.SigningIssuer.Code, Name: state.Provinces[0].Overdue[0].Name, Interval: 3600},
	}
	if v := verifyCredential(); !v.HasFinding(verdict.AuthorityNotLoaded) {
		t.Errorf("before the first heartbeat: Reasons = %v, want %s", v.Reasons, verdict.AuthorityNotLoaded)
	}

	if got := state.Provinces[0].Overdue; !reflect.DeepEqual(got, want) {
		t.Errorf("before the first heartbeat: Overdue = %+v, want %+v", got, want)
	}

	before := audit.entries
	for range 3 {
		apitest.ReadJSON(t, post(path, w.SigningIssuerToken, api.EnvelopeMediaType, signed), &profile)
	}

	if n := audit.entries - before; n != 1 {
		t.Errorf("three heartbeats left %d audit entries, want one for the first", n)
	}

	v := verifyCredential()
	if v.Result != verdict.Valid {
		t.Fatalf("after the first heartbeat: verdict = %s %v, want valid", v.Result, v.Reasons)
	}

	if v.Evidence.Authority.AsOf != selfSigned.Time {
		t.Errorf("after the first heartbeat: AsOf = %v, want %v", v.Evidence.Authority.AsOf, selfSigned.Time)
	}
}

// Both authorities of the province promise heartbeats and send none, so both are overdue.
func TestLookupForOneAuthorityOmitsOtherOverdueAuthorities(t *testing.T) {
	t.Parallel()
	w := newIsolatedWorld(t)
	err := w.PublishList(t.Context(), func(l *list.List) {
		for i := range l.Anchors {
			l.Anchors[i].StatusCoverage.Interval = 3600
		}
	})
	if err != nil {
		t.Fatal(err)
	}

	server := w.NewServerWith(t, func(*apitest.Config) {})
	lookUpOverdue := func(query string) []string {
		var status api.CredentialStatus
		path := fmt.Sprintf("/v1/credentials/status?province=%s&handle=%032d%s", sample.Code, 1, query)
		apitest.ReadJSON(t, server.Send(apitest.Request{Path: path}), &status)
		return status.Overdue
	}

	if got := lookUpOverdue(""); len(got) != 2 {
		t.Errorf("overdue without an authority = %v, want both authorities", got)
	}

	issuer := w.SigningIssuer.Code
	if got := lookUpOverdue("&authority=" + issuer); !reflect.DeepEqual(got, []string{issuer}) {
		t.Errorf("overdue = %v, want only %s", got, issuer)
	}
}
