package issuing_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/issuing"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A flakyLog fails its first append without effect, and its second after it has taken effect.
type flakyLog struct {
	issuing.StatusLog
	calls int
}

func (l *flakyLog) AppendEventsOnce(
	ctx context.Context,
	authority, key string,
	events []statuslog.Event,
) (r consensus.Receipt, err error) {
	l.calls++
	if l.calls > 1 {
		r, err = l.StatusLog.AppendEventsOnce(ctx, authority, key, events)
	}

	if l.calls <= 2 {
		err = consensus.ErrUnknownOutcome
	}

	return r, err
}

type noConfirmations struct{}

func (noConfirmations) ConfirmationTimes(context.Context, issuing.LogPrefix) (map[trust.Province]int64, error) {
	return nil, nil
}

// Officer Li proposes a revocation, and officer Wang approves it twice. flakyLog fails the first
// append before it takes effect, and the second one afterwards. The proposal can no longer be
// rejected, and a third approval succeeds with the event logged exactly once.
func TestInterruptedApprovalAppendsOnce(t *testing.T) {
	t.Parallel()
	w := newIsolatedWorld(t)
	file := filepath.Join(t.TempDir(), "access.yaml")
	liToken := trusttest.Must(access.AddToken(file, "li", w.OperatedIssuer.Code))
	wangToken := trusttest.Must(access.AddToken(file, "wang", w.OperatedIssuer.Code))
	last := w.Registry.View().Provinces[sample.Code].List
	err := w.Registry.PublishTrustList(t.Context(), w.SignList(last.Number+1, last.Digest, func(l *list.List) {
		l.ApprovalAbove = 1
	}))
	if err != nil {
		t.Fatal(err)
	}

	server := w.NewServerWith(t, func(c *apitest.Config) {
		c.Tokens = trusttest.Must(access.OpenTokens(file))
		c.IssuingConfig.StatusLog = &flakyLog{StatusLog: c.IssuingConfig.StatusLog}
		c.IssuingConfig.Proposals = w.Registry
		c.IssuingConfig.Confirmations = noConfirmations{}
	})

	getJSON := func(path string, out any) {
		apitest.ReadJSON(t, server.Send(apitest.Request{Path: path, Token: liToken}), out)
	}
	post := func(token, path string, in any) *httptest.ResponseRecorder {
		return server.Send(apitest.Request{
			Method:      http.MethodPost,
			Path:        path,
			ContentType: route.JSONMediaType,
			Token:       token,
			Body:        string(trusttest.Must(strictjson.Marshal(in))),
		})
	}

	var profile api.AuthorityProfile
	getJSON("/v1/authority", &profile)
	if !profile.Operated {
		t.Error("profile: Operated = false, want true")
	}

	if !profile.SecondOfficer {
		t.Error("profile: SecondOfficer = false, want true")
	}

	code, _ := w.OperatedIssuer.Issue()
	var before, after api.History
	apitest.ReadJSON(t, post(liToken, "/v1/credentials/history", api.HistoryRequest{Credential: code}), &before)
	in := api.Events{
		Authority: w.OperatedIssuer.Code,
		Revision:  before.Revision,
		Events:    []api.Event{{Subject: &before.Subject, Status: "revoked"}},
	}
	var previews []api.EventPreview
	apitest.ReadJSON(t, post(liToken, "/v1/status-previews", in), &previews)
	if !previews[0].Approval {
		t.Errorf("previews = %+v, want a need for approval", previews)
	}

	suspend := api.Events{
		Authority: in.Authority,
		Events: []api.Event{
			{Subject: &trust.Subject{1}, Status: "suspended"},
			{Subject: &trust.Subject{2}, Status: "suspended"},
		},
	}
	for n := 2; n > 0; n-- {
		suspend.Events = suspend.Events[:n]
		previews = nil
		apitest.ReadJSON(t, post(liToken, "/v1/status-previews", suspend), &previews)
		if previews[0].Approval != (n > 1) {
			t.Errorf("previews of %d suspensions = %+v, want approval above 1", n, previews)
		}
	}

	var p api.Proposal
	apitest.ReadJSON(t, post(liToken, "/v1/status-proposals", in), &p)
	path := "/v1/status-proposals/" + p.ID.String()
	for _, stage := range []string{"approved", "recorded"} {
		apitest.AssertProblem(t, post(wangToken, path+"/approve", "").Result(),
			http.StatusServiceUnavailable, "unknown-outcome")
		apitest.AssertProblem(t, post(liToken, path+"/reject", "").Result(), http.StatusConflict, "conflict")
		getJSON(path, &p)
		if p.Stage != stage {
			t.Errorf("stage = %s, want %s", p.Stage, stage)
		}
	}

	getJSON("/v1/status-proposals", new([]api.Proposal))
	// The proposer may finish what another officer has approved.
	apitest.ReadJSON(t, post(liToken, path+"/approve", ""), &p)
	apitest.ReadJSON(t, post(liToken, "/v1/credentials/history", api.HistoryRequest{Credential: code}), &after)
	if len(after.Events) != 1 {
		t.Fatalf("events = %+v, want one", after.Events)
	}

	if p.Stage != "recorded" {
		t.Fatalf("Stage = %q, want recorded", p.Stage)
	}

	if p.Decider != "wang" {
		t.Fatalf("Decider = %q, want wang", p.Decider)
	}

	getJSON(fmt.Sprint("/v1/status-progress/", *p.Position), new(issuing.Progress))
}

// An officer who looks a credential up learns of the open proposals about it, whichever of their
// lines name it.
func TestProposalsAboutSubjects(t *testing.T) {
	t.Parallel()
	w := newIsolatedWorld(t)
	file := filepath.Join(t.TempDir(), "access.yaml")
	token := trusttest.Must(access.AddToken(file, "li", w.OperatedIssuer.Code))
	otherToken := trusttest.Must(access.AddToken(file, "zhao", w.SigningIssuer.Code))
	server := w.NewServerWith(t, func(c *apitest.Config) {
		c.Tokens = trusttest.Must(access.OpenTokens(file))
		c.IssuingConfig.Proposals = w.Registry
	})

	propose := func(key string, numbers ...byte) trust.Digest {
		proposal := &state.OpenProposal{
			Authority:      w.OperatedIssuer.Code,
			Officer:        state.Officer{Name: "li"},
			IdempotencyKey: key,
		}
		for _, n := range numbers {
			proposal.Events = append(proposal.Events, statuslog.Event{
				Kind:    statuslog.KindCredential,
				Subject: trust.Subject{n},
				Status:  statuslog.StatusRevoked,
			})
		}

		if err := w.Registry.OpenProposal(t.Context(), proposal); err != nil {
			t.Fatal(err)
		}

		return proposal.ID()
	}

	propose("three lines", 1, 2, 3)
	propose("one line", 4)
	withdrawal := apitest.Request{
		Method: http.MethodPost,
		Path:   "/v1/status-proposals/" + propose("withdrawn", 5, 6).String() + "/reject",
		Token:  token,
	}
	apitest.ReadJSON(t, server.Send(withdrawal), new(api.Proposal))

	for name, c := range map[string]struct {
		token   string
		numbers []byte
		want    []string // each proposal's count of lines, and the lines that are returned
	}{
		"the first line":       {token, []byte{1}, []string{"3 [1]"}},
		"the last line":        {token, []byte{3}, []string{"3 [3]"}},
		"two subjects":         {token, []byte{3, 2}, []string{"3 [2 3]"}},
		"two proposals":        {token, []byte{2, 4}, []string{"1 [4]", "3 [2]"}},
		"a withdrawn proposal": {token, []byte{5}, nil},
		"no proposal":          {token, []byte{7}, nil},
		"another authority":    {otherToken, []byte{1}, nil},
	} {
		var subjects []string
		for _, n := range c.numbers {
			subjects = append(subjects, trust.Subject{n}.String())
		}

		var proposals []api.Proposal
		path := "/v1/status-proposals?subjects=" + strings.Join(subjects, ",")
		apitest.ReadJSON(t, server.Send(apitest.Request{Path: path, Token: c.token}), &proposals)

		var got []string
		for _, p := range proposals {
			var numbers []byte
			for _, e := range p.Events {
				numbers = append(numbers, e.Subject[0])
			}

			got = append(got, fmt.Sprint(p.Count, numbers))
		}

		slices.Sort(got) // proposals of the same second have no order
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: proposals = %q, want %q", name, got, c.want)
		}
	}

	for _, subjects := range []string{"", "12ab", trust.Subject{1}.String() + ","} {
		resp := server.Send(apitest.Request{Path: "/v1/status-proposals?subjects=" + subjects, Token: token})
		apitest.AssertProblem(t, resp.Result(), http.StatusBadRequest, "malformed")
	}
}
