package httpapi_test

import (
	"context"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// fakeMembership records its calls and returns err.
type fakeMembership struct {
	calls   []string
	digest  trust.Digest
	expires trust.Time
	err     error
}

func (c *fakeMembership) recordCall(what ...string) error {
	c.calls = append(c.calls, strings.Join(what, " "))
	return c.err
}

func (c *fakeMembership) Nodes(context.Context) ([]api.ClusterNode, error) {
	return []api.ClusterNode{{ID: "n1", Voter: true, Leader: true}}, c.recordCall("nodes")
}

func (c *fakeMembership) AddJoinToken(_ context.Context, d trust.Digest, expires trust.Time) error {
	c.digest = d
	c.expires = expires
	return c.recordCall("token")
}

func (c *fakeMembership) Join(_ context.Context, d trust.Digest, m consensus.JoiningMember) error {
	c.digest = d
	return c.recordCall("join", m.ID, m.Address)
}

func (c *fakeMembership) Promote(_ context.Context, id string, force bool) error {
	return c.recordCall("promote", id, describeForce(force))
}

func (c *fakeMembership) Demote(_ context.Context, id string, force bool) error {
	return c.recordCall("demote", id, describeForce(force))
}

func (c *fakeMembership) Remove(_ context.Context, id string, force, loseRecords bool) error {
	if loseRecords {
		id += " with its records"
	}

	return c.recordCall("remove", id, describeForce(force))
}

func (c *fakeMembership) TransferLeader(_ context.Context, id string) error {
	return c.recordCall("transfer", id)
}

func (c *fakeMembership) Versions(context.Context) (consensus.ClusterVersions, error) {
	return consensus.ClusterVersions{InForce: 1, Nodes: []consensus.NodeVersion{{ID: "n1", Newest: 1}}}, c.err
}

func (c *fakeMembership) GiveUpOnProvince(context.Context, trust.Province) error {
	return c.recordCall("give-up")
}

func (c *fakeMembership) AcknowledgeLoss(context.Context, trust.Time, string) error {
	return c.recordCall("loss")
}

func (c *fakeMembership) FinalizeUpgrade(context.Context) error { return c.recordCall("finalize") }

func (c *fakeMembership) Move(_ context.Context, id, address string) error {
	return c.recordCall("move", id, address)
}

func describeForce(force bool) string {
	if force {
		return "force"
	}

	return "gently"
}

// TestMembers checks that only operators change members and that malformed requests have no effect.
// The fake records each call as text, in which "gently" means without force.
func TestMembers(t *testing.T) {
	w := apitest.SharedWorld(t)
	path := filepath.Join(t.TempDir(), "access.yaml")
	authority := apitest.Must[string](t)(access.AddToken(path, "own", w.SigningIssuer.Code))
	operator := apitest.Must[string](t)(access.AddOperatorToken(path, "operator"))
	c := &fakeMembership{}
	server := w.NewServerWith(t, func(cfg *apitest.Config) {
		cfg.Tokens = apitest.Must[*access.Tokens](t)(access.OpenTokens(path))
		cfg.OperateConfig.Membership = c
	})

	post := func(path, token, body string) apitest.Request {
		return apitest.Request{
			Method:      http.MethodPost,
			Path:        "/v1/cluster/" + path,
			ContentType: "application/json",
			Token:       token,
			Body:        body,
		}
	}

	for _, test := range []struct {
		request  apitest.Request
		wantCall string
	}{
		{apitest.Request{Path: "/v1/cluster/members", Token: operator}, "nodes"},
		{post("promote", operator, `{"id":"n2"}`), "promote n2 gently"},
		{post("demote", operator, `{"id":"n2","force":true}`), "demote n2 force"},
		{post("remove", operator, `{"id":"n2","force":false}`), "remove n2 gently"},
		{post("remove", operator, `{"id":"n2","loseRecords":true}`), "remove n2 with its records gently"},
		{post("transfer-leader", operator, `{"id":""}`), "transfer "},
		{post("upgrade", operator, `{}`), "finalize"},
		{post("move", operator, `{"id":"n2","address":"10.0.0.2:7101"}`), "move n2 10.0.0.2:7101"},
		{post("join-tokens", operator, `{"seconds":60}`), "token"},
	} {
		c.calls = nil
		got := server.Send(test.request)
		if got.Code != http.StatusOK || !slices.Equal(c.calls, []string{test.wantCall}) {
			t.Errorf("%s = %d %s and asks for %q, want 200 and %q",
				test.request.Path, got.Code, got.Body, c.calls, test.wantCall)
		}

		c.calls = nil
		for token, status := range map[string]int{
			"":          http.StatusUnauthorized,
			"ht_nobody": http.StatusUnauthorized,
			authority:   http.StatusForbidden,
		} {
			refused := test.request
			refused.Token = token
			code := map[int]string{http.StatusUnauthorized: "unauthorized", http.StatusForbidden: "forbidden"}[status]
			apitest.AssertProblem(t, server.Send(refused).Result(), status, code)
		}

		if test.request.Method == http.MethodPost {
			for _, body := range []string{
				"", "{}", `{"id":7}`, `{"id":"n2","more":1}`, `{"seconds":0}`, `{"seconds":86401}`,
				`{"seconds":-1}`,
			} {
				if test.wantCall == "finalize" && (body == "" || body == "{}") {
					continue // it has no parameters
				}

				bad := test.request
				bad.Body = body
				apitest.AssertProblem(t, server.Send(bad).Result(), http.StatusBadRequest, "malformed")
			}

			large := test.request
			large.Body = `{"id":"` + strings.Repeat("n", 4<<10) + `"}` // the routes accept 4 KiB
			apitest.AssertProblem(t, server.Send(large).Result(), http.StatusRequestEntityTooLarge, "too-large")
		}

		if c.calls != nil {
			t.Errorf("%s: what was refused asked for %q", test.request.Path, c.calls)
		}
	}

	for code, status := range map[trust.RefusalCode]int{
		trust.UnknownMember: http.StatusNotFound,
		trust.NoQuorum:      http.StatusConflict,
		trust.Behind:        http.StatusConflict,
	} {
		c.err = trust.Refuse(code, "because")
		apitest.AssertProblem(t, server.Send(post("remove", operator, `{"id":"n2"}`)).Result(), status, string(code))
	}
}

// TestJoin checks that a node joins with an issued token and that the cluster receives only its digest.
func TestJoin(t *testing.T) {
	w := apitest.SharedWorld(t)
	path := filepath.Join(t.TempDir(), "access.yaml")
	operator := apitest.Must[string](t)(access.AddOperatorToken(path, "operator"))
	c := &fakeMembership{}
	server := w.NewServerWith(t, func(cfg *apitest.Config) {
		cfg.Tokens = apitest.Must[*access.Tokens](t)(access.OpenTokens(path))
		cfg.OperateConfig.Membership = c
	})

	request := apitest.Request{
		Method:      http.MethodPost,
		Path:        "/v1/cluster/join-tokens",
		ContentType: "application/json",
		Token:       operator,
		Body:        `{"seconds":60}`,
	}
	var joinToken api.JoinToken
	apitest.ReadJSON(t, server.Send(request), &joinToken)
	if want := sm3.Sum([]byte(joinToken.Token)); c.digest != want || c.expires != joinToken.Expires {
		t.Errorf("the cluster has %s until %s, want the digest of the token, %s, until %s",
			c.digest, c.expires, want, joinToken.Expires)
	}

	if left := joinToken.Expires - trust.TimeOf(time.Now()); left < 50 || left > 61 {
		t.Errorf("the token is good for %d s, want about 60", left)
	}

	request.Path = "/v1/cluster/join"
	request.Token = joinToken.Token
	request.Body = `{"id":"n4","address":"127.0.0.1:1"}`
	c.digest = trust.Digest{}
	c.calls = nil
	var nodes api.Cluster
	apitest.ReadJSON(t, server.Send(request), &nodes)
	want := "join n4 127.0.0.1:1"
	if want := sm3.Sum([]byte(joinToken.Token)); c.digest != want {
		t.Errorf("joining: digest = %v, want %v", c.digest, want)
	}

	if c.calls[0] != want {
		t.Errorf("joining: calls[0] = %v, want %v", c.calls[0], want)
	}

	if len(nodes.Nodes) != 1 {
		t.Errorf("joining: len(nodes.Nodes) = %d, want 1", len(nodes.Nodes))
	}

	c.err = trust.Refuse(trust.BadToken, "used")
	apitest.AssertProblem(t, server.Send(request).Result(), http.StatusForbidden, "bad-token")
	c.err = trust.Refuse(trust.MemberExists, "there")
	apitest.AssertProblem(t, server.Send(request).Result(), http.StatusConflict, "member-exists")
	c.calls = nil
	request.Token = ""
	apitest.AssertProblem(t, server.Send(request).Result(), http.StatusUnauthorized, "unauthorized")
	request.Token = joinToken.Token
	request.Body = `{"id":"n4"}`
	apitest.AssertProblem(t, server.Send(request).Result(), http.StatusBadRequest, "malformed")
	if c.calls != nil {
		t.Errorf("what was refused asked for %q", c.calls)
	}
}
