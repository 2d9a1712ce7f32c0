package node_test

import (
	"context"
	"crypto/rand"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/localnet/nodetest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/sdjwt"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/tokenstatus"
	"github.com/hutong-project/hutong/trust/trusttest"
	"github.com/hutong-project/hutong/trust/trusttest/tier"
	"github.com/hutong-project/hutong/trust/verdict"
)

// TestStatusListReachesTheOtherProvince: an issuer keeps statuses in a list on its own server. The province that lists it fetches the list, and the
// other one, which never calls the server, judges by it.
func TestStatusListReachesTheOtherProvince(t *testing.T) {
	tier.Integration.Require(t)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	p := startPair(t, ctx, 1)
	var token atomic.Pointer[[]byte]
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if raw := token.Load(); raw != nil {
			_, _ = w.Write(*raw)
			return
		}
		http.NotFound(w, r)
	}))
	defer server.Close()
	address := server.URL + "/lists/1"
	allowServer(t, p.here, server)

	next := p.lists.DraftList()
	i := slices.IndexFunc(next.Anchors, func(a list.Anchor) bool { return a.ID == p.police.ID })
	a := &next.Anchors[i]
	a.Formats, a.StatusCoverage = append(slices.Clone(a.Formats), sdjwt.Format), list.Coverage{Kind: list.CoverageNone}
	a.StatusLists = []list.StatusList{{URI: address}}
	if err := p.Publish(ctx, next); err != nil {
		t.Fatal(err)
	}
	if err := p.WaitLists(ctx, p.there); err != nil {
		t.Fatal(err)
	}
	judge := func(n *nodetest.Node, place int) *verdict.Verdict {
		t.Helper()
		v, err := n.Client.Verify(ctx, verdict.Request{Credential: placed(t, p.police, address, place)})
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
	if v := judge(p.there, 3); v.Result != verdict.Indeterminate || !v.Has(verdict.StatusListMissing) {
		t.Errorf("before the server has a list: %s %v, want %s", v.Result, v.Reasons, verdict.StatusListMissing)
	}
	err := nodetest.Until(ctx, "the node names the missing list", func() (bool, error) {
		_, text, err := p.here.Client.Ready(ctx)
		return strings.Contains(text, fmt.Sprintf("[!] status list %s of %s is missing; ", address, home)), err
	})
	if err != nil {
		t.Error(err)
	}

	l := &tokenstatus.List{Address: address, Issued: trust.TimeOf(time.Now()), TTL: time.Hour, Bits: 2, Packed: make([]byte, 4)}
	l.Set(4, tokenstatus.Invalid)
	raw, err := l.CWT(tokenstatus.SM2Signer(p.police.Key))
	if err != nil {
		t.Fatal(err)
	}
	token.Store(&raw)
	for _, n := range []*nodetest.Node{p.here, p.there} {
		err := nodetest.Until(ctx, "the list is at "+n.Name, func() (bool, error) { return !judge(n, 3).Has(verdict.StatusListMissing), nil })
		if err != nil {
			t.Fatal(err)
		}
		if v := judge(n, 3); v.Result != verdict.Valid {
			t.Errorf("at %s place 3 is %s %v, want valid", n.Name, v.Result, v.Reasons)
		}
		if v := judge(n, 4); v.Result != verdict.Invalid || !v.Has(verdict.CredentialRevoked) {
			t.Errorf("at %s place 4 is %s %v, want %s", n.Name, v.Result, v.Reasons, verdict.CredentialRevoked)
		}
		if v := judgeOffline(t, n, placed(t, p.police, address, 3), 0); v.Result != verdict.Valid {
			t.Errorf("with a pack of %s place 3 is %s %v, want valid", n.Name, v.Result, v.Reasons)
		}
		if v := judgeOffline(t, n, placed(t, p.police, address, 4), 0); v.Result != verdict.Indeterminate || !v.Has(verdict.AskOnline) {
			t.Errorf("with a pack of %s place 4 is %s %v, want %s", n.Name, v.Result, v.Reasons, verdict.AskOnline)
		}
	}
}

// allowServer lets a node fetch status lists from a server on this machine, which takes a restart.
func allowServer(t *testing.T, n *nodetest.Node, server *httptest.Server) {
	t.Helper()
	if err := n.Stop(); err != nil {
		t.Fatal(err)
	}
	ca := n.ConfigFile + ".ca.pem"
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(n.ConfigFile)
	if err != nil {
		t.Fatal(err)
	}
	text = fmt.Appendf(text, "\nstatusLists:\n  allow: [127.0.0.0/8]\n  ca: %s\n", ca)
	if err := os.WriteFile(n.ConfigFile, text, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := n.Start(); err != nil {
		t.Fatal(err)
	}
}

// placed returns a credential of a that refers to a slot in a status list.
func placed(t *testing.T, a *trusttest.Authority, address string, place int) string {
	t.Helper()
	status, err := strictjson.ReadValue(fmt.Appendf(nil, `{"status_list":{"idx":%d,"uri":%q}}`, place, address))
	if err != nil {
		t.Fatal(err)
	}
	c := a.Claims()
	token, err := sdjwt.Issue(rand.Reader, sdjwt.Contents{
		Province: c.Province, Anchor: c.Anchor, Type: c.Type, Authority: c.Authority, Handle: c.Handle, Issued: c.Issued, Expires: c.Expires,
		Open: []strictjson.Member{{Name: "status", Value: status}},
	}, a.Key)
	if err != nil {
		t.Fatal(err)
	}
	return string(token)
}
