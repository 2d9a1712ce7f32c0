package httpapi_test

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"testing"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/issuing"
	"github.com/hutong-project/hutong/node/publish/lists"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/server/operate"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/trust"
)

// TestOverload checks that a write gets 503 with Retry-After and has no effect if the cluster is
// busy or its body quota is exhausted.
func TestOverload(t *testing.T) {
	w := apitest.SharedWorld(t)
	path := filepath.Join(t.TempDir(), "access.yaml")
	operator := apitest.Must[string](t)(access.AddOperatorToken(path, "operator"))
	authority := apitest.Must[string](t)(access.AddToken(path, "own", w.SigningIssuer.Code))
	operated := apitest.Must[string](t)(access.AddToken(path, "operated", w.OperatedIssuer.Code))
	busy := fmt.Errorf("%w: 4096 writes are waiting", consensus.ErrBusy)
	writer := &registryWriter{failingWriter{busy}, failingWriter{busy}}
	server := w.NewServerWith(t, func(cfg *apitest.Config) {
		cfg.Tokens = apitest.Must[*access.Tokens](t)(access.OpenTokens(path))
		cfg.IssuingConfig.StatusLog = writer
		cfg.Lists = writer
		cfg.OperateConfig.Membership = busyCluster{err: busy}
	})

	_, handle := apitest.Issue(t, w.SigningIssuer)
	signed := string(w.SigningIssuer.SignBatch(1, apitest.RevocationEvents(handle)...))
	events := fmt.Sprintf(`{"authority":%q,"events":[{"handle":"%x","status":"revoked"}]}`,
		w.OperatedIssuer.Code, handle)
	national := string(w.NextNational())
	list := string(w.SignList(currentList(w).List.Number+1, currentList(w).Digest, nil))
	for _, c := range []struct {
		in    apitest.Request
		quota *route.BodyQuota
	}{
		{
			in: apitest.Request{
				Path:        apitest.BatchesPath,
				ContentType: api.BatchMediaType,
				Token:       authority,
				Body:        signed,
			},
			quota: server.Shared.TokenBodyQuota,
		},
		{
			in: apitest.Request{
				Path:        apitest.BatchesPath,
				ContentType: route.JSONMediaType,
				Token:       operated,
				Body:        events,
			},
			quota: server.Shared.TokenBodyQuota,
		},
		{
			in:    apitest.Request{Path: "/v1/national-list", ContentType: route.JSONMediaType, Body: national},
			quota: server.Shared.ListBodyQuota,
		},
		{
			in:    apitest.Request{Path: "/v1/trust-lists", ContentType: route.JSONMediaType, Body: list},
			quota: server.Shared.ListBodyQuota,
		},
		{
			in: apitest.Request{
				Path:        "/v1/cluster/join-tokens",
				ContentType: route.JSONMediaType,
				Token:       operator,
				Body:        `{"seconds":60}`,
			},
		},
		{
			in: apitest.Request{
				Path:        "/v1/cluster/promote",
				ContentType: route.JSONMediaType,
				Token:       operator,
				Body:        `{"id":"n2"}`,
			},
		},
		{
			in: apitest.Request{
				Path:        "/v1/cluster/demote",
				ContentType: route.JSONMediaType,
				Token:       operator,
				Body:        `{"id":"n2"}`,
			},
		},
		{
			in: apitest.Request{
				Path:        "/v1/cluster/remove",
				ContentType: route.JSONMediaType,
				Token:       operator,
				Body:        `{"id":"n2"}`,
			},
		},
		{
			in: apitest.Request{
				Path:        "/v1/cluster/transfer-leader",
				ContentType: route.JSONMediaType,
				Token:       operator,
				Body:        `{"id":"n2"}`,
			},
		},
		{
			in: apitest.Request{
				Path:        "/v1/cluster/join",
				ContentType: route.JSONMediaType,
				Token:       "a join token",
				Body:        `{"id":"n2","address":"a:1"}`,
			},
		},
	} {
		c.in.Method = http.MethodPost
		apitest.AssertProblem(t, server.Send(c.in).Result(), http.StatusServiceUnavailable, "busy")
		if c.quota == nil {
			continue
		}

		if usedBytes, _ := c.quota.Usage(); usedBytes != 0 {
			t.Errorf("%s: %d bytes are held after the answer, want none", c.in.Path, usedBytes)
		}

		// Use the real registry, which is not busy, and leave one byte too little of the quota.
		writer.StatusLog = w.Registry
		writer.Publisher = w.Registry
		release := reserveQuota(t, c.quota, c.quota.Limit()-len(c.in.Body)+1)
		before := w.RegistryState()
		apitest.AssertProblem(t, server.Send(c.in).Result(), http.StatusServiceUnavailable, "busy")
		if after := w.RegistryState(); after != before {
			t.Errorf("%s: the registry holds %+v, want what it held: %+v", c.in.Path, after, before)
		}

		release()
		writer.StatusLog = failingWriter{busy}
		writer.Publisher = failingWriter{busy}
	}
}

// A registryWriter lets a test replace the parts that a running server writes to.
type registryWriter struct {
	issuing.StatusLog
	lists.Publisher
}

// reserveQuota claims n bytes of a quota for other addresses.
func reserveQuota(t *testing.T, quota *route.BodyQuota, n int) (release func()) {
	t.Helper()
	var claims []*route.Reservation
	for host := 1; n > 0; host++ {
		share := min(n, quota.Limit()/4)
		claim := quota.NewReservation(&http.Request{RemoteAddr: fmt.Sprintf("203.0.113.%d:1", host)})
		if err := claim.Reserve(share); err != nil {
			t.Fatal(err)
		}

		claims = append(claims, claim)
		n -= share
	}

	return func() {
		for _, claim := range claims {
			claim.Release()
		}
	}
}

// A busyCluster rejects the changes of its members.
type busyCluster struct {
	operate.Membership
	err error
}

func (c busyCluster) AddJoinToken(context.Context, trust.Digest, trust.Time) error      { return c.err }
func (c busyCluster) Join(context.Context, trust.Digest, consensus.JoiningMember) error { return c.err }
func (c busyCluster) Promote(context.Context, string, bool) error                       { return c.err }
func (c busyCluster) Demote(context.Context, string, bool) error                        { return c.err }
func (c busyCluster) Remove(context.Context, string, bool, bool) error                  { return c.err }
func (c busyCluster) TransferLeader(context.Context, string) error                      { return c.err }
