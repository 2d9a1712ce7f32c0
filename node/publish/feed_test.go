package publish_test

import (
	"context"
	"net/http"
	"reflect"
	"sync"
	"testing"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/publish/feed"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/auditlog"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/node/testbed/sample"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A waitHookReader calls onWait when a request begins to wait.
type waitHookReader struct {
	route.RegistryReader
	onWait func()
}

func (r waitHookReader) Changed() <-chan struct{} {
	defer r.onWait()
	return r.RegistryReader.Changed()
}

// A reader reaches the end of the feed and waits for a change. All tokens are removed as soon as
// the wait begins.
func TestFeedEndsWithItsToken(t *testing.T) {
	w := apitest.SharedWorld(t)
	tokens := access.NewTokens(nil) // those of the world are shared
	tokens.Set(access.SettingsInfo{}, []access.Principal{trusttest.Must(w.Tokens.Principal(w.SigningIssuerToken))})
	server := w.NewServerWith(t, func(c *apitest.Config) {
		apitest.WithFeature(t, feed.Feature(), w.NewFeatureHost())(c)
		c.Tokens = tokens
		c.RegistryReader = waitHookReader{
			RegistryReader: c.RegistryReader,
			onWait:         func() { tokens.Set(access.SettingsInfo{}, nil) },
		}
	})

	page := api.ChangePage{More: true}
	for page.More {
		path := "/v1/feed/310000?after=" + page.Next
		page = api.ChangePage{}
		apitest.ReadJSON(t, server.Send(apitest.Request{Path: path, Token: w.SigningIssuerToken}), &page)
	}

	got := server.Send(apitest.Request{Path: "/v1/feed/310000?wait=1&after=" + page.Next, Token: w.SigningIssuerToken})
	if got.Code != http.StatusUnauthorized {
		t.Errorf("status %d after the token was removed during the wait, want 401", got.Code)
	}
}

// A reader waits at the end of the change feed, and gets a revocation that is made during the wait.
// Once the server shuts down, a waiting read returns an empty page.
func TestFeedWaitsForAChange(t *testing.T) {
	w := apitest.SharedWorld(t)
	_, handle := apitest.Issue(t, w.OperatedIssuer)
	var writer sync.WaitGroup
	defer writer.Wait()

	revoke := func() {
		if _, err := w.SetStatus(t.Context(), w.OperatedIssuer, statuslog.StatusRevoked, handle); err != nil {
			t.Error(err)
		}
	}

	server := w.NewServerWith(t, func(c *apitest.Config) {
		apitest.WithFeature(t, feed.Feature(), w.NewFeatureHost())(c)
		c.RegistryReader = waitHookReader{
			RegistryReader: c.RegistryReader,
			onWait:         sync.OnceFunc(func() { writer.Go(revoke) }),
		}
	})

	readFeed := func(query string) (p api.ChangePage) {
		request := apitest.Request{Path: "/v1/feed/310000?" + query, Token: w.SigningIssuerToken}
		apitest.ReadJSON(t, server.Send(request), &p)
		return p
	}

	page := readFeed("")
	for page.More {
		page = readFeed("after=" + page.Next)
	}

	page = readFeed("wait=30&after=" + page.Next)
	changes := page.Changes
	if len(changes) != 1 {
		t.Fatalf("len(changes) = %d, want 1", len(changes))
	}

	if want := apitest.RevocationEvents(handle)[0].Subject; changes[0].Subject != want {
		t.Errorf("Subject = %v, want %v", changes[0].Subject, want)
	}

	if changes[0].Status != statuslog.StatusRevoked {
		t.Errorf("changes[0].Status = %v, want %v", changes[0].Status, statuslog.StatusRevoked)
	}

	if page.Reset != "" {
		t.Errorf("page.Reset = %q, want none", page.Reset)
	}

	if err := server.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}

	if end := readFeed("wait=30&after=" + page.Next); len(end.Changes) != 0 || end.Next != page.Next {
		t.Errorf("page during a shutdown %+v, want an empty one", end)
	}
}

// countingAudit counts the entries that are queued. A durable one panics.
type countingAudit struct {
	route.AuditLog
	entries int
}

func (a *countingAudit) Add(auditlog.Entry) { a.entries++ }

// An authority with one status batch polls for its batches three times. Only the first poll returns
// anything, and only that poll reaches the audit log.
func TestEmptyPollsAreNotAudited(t *testing.T) {
	w := apitest.SharedWorld(t)
	audit := new(countingAudit)
	_, handle := apitest.Issue(t, w.OperatedIssuer)
	if _, err := w.SetStatus(t.Context(), w.OperatedIssuer, statuslog.StatusRevoked, handle); err != nil {
		t.Fatal(err)
	}

	server := w.NewServerWith(t, func(c *apitest.Config) {
		apitest.WithFeature(t, feed.Feature(), w.NewFeatureHost())(c)
		c.AuditLog = audit
	})

	var page api.AuthorityBatchPage
	for range 3 {
		apitest.ReadJSON(t, server.Send(apitest.Request{
			Path:  "/v1/authority/batches?after=" + page.Next,
			Token: w.OperatedIssuerToken,
		}), &page)
	}

	if audit.entries != 1 {
		t.Errorf("three polls left %d audit entries, want one for the batch", audit.entries)
	}
}

type busyLeader struct{ route.ConsistencyWaiter }

func (busyLeader) Linearize(context.Context) error { return consensus.ErrBusy }

// The node belongs to 310000, and cannot catch up because its leader is busy. Each request is sent
// with a token, and then without one.
func TestFeedRejections(t *testing.T) {
	w := apitest.SharedWorld(t)
	server := w.NewServerWith(t, func(c *apitest.Config) {
		apitest.WithFeature(t, feed.Feature(), w.NewFeatureHost())(c)
		c.Consistency = busyLeader{c.Consistency}
	})

	for path, want := range map[string]int{
		"310000?limit=0":    http.StatusBadRequest,
		"310000?limit=1001": http.StatusBadRequest,
		"310000?only=x":     http.StatusBadRequest,
		"310000?wait=31":    http.StatusBadRequest,
		"310000?after=7":    http.StatusBadRequest,
		"x":                 http.StatusBadRequest,
		"650000":            http.StatusForbidden,
		// A node that may be behind must not reset a reader.
		"310000?after=1.0.99999999.1.0000000000000001": http.StatusServiceUnavailable,
	} {
		got := server.Send(apitest.Request{Path: "/v1/feed/" + path, Token: w.SigningIssuerToken})
		if got.Code != want {
			t.Errorf("%s: status %d %s, want %d", path, got.Code, got.Body, want)
		}

		withoutToken := apitest.Request{Path: "/v1/feed/" + path}
		apitest.AssertProblem(t, server.Send(withoutToken).Result(), http.StatusUnauthorized,
			"unauthorized")
	}
}

// Only the first page after a change names the authorities that have PositiveSince in the trust
// list. A nil map means no change, and an empty map means that none is left.
func TestFeedNamesPositiveAuthoritiesOncePerTrustList(t *testing.T) {
	w := apitest.SharedWorld(t)
	server := w.NewServerWith(t, apitest.WithFeature(t, feed.Feature(), w.NewFeatureHost()))
	cursor := ""
	assertNextPagePositive := func(want map[string]trust.Time) {
		t.Helper()
		var page api.ChangePage
		request := apitest.Request{Path: "/v1/feed/310000?after=" + cursor, Token: w.SigningIssuerToken}
		apitest.ReadJSON(t, server.Send(request), &page)
		if !reflect.DeepEqual(page.Positive, want) {
			t.Errorf("positive = %#v, want %#v", page.Positive, want)
		}

		cursor = page.Next
	}

	publishPositiveSince := func(since trust.Time) {
		last := w.Registry.View().Provinces[sample.Code].List
		raw := w.SignList(last.Number+1, last.Digest, func(l *list.List) {
			for i := range l.Anchors {
				if l.Anchors[i].Authority == w.OperatedIssuer.Code {
					l.Anchors[i].StatusCoverage.PositiveSince = since
				}
			}
		})
		trusttest.Must(0, w.Registry.PublishTrustList(t.Context(), raw))
	}

	const since trust.Time = 2_000_000_000
	assertNextPagePositive(nil)
	publishPositiveSince(since)
	assertNextPagePositive(map[string]trust.Time{w.OperatedIssuer.Code: since})
	assertNextPagePositive(nil)
	publishPositiveSince(0)
	assertNextPagePositive(map[string]trust.Time{})
	assertNextPagePositive(nil)
}
