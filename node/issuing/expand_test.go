package issuing_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

func TestImpliedEvents(t *testing.T) {
	const kind = "11100000000013338W011"
	k := newKeyed(t)
	k.name(k.one)
	f := k.NewServerWith(t, func(c *apitest.Config) {
		c.SubjectKeys = heldKeys{k.one, k.two}
		c.IssuingConfig.Proposals = k.Registry
	})

	id := func(serial string, version int) string {
		return apitest.Must[identifier.Licence](
			t,
		)(
			identifier.NewLicence(kind, k.OperatedIssuer.Code, serial, version),
		).Text()
	}

	post := func(path, key string, body any) apitest.Request {
		in := apitest.Request{
			Method:      http.MethodPost,
			Path:        path,
			ContentType: route.JSONMediaType,
			Token:       k.OperatedIssuerToken,
			Body:        string(apitest.Must[[]byte](t)(strictjson.Marshal(body))),
		}
		if key != "" {
			in.Header = http.Header{api.IdempotencyKeyHeader: {key}}
		}

		return in
	}

	of := func(events ...api.Event) api.Events {
		return api.Events{Authority: k.OperatedIssuer.Code, Events: events}
	}
	push := func(key string, in api.Events) (r api.Receipt) {
		t.Helper()
		apitest.ReadJSON(t, f.Send(post(apitest.BatchesPath, key, in)), &r)
		return r
	}

	want := func(name, want string) {
		t.Helper()
		var found api.CredentialStatus
		apitest.ReadJSON(t, f.Send(k.asked(name, k.OperatedIssuerToken)), &found)
		if len(found.Statuses) != 1 || found.Statuses[0].Status.String() != want {
			t.Errorf("the statuses of %s = %+v, want %s", name, found.Statuses, want)
		}
	}

	t.Run("repeated", func(t *testing.T) {
		in := of(api.Event{Identifier: id("A", 1), Status: "valid"}, api.Event{
			Identifier: id("A", 3),
			Status:     "suspended",
		})
		first := push("a", in)
		again := push("a", in)
		if first.Count != 3 ||
			again.Position != first.Position ||
			again.Count != 3 ||
			!slices.Equal(again.Overruled, []int{0}) {
			t.Errorf("receipts %+v and %+v, want twice one batch of 3 events, the first overruled", first, again)
		}

		want(id("A", 1), "superseded")
		want(id("A", 2), "superseded")

		var history api.History
		apitest.ReadJSON(
			t,
			f.Send(post("/v1/credentials/history", "", api.HistoryRequest{Identifier: id("B", 2)})),
			&history,
		)
		in = of(api.Event{Identifier: history.Identifier, Status: "revoked"})
		in.Revision = history.Revision
		first = push("", in)
		again = push("", in)
		if first.Count != 2 || again.Position != first.Position {
			t.Errorf("receipts under a revision %+v and %+v, want twice one batch of 2 events", first, again)
		}
	})

	t.Run("proposed", func(t *testing.T) {
		in := of(api.Event{Identifier: id("C", 2), Status: "suspended"})
		var previews []api.EventPreview
		apitest.ReadJSON(t, f.Send(post("/v1/status-previews", "", in)), &previews)
		if previews[0].Implied != 1 {
			t.Errorf("the preview = %+v, want one implied event", previews)
		}

		var first, again api.Proposal
		apitest.ReadJSON(t, f.Send(post("/v1/status-proposals", "c", in)), &first)
		approval := post("/v1/status-proposals/"+first.ID.String()+"/approve", "", struct{}{})
		approval.Token = k.secondToken
		apitest.ReadJSON(t, f.Send(approval), new(api.Proposal))
		apitest.ReadJSON(t, f.Send(post("/v1/status-proposals", "c", in)), &again)
		if again.ID != first.ID || again.Stage != "recorded" || again.Count != 2 {
			t.Errorf("the repeated proposal = %+v, want %s, recorded with 2 events", again, first.ID)
		}
	})

	t.Run("numbers and revisions", func(t *testing.T) {
		const proposals = "/v1/status-proposals"
		outdated := trust.Digest{1}
		for _, c := range []struct {
			path, key string
			number    uint64
			revision  trust.Digest
			want      string
		}{
			{path: apitest.BatchesPath, revision: outdated, want: "history has changed"},
			{path: apitest.BatchesPath, key: "h", revision: outdated, want: "a revision must have exactly one event"},
			{path: proposals, revision: outdated, want: "history has changed"},
			{path: proposals, number: 1, want: "is not allowed in a proposal"},
			{path: proposals, want: "needs a revision"},
		} {
			in := of(api.Event{Identifier: id("H", 1), Status: "suspended"})
			in.Number = c.number
			in.Revision = c.revision
			if got := f.Send(post(c.path, c.key, in)).Body.String(); !strings.Contains(got, c.want) {
				t.Errorf("%+v: got %s", c, got)
			}
		}
	})

	t.Run("above a suspended version", func(t *testing.T) {
		push("", of(api.Event{Identifier: id("J", 1), Status: "suspended"}))
		want(id("J", 2), "in-doubt")

		byOther := f.Send(k.asked(id("J", 2), k.SigningIssuerToken)).Result()
		apitest.WantProblem(t, byOther, http.StatusForbidden, "unknown-authority")
	})

	t.Run("refused with advice", func(t *testing.T) {
		const giveInstead = "证照标识, handle or file"
		local := identifier.LocalName(kind, k.OperatedIssuer.Code, "沪字1号")
		named := `"identifier":"` + id("F", 1) + `",`
		affirmed := `"kind":"affirmation","expires":"2999-01-01T00:00:00Z","file":"` + trust.Digest{8}.String() + `",`
		wantAdvice := func(in apitest.Request, advice string) {
			t.Helper()
			got := f.Send(in)
			if got.Code != http.StatusBadRequest || !strings.Contains(got.Body.String(), advice) {
				t.Errorf("%s with %s = %d %s, want 400 with %q", in.Path, in.Body, got.Code, got.Body, advice)
			}
		}

		push("", of(api.Event{Identifier: id("E", 1), Status: "suspended"}))
		for members, advice := range map[string]string{
			`"identifier":"` + local + `"`:            giveInstead,
			affirmed + `"identifier":"` + local + `"`: giveInstead,
			named + `"localNumber":"N1"`:              giveInstead,
			named + `"predecessor":{}`:                "mark that licence as superseded",
		} {
			for _, path := range []string{apitest.BatchesPath, "/v1/status-proposals"} {
				in := post(path, "refused", struct{}{})
				in.Body = fmt.Sprintf(
					`{"authority":%q,"events":[{"identifier":%q,"status":"valid"},{%s,"status":"valid"}]}`,
					k.OperatedIssuer.Code, id("E", 1), members)
				wantAdvice(in, advice)
			}
		}

		want(id("E", 1), "suspended")
		wantAdvice(k.asked(local, k.OperatedIssuerToken), giveInstead)
		wantAdvice(post("/v1/credentials/history", "", api.HistoryRequest{Identifier: local}), giveInstead)
	})

	t.Run("a local name in the field for the identifier", func(t *testing.T) {
		carried := identifier.VerbatimPrefix + identifier.LocalName(kind, k.OperatedIssuer.Code, "N1")
		push("", of(api.Event{Identifier: carried, Status: "revoked"}))
		want(carried, "revoked")
	})

	t.Run("a file across a rotation", func(t *testing.T) {
		file := trust.Digest{9}
		push("", of(permanentAffirmation(file, id("D", 1))))
		k.name(k.two, k.one)
		var byFile, byName api.CredentialStatus
		apitest.ReadJSON(t, f.Send(post(apitest.StatusPath, "", api.StatusRequest{
			Province: sample.Code,
			File:     file,
		})), &byFile)
		apitest.ReadJSON(t, f.Send(k.asked(id("D", 1), k.OperatedIssuerToken)), &byName)
		if linked := byFile.Affirmations[0].Licence; linked == nil || *linked != byName.Subject {
			t.Errorf("the file is linked to %v, want %s, which the licence's next event gets", linked, byName.Subject)
		}

		push("", of(api.Event{File: file, Status: "suspended"}))
		want(id("D", 1), "suspended")
		push("", of(api.Event{File: file, Status: "valid"}))
		want(id("D", 1), "valid")
	})

	t.Run("a second officer across a rotation", func(t *testing.T) {
		last := k.Registry.View().Provinces[sample.Code].List
		err := k.Registry.PublishTrustList(t.Context(), k.TrustList(last.Number+1, last.Digest, func(l *list.List) {
			l.SubjectKeyDigest = k.two.Digest()
			l.EarlierSubjectKeys = []trust.Digest{k.one.Digest()}
			l.ApprovalAbove = 100
		}))
		if err != nil {
			t.Fatal(err)
		}

		file := trust.Digest{9} // affirmed under the earlier key
		spellings := []api.Event{
			{File: file},
			{Subject: new(k.one.FileSubject(file))},
			{Subject: new(k.two.FileSubject(file))},
		}
		for _, e := range spellings {
			e.Kind = "affirmation"
			e.Status = "valid"
			e.Expires = statuslog.NoExpiry
			e.Licence = &trust.Subject{1}
			response := f.Send(post(apitest.BatchesPath, "", of(e))).Result()
			apitest.WantProblem(t, response, http.StatusForbidden, "approval-required")
		}

		// Neither a repetition nor a first affirmation is grave.
		push("", of(permanentAffirmation(file, "")))
		push("", of(permanentAffirmation(trust.Digest{10}, id("G", 1))))
	})

	t.Run("an officer cannot escape approval with a listing", func(t *testing.T) {
		for _, effectiveAt := range []*trust.Time{nil, new(statuslog.MinEffectiveTime)} {
			e := api.Event{Identifier: id("K", 1), Status: "valid", Effective: effectiveAt, Expires: statuslog.NoExpiry}
			response := f.Send(post(apitest.BatchesPath, "", of(e))).Result()
			apitest.WantProblem(t, response, http.StatusForbidden, "approval-required")
		}
	})

	t.Run("lookups under positive coverage", func(t *testing.T) {
		last := k.Registry.View().Provinces[sample.Code].List
		err := k.Registry.PublishTrustList(t.Context(), k.TrustList(last.Number+1, last.Digest, func(l *list.List) {
			l.SubjectKeyDigest = k.two.Digest()
			l.EarlierSubjectKeys = []trust.Digest{k.one.Digest()}
			for i := range l.Anchors {
				if l.Anchors[i].Authority == k.OperatedIssuer.Code {
					l.Anchors[i].StatusCoverage.PositiveSince = l.Issued
				}
			}
		}))
		if err != nil {
			t.Fatal(err)
		}

		listing := api.Event{Identifier: id("L", 1), Status: "valid", Effective: new(statuslog.MinEffectiveTime)}
		push("", of(listing))
		handle := strings.Repeat("ab", statuslog.HandleSize)
		for name, c := range map[string]struct {
			request api.StatusRequest
			want    bool
		}{
			"no event":                   {api.StatusRequest{Identifier: id("M", 1)}, true},
			"only a linked file":         {api.StatusRequest{Identifier: id("G", 1)}, true},
			"listed":                     {api.StatusRequest{Identifier: id("L", 1)}, false},
			"suspended":                  {api.StatusRequest{Identifier: id("J", 1)}, false},
			"a handle":                   {api.StatusRequest{Handle: handle, Authority: k.OperatedIssuer.Code}, true},
			"a handle of another issuer": {api.StatusRequest{Handle: handle, Authority: k.SigningIssuer.Code}, false},
		} {
			var got api.CredentialStatus
			c.request.Province = sample.Code
			apitest.ReadJSON(t, f.Send(post(apitest.StatusPath, "", c.request)), &got)
			if got.Unlisted != c.want {
				t.Errorf("%s: unlisted = %t, want %t", name, got.Unlisted, c.want)
			}
		}
	})
}
