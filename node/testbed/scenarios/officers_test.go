//go:build integration

package scenarios_test

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/issuing"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/access/login"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// An officer calls one node with one token or certificate.
type officer struct {
	t     *testing.T
	node  *nodetest.Node
	token any // a string or a *api.RequestSigner
}

// call returns "ok" or the code of the problem. It uses GET if in is nil, and repeats the request
// while the cluster is unavailable.
func (o officer) call(path string, in, out any) string {
	method := http.MethodGet
	body := []byte(nil)
	if in != nil {
		method = http.MethodPost
		body = trusttest.Must(strictjson.Marshal(in))
	}

	problem := api.Problem{}
	o.waitFor(path+" is available", func() bool {
		r := trusttest.Must(http.NewRequest(method, "http://"+o.node.APIAddress()+"/v1/"+path, bytes.NewReader(body)))
		r.Header = http.Header{"Content-Type": {"application/json"}}
		if signer, ok := o.token.(*api.RequestSigner); ok {
			var c api.Challenge
			_ = json.Unmarshal(trusttest.Must(o.node.Client.FetchRaw(o.t.Context(), "/v1/session/challenge")), &c)
			trusttest.Must(r, signer.Sign(r, body, c.Challenge, time.Now()))
		} else {
			r.Header.Set("Authorization", fmt.Sprint("Bearer ", o.token))
		}

		r.Close = true
		resp := trusttest.Must(o.node.HTTP.Do(r))
		defer resp.Body.Close()

		into := any(&problem)
		if resp.StatusCode == http.StatusOK {
			problem.Code = "ok"
			into = &out
		}

		if err := json.NewDecoder(resp.Body).Decode(into); err != nil {
			o.t.Errorf("%s: %v", path, err)
		}

		return resp.StatusCode != http.StatusServiceUnavailable
	})

	return problem.Code
}

func (o officer) waitFor(what string, done func() bool) {
	ctx, cancel := context.WithTimeout(o.t.Context(), time.Minute)
	defer cancel()
	if err := nodetest.WaitFor(ctx, what, func() (bool, error) { return done(), nil }); err != nil {
		o.t.Error(err)
	}
}

func (o officer) assertCall(code, path string, in, out any) {
	o.t.Helper()
	if got := o.call(path, in, out); got != code {
		o.t.Fatalf("%s at %s = %s, want %s", path, o.node.Name, got, code)
	}
}

// runConcurrently runs the calls concurrently and returns their results in order.
func runConcurrently(calls ...func() string) []string {
	var group sync.WaitGroup
	results := make([]string, len(calls))
	for i, call := range calls {
		group.Go(func() { results[i] = call() })
	}

	group.Wait()
	return results
}

// officers are three officers of one authority, each at another node of a province that requires
// approval.
type officers struct {
	*testing.T
	authority               *trusttest.Authority
	li, wang, zhao, foreign officer
}

// Revocations and renewals need the approval of a second person, whichever nodes the officers use.
// Of two concurrent decisions or changes, only one succeeds. assertCall takes the expected problem
// code or "ok", the API path, the request body and a target for the response.
func TestSecondOfficerApproves(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		f := nodetest.StartForTest(t, ctx, nodetest.Plan{Clusters: []nodetest.ClusterPlan{
			{
				Province:  home,
				NodeCount: 3,
				Authorities: []trusttest.AuthorityConfig{
					{ID: "police", Types: []string{licence}, Operated: true},
					{ID: "hospital", Types: []string{health}, Operated: true},
				},
			},
			{Province: elsewhere},
		}})
		nodes := f.Clusters[0].Nodes
		authorities := f.Provinces[home].Authorities
		addOfficer := func(name string, n *nodetest.Node) officer {
			return officer{
				t,
				n,
				trusttest.Must(n.AddToken(access.Principal{Name: name, Authority: authorities[0].Code})),
			}
		}

		o := officers{
			t,
			authorities[0],
			addOfficer("li", nodes[0]),
			addOfficer("wang", nodes[1]),
			addOfficer("zhao", nodes[2]),
			officer{t, nodes[0], authorities[1].Token},
		}
		draft := f.Provinces[home].DraftList()
		draft.ApprovalAbove = 100
		if err := cmp.Or(f.Publish(ctx, draft), f.PublishAll(ctx)); err != nil {
			t.Fatal(err)
		}

		for _, n := range nodes {
			o.li.waitFor("the tokens are loaded", func() bool {
				return officer{t, n, o.zhao.token}.call("authority", nil, nil) == "ok"
			})
		}

		file := filepath.Join(t.TempDir(), "wang.pem")
		certificate := trusttest.Must(login.CreateCertificate(file, "wang", 1, nodetest.Protector))
		principal := access.Principal{Name: "wang", Authority: o.authority.Code}
		if err := nodes[0].EnrolCertificate(principal, certificate); err != nil {
			t.Fatal(err)
		}

		o.wang.token = trusttest.Must(login.LoadSigner(file, home, nodetest.Protector))

		// A program's token can neither sign in nor approve.
		machine := officer{
			t,
			nodes[0],
			trusttest.Must(nodes[0].AddToken(access.Principal{
				Name:      "robot",
				Authority: o.authority.Code,
				Machine:   true,
			})),
		}
		machine.assertCall("machine", "session", struct{}{}, nil)
		machine.assertCall("machine", "status-proposals/"+trust.Digest{}.String()+"/approve", struct{}{}, nil)

		// Li makes a proposal, and cannot approve it with a second token.
		alias := officer{
			t,
			nodes[2],
			trusttest.Must(nodes[0].AddToken(access.Principal{
				Name:      "night shift",
				Person:    "LI",
				Authority: o.authority.Code,
			})),
		}
		alias.assertCall("same-officer", o.propose(o.statusChange(o.newCredential(), "revoked"))+"/approve", "", nil)
		position := o.assertRevocationNeedsSecondOfficer()
		for range 5 {
			o.assertOneOfTwoConcurrentDecisionsWins()
			o.assertOneOfTwoConcurrentChangesWins()
		}

		o.assertChangeOfOutdatedRevisionConflicts()

		// The other province is shown as having confirmed a batch only once it has that batch.
		var progress issuing.Progress
		isConfirmed := func(at officer, position uint64) bool {
			return at.call(fmt.Sprint("status-progress/", position), nil, &progress) == "ok" &&
				progress.Provinces[0].Confirmed
		}

		for _, at := range []officer{o.li, o.wang, o.zhao} {
			at.waitFor("the other province confirms", func() bool { return isConfirmed(at, position) })
		}

		otherNode := f.Clusters[1].Nodes[0]
		if state, _, err := otherNode.ProvinceState(ctx, home); err != nil || state.Log.Size <= position {
			t.Errorf("the province that confirmed has %d leaves, %v, want more than %d", state.Log.Size, err, position)
		}

		if err := otherNode.Stop(); err != nil {
			t.Fatal(err)
		}

		var receipt api.Receipt
		o.li.assertCall("ok", "status-batches", o.statusChange(o.newCredential(), "suspended"), &receipt)
		if isConfirmed(o.li, receipt.Position) {
			t.Error("progress: the stopped province has confirmed the batch")
		}

		if progress.Position != receipt.Position {
			t.Errorf("progress: Position = %v, want %v", progress.Position, receipt.Position)
		}

		if len(progress.Provinces) != 1 {
			t.Errorf("progress: len(Provinces) = %d, want 1", len(progress.Provinces))
		}

		o.li.assertCall("not-found", fmt.Sprint("status-progress/", receipt.Position+1), nil, nil)
	})
}

func (o officers) newCredential() (h api.History) {
	_, handle := o.authority.Issue()
	o.li.assertCall("ok", "credentials/history", api.HistoryRequest{Handle: hex.EncodeToString(handle[:])}, &h)
	return h
}

func (o officers) statusChange(h api.History, status string) api.Events {
	return api.Events{
		Authority: o.authority.Code,
		Revision:  h.Revision,
		Events:    []api.Event{{Subject: &h.Subject, Status: status}},
	}
}

func (o officers) assertEventCount(h api.History, want int) (now api.History) {
	o.Helper()
	o.zhao.assertCall("ok", "credentials/history", api.HistoryRequest{Subject: &h.Subject}, &now)
	if len(now.Events) != want {
		o.Fatalf("history = %+v, want %d events", now.Events, want)
	}

	return now
}

func (o officers) propose(in api.Events) (path string) {
	var p api.Proposal
	o.li.assertCall("ok", "status-proposals", in, &p)
	return "status-proposals/" + p.ID.String()
}

// assertRevocationNeedsSecondOfficer tries every way around the second officer, and returns the
// position of the approved revocation.
func (o officers) assertRevocationNeedsSecondOfficer() uint64 {
	h := o.newCredential()
	for _, e := range []api.Event{
		{Status: "吊销"},
		{Status: "04"},
		{Status: "rescinded"},
		{Status: "lapsed"},
		{Status: "superseded"},
		{Kind: "certificate", Status: "suspended"},
		{Status: "valid", Corrects: &api.Position{}},
	} {
		e.Subject = &h.Subject
		in := api.Events{
			Authority: o.authority.Code,
			Events:    []api.Event{{Subject: &trust.Subject{1}, Status: "suspended"}, e},
		}
		o.li.assertCall("approval-required", "status-batches", in, nil)
	}

	// A licence's first date needs no approval, but a renewal does.
	expiresAt := trust.TimeOf(time.Now().AddDate(0, 0, 20))
	expiry := api.Event{Subject: &trust.Subject{0xe1}, Status: "valid", Expires: expiresAt}
	o.li.assertCall("ok", "status-batches", api.Events{Authority: o.authority.Code, Events: []api.Event{expiry}}, nil)
	expiry.Expires = expiry.Expires.Add(time.Hour)
	renewal := api.Events{Authority: o.authority.Code, Events: []api.Event{expiry}}
	o.li.assertCall("approval-required", "status-batches", renewal, nil)

	path := o.propose(o.statusChange(h, "revoked"))
	// A repetition leaves li the proposer.
	o.wang.assertCall("ok", "status-proposals", o.statusChange(h, "revoked"), nil)
	o.wang.assertCall("conflict", "status-proposals", o.statusChange(h, "cancelled"), nil)
	officer{o.T, o.wang.node, o.li.token}.assertCall("same-officer", path+"/approve", "", nil)
	o.foreign.assertCall("not-found", path+"/approve", "", nil)
	o.foreign.assertCall("not-found", path, nil, nil)
	o.assertEventCount(h, 0)

	var p api.Proposal
	got := runConcurrently(
		func() string { return o.wang.call(path+"/approve", "", &p) },
		func() string { return o.zhao.call(path+"/approve", "", nil) },
	)
	if !slices.Equal(got, []string{"ok", "ok"}) {
		o.Fatalf("two approvals: results = %v, want both ok", got)
	}

	if p.Stage != "recorded" {
		o.Fatalf("two approvals: Stage = %q, want recorded", p.Stage)
	}

	if p.Proposer != "li" {
		o.Fatalf("two approvals: Proposer = %q, want li", p.Proposer)
	}

	o.li.assertCall("conflict", path+"/reject", "", nil)
	var previews []api.EventPreview
	in := o.statusChange(o.assertEventCount(h, 1), "valid")
	in.Events = append(in.Events, api.Event{Handle: "1", Status: "valid"})
	o.li.assertCall("ok", "status-previews", in, &previews)
	if previews[0].Status != statuslog.StatusRevoked {
		o.Errorf("previewed status after reinstating = %v, want %v", previews[0].Status, statuslog.StatusRevoked)
	}

	if previews[1].Fault == "" {
		o.Error("the preview of an invalid handle has no fault")
	}

	return *p.Position
}

func (o officers) assertOneOfTwoConcurrentDecisionsWins() {
	h := o.newCredential()
	path := o.propose(o.statusChange(h, "revoked"))
	got := runConcurrently(
		func() string { return o.zhao.call(path+"/reject", "", nil) },
		func() string { return o.wang.call(path+"/approve", "", nil) },
	)
	if !slices.Contains(got, "ok") || !slices.Contains(got, "conflict") {
		o.Fatalf("rejection and approval at once = %v, want one conflict", got)
	}

	o.assertEventCount(h, slices.Index(got, "ok"))
}

func (o officers) assertOneOfTwoConcurrentChangesWins() {
	h := o.newCredential()
	in := []api.Events{o.statusChange(h, "suspended"), o.statusChange(h, "not-active")}
	got := runConcurrently(
		func() string { return o.li.call("status-batches", in[0], nil) },
		func() string { return o.wang.call("status-batches", in[1], nil) },
	)
	if !slices.Contains(got, "ok") || !slices.Contains(got, "key-reused") {
		o.Fatalf("two changes at once = %v, want one rejected", got)
	}

	o.zhao.assertCall("ok", "status-batches", in[slices.Index(got, "ok")], nil)
	o.assertEventCount(h, 1)
}

func (o officers) assertChangeOfOutdatedRevisionConflicts() {
	h := o.newCredential()
	o.wang.assertCall("ok", "status-batches", o.statusChange(api.History{Subject: h.Subject}, "suspended"), nil)
	o.li.assertCall("conflict", "status-batches", o.statusChange(h, "valid"), nil)
	o.li.assertCall("conflict", "status-proposals", o.statusChange(h, "revoked"), nil)
	o.assertEventCount(h, 1)
}
