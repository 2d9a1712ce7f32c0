package scenarios_test

import (
	"context"
	"encoding/hex"
	"errors"
	"math/big"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// twoIssuers is one node whose province has a store and two more authorities of the store's type.
type twoIssuers struct {
	*testing.T
	ctx              context.Context
	f                *nodetest.Federation
	node             *nodetest.Node
	issuerA, issuerB *trusttest.Authority
}

func startTwoIssuers(t *testing.T, ctx context.Context) twoIssuers {
	types := []string{nodetest.LicenceType}
	f := nodetest.StartForTest(t, ctx, nodetest.Plan{
		EnableQueries: true,
		Clusters: []nodetest.ClusterPlan{{
			Province:     home,
			StoreDialect: "gbt36906",
			Authorities: []trusttest.AuthorityConfig{
				{ID: "a", Types: types, Operated: true},
				{ID: "b", Types: types, Operated: true},
			},
		}},
	})
	w := twoIssuers{t, ctx, f, f.Nodes()[0], f.Provinces[home].Authorities[0], f.Provinces[home].Authorities[1]}
	w.publishTrustList(func(*list.List) {})
	return w
}

func (w twoIssuers) publishTrustList(change func(*list.List)) {
	w.Helper()
	l := w.f.Provinces[home].DraftList()
	change(l)
	if err := errors.Join(w.f.Publish(w.ctx, l), w.f.WaitForLists(w.ctx, w.node)); err != nil {
		w.Fatal(err)
	}
}

func (w twoIssuers) pushEvent(by *trusttest.Authority, key string, e api.Event) (api.Receipt, error) {
	return w.node.Client.PushEventsOnce(w.ctx, by.Token, key, api.Events{Authority: by.Code, Events: []api.Event{e}})
}

func (w twoIssuers) assertFinding(when, text string, reason verdict.Finding) {
	w.Helper()
	if v := verifyAt(w.T, w.ctx, w.node, verdict.Request{Credential: text}); !v.HasFinding(reason) {
		w.Errorf("%s: the verdict is %s, want %s", when, describeVerdict(v), reason)
	}
}

func (w twoIssuers) assertRefused(what string, err error, code string) {
	w.Helper()
	if p, ok := errors.AsType[*client.ProblemError](err); !ok || p.Code != code {
		w.Errorf("%s = %v, want %s", what, err, code)
	}
}

// A trust list excludes earlier revocations, which puts them in doubt. Neither an older CRL nor a
// single officer can clear the doubt.
func TestADoubtIsNotClearedCheaply(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		w := startTwoIssuers(t, ctx)
		p := w.f.Provinces[home]
		now := trust.TimeOf(time.Now())
		stolen, _ := w.issuerA.Issue()
		older := p.CA.SignCRL(certs.CRLTemplate{
			Number:     big.NewInt(1),
			ThisUpdate: now - 600,
			NextUpdate: now + trusttest.Day,
		})
		newer := p.CA.SignCRL(certs.CRLTemplate{
			Number:     big.NewInt(2),
			ThisUpdate: now - 60,
			NextUpdate: now + trusttest.Day,
			Entries: []certs.RevokedEntry{
				{
					SerialDER:      w.issuerA.Certificate.SerialDER,
					RevokedAt:      now - 60,
					InvalidityDate: now - trusttest.Day,
					Reason:         certs.KeyCompromise,
				},
			},
		})
		trusttest.Must(w.node.Client.ImportCRL(w.ctx, w.issuerA.Token, newer))
		revoked, handle := w.issuerB.Issue()
		event := api.Event{Handle: hex.EncodeToString(handle[:]), Status: "revoked"}
		last := trusttest.Must(w.pushEvent(w.issuerB, "revocation", event))

		// Trust the operator's key only for later log positions, and turn on approval by a second
		// officer.
		w.publishTrustList(func(l *list.List) {
			l.OperatorStatusKeys = []list.StatusKey{{Key: p.OperatorKey().Public(), From: last.Position + 1}}
			l.ApprovalAbove = 100
		})

		trusttest.Must(w.node.Client.ImportCRL(w.ctx, w.issuerB.Token, older))
		w.assertFinding("after an older CRL", stolen, verdict.StatusInDoubt)
		trusttest.Must(w.node.Client.ImportCRL(w.ctx, w.issuerA.Token, newer))
		w.assertFinding("after the same CRL again", stolen, verdict.CertificateRevoked)

		event.Status = "valid"
		_, err := w.pushEvent(w.issuerB, "lift", event)
		w.assertRefused("a lift by one officer", err, "approval-required")
		w.assertFinding("after that", revoked, verdict.StatusInDoubt)
	})
}

// Authority B cannot revoke, look up or issue a licence whose identifier names authority A. It can
// send an event about an unlisted authority's identifier, but that does not decide the status.
func TestOneAuthorityOwnsAnIdentifier(t *testing.T) {
	t.Parallel()
	nodetest.RunInBubble(t, func(t *testing.T, ctx context.Context) {
		w := startTwoIssuers(t, ctx)
		id := trusttest.Must(identifier.NewLicence(nodetest.LicenceType, w.issuerA.Code, "X1", 1)).Text()
		_, err := w.pushEvent(w.issuerB, "foreign", api.Event{Identifier: id, Status: "revoked"})
		w.assertRefused("an event about another's identifier", err, "malformed")
		lookUp := api.StatusRequest{Province: home, Identifier: id}
		_, err = w.node.Client.LookupStatus(w.ctx, w.issuerB.Token, lookUp)
		w.assertRefused("a lookup of it", err, "unknown-authority")

		claims := w.issuerB.Claims()
		handle := trusttest.Must(w.node.Client.LookupStatus(w.ctx, w.issuerA.Token, lookUp)).Handle
		copy(claims.Handle[:], trusttest.Must(hex.DecodeString(handle)))
		claims.Fields = []credential.Claim{{Name: "证照标识", Value: id}}
		w.assertFinding("a code with it", w.issuerB.Encode(claims), verdict.AuthorityMismatch)

		unlistedAuthority := trusttest.AuthorityCode(home, 77)
		id = trusttest.Must(identifier.NewLicence(nodetest.LicenceType, unlistedAuthority, "X1", 1)).Text()
		trusttest.Must(w.pushEvent(w.issuerB, "unlisted", api.Event{Identifier: id, Status: "revoked"}))
		query := api.Query{Operation: query.OpStatus, Identifier: id, Province: home}
		a := trusttest.Must(w.node.Client.Query(w.ctx, w.f.Requesters[home].Token, query))
		if a.Status == "revoked" || a.Status == "active" {
			t.Errorf("the status of an identifier that either authority may have issued = %q, want none", a.Status)
		}
	})
}
