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
	f := k.FrontWith(t, func(c *apitest.Config) { c.Clock = func() time.Time { return time.Now().Add(ahead) } })
	check := func(when, token string, want api.Obstacle) {
		t.Helper()
		var p api.AuthorityProfile
		apitest.Read(t, f.Send(apitest.Request{Path: "/v1/authority", Token: token}), &p)
		if p.Obstacle != want {
			t.Errorf("the obstacle %s = %q, want %q", when, p.Obstacle, want)
		}
	}

	check("at first", k.OperatedToken, "")

	revoked := certs.RevokedEntry{SerialDER: k.Operated.Certificate.SerialDER, RevokedAt: now - 100}
	request := crlRequest(t, k.World, apitest.CRLsPath, k.OperatedToken, crl(1, now-50, revoked))
	apitest.Read(t, f.Send(request), new(api.CRLImport))
	check("with a revoked certificate", k.OperatedToken, api.ObstacleCertificate)
	check("of another authority", k.OwnToken, "")

	err := k.Publish(t.Context(), func(l *list.List) {
		a := &l.Anchors[slices.IndexFunc(l.Anchors, func(a list.Anchor) bool { return a.ID == k.Own.ID })]
		a.History = []list.Period{{Status: a.Status, Since: a.Since}}
		a.Status = list.Suspended
		a.Since = now - 10
	})
	if err != nil {
		t.Fatal(err)
	}

	check("with a suspended anchor", k.OwnToken, api.ObstacleAnchor)

	ahead = time.Hour
	check("with an old head", k.OwnToken, api.ObstacleProvince)
}

func TestPreviewJudgesEachEventAlone(t *testing.T) {
	w := apitest.Open(t)
	_, handle := w.Operated.Issue()
	_, full := w.Operated.Issue()
	then := trust.TimeOf(time.Now()) - 100
	logged := trusttest.Event(handle, statuslog.StatusSuspended)
	logged.Effective = then
	events := trusttest.Must(issuing.ConvertEvents(&api.Events{Events: history(full, statuslog.MaxHistory)}, nil))
	trusttest.Must(w.Registry.AppendEvents(t.Context(), w.Operated.Code, append(events, logged)))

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
	in := api.Events{Authority: w.Operated.Code}
	for _, test := range tests {
		in.Events = append(in.Events, test.event)
	}

	var got []api.EventPreview
	apitest.Read(t, w.Front(t).Send(apitest.Request{
		Method: http.MethodPost,
		Path:   "/v1/status-previews",
		Kind:   route.JSONType,
		Token:  w.OperatedToken,
		Body:   string(trusttest.Must(strictjson.Marshal(in))),
	}), &got)
	for i, test := range tests {
		if (got[i].Fault != "") != test.faulty || got[i].Logged != test.logged {
			t.Errorf("%s: the preview = %+v, want a fault: %t, logged: %t", test.name, got[i], test.faulty, test.logged)
		}
	}
}

func TestOnlyTheIssuerGetsADraft(t *testing.T) {
	w := apitest.Open(t)
	f := w.Front(t)
	text, handle := w.Operated.Issue()
	draft := func(token string) apitest.Request {
		return apitest.Request{
			Method: http.MethodPost,
			Path:   "/v1/status-drafts?status=revoked",
			Kind:   apitest.TextType,
			Token:  token,
			Body:   text,
		}
	}

	var got api.StatusDraft
	apitest.Read(t, f.Send(draft(w.OperatedToken)), &got)
	subject := statuslog.HandleSubject(handle[:])
	if len(got.Events) != 1 || got.Events[0].Status != "revoked" || *got.Events[0].Subject != subject {
		t.Errorf("the draft = %+v, want the revocation of %s", got.Events, subject)
	}

	apitest.WantProblem(t, f.Send(draft(w.OwnToken)).Result(), http.StatusUnprocessableEntity, "contradiction")
}
