package issuing_test

import (
	"encoding/hex"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/issuing"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

func TestProfileNamesTheObstacle(t *testing.T) {
	k := newKeyed(t)
	now := trust.TimeOf(time.Now())
	ahead := time.Duration(0)
	f := k.NewServerWith(t, func(c *apitest.Config) { c.Clock = func() time.Time { return time.Now().Add(ahead) } })
	check := func(when, token string, want api.Obstacle) {
		t.Helper()
		var p api.AuthorityProfile
		apitest.ReadJSON(t, f.Send(apitest.Request{Path: "/v1/authority", Token: token}), &p)
		if p.Obstacle != want {
			t.Errorf("the obstacle %s = %q, want %q", when, p.Obstacle, want)
		}
	}

	check("at first", k.OperatedIssuerToken, "")

	revoked := certs.RevokedEntry{SerialDER: k.OperatedIssuer.Certificate.SerialDER, RevokedAt: now - 100}
	request := crlRequest(t, k.World, apitest.CRLsPath, k.OperatedIssuerToken, crl(1, now-50, revoked))
	apitest.ReadJSON(t, f.Send(request), new(api.CRLImport))
	check("with a revoked certificate", k.OperatedIssuerToken, api.ObstacleCertificate)
	check("of another authority", k.SigningIssuerToken, "")

	err := k.Publish(t.Context(), func(l *list.List) {
		a := &l.Anchors[slices.IndexFunc(l.Anchors, func(a list.Anchor) bool { return a.ID == k.SigningIssuer.ID })]
		a.History = []list.Period{{Status: a.Status, Since: a.Since}}
		a.Status = list.Suspended
		a.Since = now - 10
	})
	if err != nil {
		t.Fatal(err)
	}

	check("with a suspended anchor", k.SigningIssuerToken, api.ObstacleAnchor)

	ahead = time.Hour
	check("with an old head", k.SigningIssuerToken, api.ObstacleProvince)
}

func TestPreviewJudgesEachEventAlone(t *testing.T) {
	w := apitest.Open(t)
	_, handle := w.OperatedIssuer.Issue()
	_, full := w.OperatedIssuer.Issue()
	then := trust.TimeOf(time.Now()) - 100
	logged := trusttest.Event(handle, statuslog.StatusSuspended)
	logged.Effective = then
	events := trusttest.Must(issuing.ConvertEvents(&api.Events{Events: history(full, statuslog.MaxHistory)}, nil))
	trusttest.Must(w.Registry.AppendEvents(t.Context(), w.OperatedIssuer.Code, append(events, logged)))

	about := func(h trusttest.Handle, status string, effective trust.Time) api.Event {
		return api.Event{Handle: hex.EncodeToString(h[:]), Status: status, Effective: &effective}
	}
	tests := []struct {
		name           string
		event          api.Event
		faulty, logged bool
	}{
		{"the same", about(handle, "suspended", then), false, true},
		{"another time", about(handle, "suspended", then+1), false, false},
		{"another status", about(handle, "revoked", then), false, false},
		{"no such status", about(handle, "lost", then), true, false},
		{"a full history", about(full, "suspended", then), true, false},
		{"a final status in a full history", about(full, "revoked", then), false, false},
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
		if (got[i].Fault != "") != test.faulty || got[i].Logged != test.logged {
			t.Errorf("%s: the preview = %+v, want a fault: %t, logged: %t", test.name, got[i], test.faulty, test.logged)
		}
	}
}

func TestOnlyTheIssuerGetsADraft(t *testing.T) {
	w := apitest.Open(t)
	f := w.NewServer(t)
	text, handle := w.OperatedIssuer.Issue()
	draft := func(token string) apitest.Request {
		return apitest.Request{
			Method:      http.MethodPost,
			Path:        "/v1/status-drafts?status=revoked",
			ContentType: apitest.TextType,
			Token:       token,
			Body:        text,
		}
	}

	var got api.StatusDraft
	apitest.ReadJSON(t, f.Send(draft(w.OperatedIssuerToken)), &got)
	subject := statuslog.HandleSubject(handle[:])
	if len(got.Events) != 1 || got.Events[0].Status != "revoked" || *got.Events[0].Subject != subject {
		t.Errorf("the draft = %+v, want the revocation of %s", got.Events, subject)
	}

	apitest.WantProblem(t, f.Send(draft(w.SigningIssuerToken)).Result(), http.StatusUnprocessableEntity,
		"contradiction")
}
