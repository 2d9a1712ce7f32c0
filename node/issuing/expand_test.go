package issuing_test

import (
	"cmp"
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

// An event about a licence version or a linked file implies additional events, such as superseding
// the earlier versions. The subtests share one log and run in order.
func TestImpliedEvents(t *testing.T) {
	t.Parallel()
	const (
		kind             = "11100000000013338W011"
		noIdempotencyKey = ""
	)
	w := newIsolatedWorld(t)
	w.publishSubjectKeys(w.key1)
	server := w.NewServerWith(t, func(c *apitest.Config) {
		c.SubjectKeys = fakeKeyStore{w.key1, w.key2}
		c.IssuingConfig.Proposals = w.Registry
	})

	licenceID := func(serial string, version int) string {
		licence, err := identifier.NewLicence(kind, w.OperatedIssuer.Code, serial, version)
		return apitest.Must[identifier.Licence](t)(licence, err).Text()
	}

	newPost := func(path, key string, body any) apitest.Request {
		in := apitest.Request{
			Method:      http.MethodPost,
			Path:        path,
			ContentType: route.JSONMediaType,
			Token:       w.OperatedIssuerToken,
			Body:        string(apitest.Must[[]byte](t)(strictjson.Marshal(body))),
		}
		if key != "" {
			in.Header = http.Header{api.IdempotencyKeyHeader: {key}}
		}

		return in
	}

	batchOf := func(events ...api.Event) api.Events {
		return api.Events{Authority: w.OperatedIssuer.Code, Events: events}
	}
	push := func(key string, in api.Events) (r api.Receipt) {
		t.Helper()
		apitest.ReadJSON(t, server.Send(newPost(apitest.BatchesPath, key, in)), &r)
		return r
	}

	assertStatus := func(name, want string) {
		t.Helper()
		var found api.CredentialStatus
		apitest.ReadJSON(t, server.Send(w.lookupRequest(name, w.OperatedIssuerToken)), &found)
		if len(found.Statuses) != 1 || found.Statuses[0].Status.String() != want {
			t.Errorf("the statuses of %s = %+v, want %s", name, found.Statuses, want)
		}
	}

	t.Run("a repeated request gets the first receipt, which counts the superseded versions", func(t *testing.T) {
		in := batchOf(
			api.Event{Identifier: licenceID("A", 1), Status: "valid"},
			api.Event{Identifier: licenceID("A", 3), Status: "suspended"},
		)
		first := push("a", in)
		again := push("a", in)
		if first.Count != 3 {
			t.Errorf("Count of the first receipt = %v, want 3", first.Count)
		}

		if again.Position != first.Position {
			t.Errorf("Position of the repetition = %v, want %v", again.Position, first.Position)
		}

		if again.Count != 3 {
			t.Errorf("Count of the repetition = %v, want 3", again.Count)
		}

		if !slices.Equal(again.Overruled, []int{0}) {
			t.Errorf("Overruled = %v, want only event 0", again.Overruled)
		}

		assertStatus(licenceID("A", 1), "superseded")
		assertStatus(licenceID("A", 2), "superseded")

		var history api.History
		lookup := api.HistoryRequest{Identifier: licenceID("B", 2)}
		request := newPost("/v1/credentials/history", noIdempotencyKey, lookup)
		apitest.ReadJSON(t, server.Send(request), &history)
		in = batchOf(api.Event{Identifier: history.Identifier, Status: "revoked"})
		in.Revision = history.Revision
		first = push(noIdempotencyKey, in)
		again = push(noIdempotencyKey, in)
		if first.Count != 2 {
			t.Errorf("with a revision: Count = %v, want 2", first.Count)
		}

		if again.Position != first.Position {
			t.Errorf("with a revision: Position of the repetition = %v, want %v", again.Position, first.Position)
		}
	})

	t.Run("previews and proposals count implied events", func(t *testing.T) {
		in := batchOf(api.Event{Identifier: licenceID("C", 2), Status: "suspended"})
		var previews []api.EventPreview
		apitest.ReadJSON(t, server.Send(newPost("/v1/status-previews", noIdempotencyKey, in)), &previews)
		if previews[0].Implied != 1 {
			t.Errorf("the preview = %+v, want one implied event", previews)
		}

		var first, again api.Proposal
		apitest.ReadJSON(t, server.Send(newPost("/v1/status-proposals", "c", in)), &first)
		approval := newPost("/v1/status-proposals/"+first.ID.String()+"/approve", noIdempotencyKey, struct{}{})
		approval.Token = w.secondOfficerToken
		apitest.ReadJSON(t, server.Send(approval), new(api.Proposal))
		apitest.ReadJSON(t, server.Send(newPost("/v1/status-proposals", "c", in)), &again)
		if again.ID != first.ID {
			t.Errorf("the repeated proposal: ID = %v, want %v", again.ID, first.ID)
		}

		if again.Stage != "recorded" {
			t.Errorf("the repeated proposal: Stage = %q, want recorded", again.Stage)
		}

		if again.Count != 2 {
			t.Errorf("the repeated proposal: Count = %v, want 2", again.Count)
		}
	})

	t.Run("an outdated revision, or a misplaced number or key, is refused", func(t *testing.T) {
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
			in := batchOf(api.Event{Identifier: licenceID("H", 1), Status: "suspended"})
			in.Number = c.number
			in.Revision = c.revision
			if got := server.Send(newPost(c.path, c.key, in)).Body.String(); !strings.Contains(got, c.want) {
				t.Errorf("%+v: got %s", c, got)
			}
		}
	})

	t.Run("a version above a suspended one is in doubt", func(t *testing.T) {
		push(noIdempotencyKey, batchOf(api.Event{Identifier: licenceID("J", 1), Status: "suspended"}))
		assertStatus(licenceID("J", 2), "in-doubt")

		byOther := server.Send(w.lookupRequest(licenceID("J", 2), w.SigningIssuerToken)).Result()
		apitest.AssertProblem(t, byOther, http.StatusForbidden, "unknown-authority")
	})

	t.Run("local names and predecessors are refused with advice", func(t *testing.T) {
		const namingAdvice = "证照标识, handle or file"
		local := identifier.LocalName(kind, w.OperatedIssuer.Code, "沪字1号")
		named := `"identifier":"` + licenceID("F", 1) + `",`
		affirmed := `"kind":"affirmation","expires":"2999-01-01T00:00:00Z","file":"` + trust.Digest{8}.String() + `",`
		assertRefusedWithAdvice := func(in apitest.Request, advice string) {
			t.Helper()
			got := server.Send(in)
			if got.Code != http.StatusBadRequest || !strings.Contains(got.Body.String(), advice) {
				t.Errorf("%s with %s = %d %s, want 400 with %q", in.Path, in.Body, got.Code, got.Body, advice)
			}
		}

		push(noIdempotencyKey, batchOf(api.Event{Identifier: licenceID("E", 1), Status: "suspended"}))
		for members, advice := range map[string]string{
			`"identifier":"` + local + `"`:            namingAdvice,
			affirmed + `"identifier":"` + local + `"`: namingAdvice,
			named + `"localNumber":"N1"`:              namingAdvice,
			named + `"predecessor":{}`:                "mark that licence as superseded",
		} {
			for _, path := range []string{apitest.BatchesPath, "/v1/status-proposals"} {
				in := newPost(path, "refused", struct{}{})
				in.Body = fmt.Sprintf(
					`{"authority":%q,"events":[{"identifier":%q,"status":"valid"},{%s,"status":"valid"}]}`,
					w.OperatedIssuer.Code, licenceID("E", 1), members)
				assertRefusedWithAdvice(in, advice)
			}
		}

		assertStatus(licenceID("E", 1), "suspended")
		assertRefusedWithAdvice(w.lookupRequest(local, w.OperatedIssuerToken), namingAdvice)
		lookup := api.HistoryRequest{Identifier: local}
		assertRefusedWithAdvice(newPost("/v1/credentials/history", noIdempotencyKey, lookup),
			namingAdvice)
	})

	t.Run("a local name is accepted as a verbatim identifier", func(t *testing.T) {
		verbatimID := identifier.VerbatimPrefix + identifier.LocalName(kind, w.OperatedIssuer.Code, "N1")
		push(noIdempotencyKey, batchOf(api.Event{Identifier: verbatimID, Status: "revoked"}))
		assertStatus(verbatimID, "revoked")
	})

	t.Run("a file's status reaches its licence after a rotation of the subject key", func(t *testing.T) {
		file := trust.Digest{9}
		push(noIdempotencyKey, batchOf(permanentAffirmation(file, licenceID("D", 1))))
		w.publishSubjectKeys(w.key2, w.key1)
		var byFile, byName api.CredentialStatus
		apitest.ReadJSON(t, server.Send(newPost(apitest.StatusPath, noIdempotencyKey, api.StatusRequest{
			Province: sample.Code,
			File:     file,
		})), &byFile)
		apitest.ReadJSON(t, server.Send(w.lookupRequest(licenceID("D", 1), w.OperatedIssuerToken)), &byName)
		if linked := byFile.Affirmations[0].Licence; linked == nil || *linked != byName.Subject {
			t.Errorf("the file is linked to %v, want %s, which the licence's next event gets", linked, byName.Subject)
		}

		push(noIdempotencyKey, batchOf(api.Event{File: file, Status: "suspended"}))
		assertStatus(licenceID("D", 1), "suspended")
		push(noIdempotencyKey, batchOf(api.Event{File: file, Status: "valid"}))
		assertStatus(licenceID("D", 1), "valid")
	})

	t.Run("relinking a file needs a second officer under either subject key", func(t *testing.T) {
		last := w.Registry.View().Provinces[sample.Code].List
		err := w.Registry.PublishTrustList(t.Context(), w.SignList(last.Number+1, last.Digest, func(l *list.List) {
			l.SubjectKeyDigest = w.key2.Digest()
			l.EarlierSubjectKeys = []trust.Digest{w.key1.Digest()}
			l.ApprovalAbove = 100
		}))
		if err != nil {
			t.Fatal(err)
		}

		file := trust.Digest{9} // affirmed under the earlier key
		spellings := []api.Event{
			{File: file},
			{Subject: new(w.key1.FileSubject(file))},
			{Subject: new(w.key2.FileSubject(file))},
		}
		for _, e := range spellings {
			e.Kind = "affirmation"
			e.Status = "valid"
			e.Expires = statuslog.NoExpiry
			e.Licence = &trust.Subject{1}
			response := server.Send(newPost(apitest.BatchesPath, noIdempotencyKey, batchOf(e))).Result()
			apitest.AssertProblem(t, response, http.StatusForbidden, "approval-required")
		}

		// Neither a repetition nor a first affirmation needs approval.
		push(noIdempotencyKey, batchOf(permanentAffirmation(file, "")))
		push(noIdempotencyKey, batchOf(permanentAffirmation(trust.Digest{10}, licenceID("G", 1))))
	})

	t.Run("an officer cannot escape approval with a listing", func(t *testing.T) {
		for _, effectiveAt := range []*trust.Time{nil, new(statuslog.MinEffectiveTime)} {
			e := api.Event{
				Identifier: licenceID("K", 1),
				Status:     "valid",
				Effective:  effectiveAt,
				Expires:    statuslog.NoExpiry,
			}
			response := server.Send(newPost(apitest.BatchesPath, noIdempotencyKey, batchOf(e))).Result()
			apitest.AssertProblem(t, response, http.StatusForbidden, "approval-required")
		}
	})

	t.Run("under positive coverage, a licence without a stated status is unlisted", func(t *testing.T) {
		last := w.Registry.View().Provinces[sample.Code].List
		err := w.Registry.PublishTrustList(t.Context(), w.SignList(last.Number+1, last.Digest, func(l *list.List) {
			l.SubjectKeyDigest = w.key2.Digest()
			l.EarlierSubjectKeys = []trust.Digest{w.key1.Digest()}
			for i := range l.Anchors {
				if l.Anchors[i].Authority == w.OperatedIssuer.Code {
					l.Anchors[i].StatusCoverage.PositiveSince = l.Issued
				}
			}
		}))
		if err != nil {
			t.Fatal(err)
		}

		listing := api.Event{Identifier: licenceID("L", 1), Status: "valid", Effective: new(statuslog.MinEffectiveTime)}
		push(noIdempotencyKey, batchOf(listing))
		handle := strings.Repeat("ab", statuslog.HandleSize)
		for name, c := range map[string]struct {
			request api.StatusRequest
			want    bool
		}{
			"no event":                   {api.StatusRequest{Identifier: licenceID("M", 1)}, true},
			"only a linked file":         {api.StatusRequest{Identifier: licenceID("G", 1)}, true},
			"listed":                     {api.StatusRequest{Identifier: licenceID("L", 1)}, false},
			"suspended":                  {api.StatusRequest{Identifier: licenceID("J", 1)}, false},
			"a handle":                   {api.StatusRequest{Handle: handle, Authority: w.OperatedIssuer.Code}, true},
			"a handle of another issuer": {api.StatusRequest{Handle: handle, Authority: w.SigningIssuer.Code}, false},
		} {
			var got api.CredentialStatus
			c.request.Province = sample.Code
			apitest.ReadJSON(t, server.Send(newPost(apitest.StatusPath, noIdempotencyKey, c.request)), &got)
			if got.Unlisted != c.want {
				t.Errorf("%s: unlisted = %t, want %t", name, got.Unlisted, c.want)
			}
		}
	})
}

// A file is revoked under the old subject key, and its subject in use is under the new key.
func TestFileStatusUnderTwoKeys(t *testing.T) {
	t.Parallel()
	w := newIsolatedWorld(t)
	w.publishSubjectKeys(w.key1)
	w.publishSubjectKeys(w.key2, w.key1)
	server := w.NewServerWith(t, func(c *apitest.Config) {
		c.SubjectKeys = fakeKeyStore{w.key1, w.key2}
		c.IssuingConfig.Proposals = w.Registry
	})
	post := func(path, token, key string, body, out any) {
		t.Helper()
		apitest.ReadJSON(t, server.Send(apitest.Request{
			Method:      http.MethodPost,
			Path:        path,
			ContentType: route.JSONMediaType,
			Token:       token,
			Header:      http.Header{api.IdempotencyKeyHeader: {key}},
			Body:        string(apitest.Must[[]byte](t)(strictjson.Marshal(body))),
		}), out)
	}
	send := func(path, key string, e api.Event, out any) {
		t.Helper()
		e.Kind = cmp.Or(e.Kind, "file")
		request := api.Events{Authority: w.OperatedIssuer.Code, Events: []api.Event{e}}
		post(path, w.OperatedIssuerToken, key, request, out)
	}

	digest := trust.Digest{1}
	oldSubject, newSubject := w.key1.FileSubject(digest), w.key2.FileSubject(digest)
	affirmation := api.Event{Kind: "affirmation", File: digest, Status: "valid", Expires: statuslog.NoExpiry}
	send(apitest.BatchesPath, "affirmation", affirmation, new(api.Receipt))

	var suspension, revocation, reinstatement api.Receipt
	send(apitest.BatchesPath, "a", api.Event{Subject: &newSubject, Status: "suspended"}, &suspension)
	send(apitest.BatchesPath, "b", api.Event{Subject: &oldSubject, Status: "revoked"}, &revocation)
	event := api.Event{File: digest, Status: "valid"}
	send(apitest.BatchesPath, "c", event, &reinstatement)
	if len(reinstatement.Overruled) != 1 {
		t.Errorf("Overruled = %v, want event 0", reinstatement.Overruled)
	}

	var previews []api.EventPreview
	event.Corrects = &api.Position{Position: suspension.Position}
	send("/v1/status-previews", "d", event, &previews)
	if previews[0].Subject != newSubject {
		t.Errorf("preview of the correction = %+v, want the subject of the suspension", previews[0])
	}

	event.Corrects = nil
	var first, again api.Proposal
	send("/v1/status-proposals", "e", event, &first)
	post("/v1/status-proposals/"+first.ID.String()+"/approve", w.secondOfficerToken, "f", struct{}{}, &first)
	correction := event
	correction.Corrects = &api.Position{Position: revocation.Position}
	send(apitest.BatchesPath, "g", correction, new(api.Receipt))
	send("/v1/status-proposals", "e", event, &again)
	if again.ID != first.ID {
		t.Errorf("ID of the repeated proposal = %v, want %v", again.ID, first.ID)
	}
}
