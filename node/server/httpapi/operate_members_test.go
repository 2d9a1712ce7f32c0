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

// cluster records its calls and returns err.
type cluster struct {
	asked   []string
	digest  trust.Digest
	expires trust.Time
	err     error
}

func (c *cluster) note(what ...string) error {
	c.asked = append(c.asked, strings.Join(what, " "))
	return c.err
}

func (c *cluster) Nodes(context.Context) ([]api.ClusterNode, error) {
	return []api.ClusterNode{{ID: "n1", Voter: true, Leader: true}}, c.note("nodes")
}

func (c *cluster) AddJoinToken(_ context.Context, d trust.Digest, expires trust.Time) error {
	c.digest = d
	c.expires = expires
	return c.note("token")
}

func (c *cluster) Join(_ context.Context, d trust.Digest, m consensus.JoiningMember) error {
	c.digest = d
	return c.note("join", m.ID, m.Address)
}

func (c *cluster) Promote(_ context.Context, id string, force bool) error {
	return c.note("promote", id, forced(force))
}

func (c *cluster) Demote(_ context.Context, id string, force bool) error {
	return c.note("demote", id, forced(force))
}

func (c *cluster) Remove(_ context.Context, id string, force, loseRecords bool) error {
	if loseRecords {
		id += " with its records"
	}

	return c.note("remove", id, forced(force))
}

func (c *cluster) TransferLeader(_ context.Context, id string) error { return c.note("transfer", id) }

func (c *cluster) Versions(context.Context) (consensus.ClusterVersions, error) {
	return consensus.ClusterVersions{InForce: 1, Nodes: []consensus.NodeVersion{{ID: "n1", Newest: 1}}}, c.err
}

func (c *cluster) GiveUpOnProvince(context.Context, trust.Province) error { return c.note("give-up") }

func (c *cluster) AcknowledgeLoss(context.Context, trust.Time, string) error { return c.note("loss") }

func (c *cluster) FinalizeUpgrade(context.Context) error { return c.note("finalize") }

func (c *cluster) Move(_ context.Context, id, address string) error {
	return c.note("move", id, address)
}

func forced(force bool) string {
	if force {
		return "force"
	}

	return "gently"
}

// TestMembers checks that only operators change members and that malformed requests have no effect.
func TestMembers(t *testing.T) {
	w := apitest.Open(t)
	path := filepath.Join(t.TempDir(), "access.yaml")
	authority := apitest.Must[string](t)(access.AddToken(path, "own", w.SigningIssuer.Code))
	operator := apitest.Must[string](t)(access.AddOperatorToken(path, "operator"))
	c := &cluster{}
	f := w.NewServerWith(t, func(cfg *apitest.Config) {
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
		send apitest.Request
		asks string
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
		c.asked = nil
		if got := f.Send(test.send); got.Code != http.StatusOK || !slices.Equal(c.asked, []string{test.asks}) {
			t.Errorf("%s = %d %s and asks for %q, want 200 and %q",
				test.send.Path, got.Code, got.Body, c.asked, test.asks)
		}

		c.asked = nil
		for token, status := range map[string]int{
			"":          http.StatusUnauthorized,
			"ht_nobody": http.StatusUnauthorized,
			authority:   http.StatusForbidden,
		} {
			refused := test.send
			refused.Token = token
			code := map[int]string{http.StatusUnauthorized: "unauthorized", http.StatusForbidden: "forbidden"}[status]
			apitest.WantProblem(t, f.Send(refused).Result(), status, code)
		}

		if test.send.Method == http.MethodPost {
			for _, body := range []string{
				"", "{}", `{"id":7}`, `{"id":"n2","more":1}`, `{"seconds":0}`, `{"seconds":86401}`,
				`{"seconds":-1}`,
			} {
				if test.asks == "finalize" && (body == "" || body == "{}") {
					continue // it has no parameters
				}

				bad := test.send
				bad.Body = body
				apitest.WantProblem(t, f.Send(bad).Result(), http.StatusBadRequest, "malformed")
			}

			large := test.send
			large.Body = `{"id":"` + strings.Repeat("n", 4<<10) + `"}` // the routes accept 4 KiB
			apitest.WantProblem(t, f.Send(large).Result(), http.StatusRequestEntityTooLarge, "too-large")
		}

		if c.asked != nil {
			t.Errorf("%s: what was refused asked for %q", test.send.Path, c.asked)
		}
	}

	for code, status := range map[trust.RefusalCode]int{
		trust.UnknownMember: http.StatusNotFound,
		trust.NoQuorum:      http.StatusConflict,
		trust.Behind:        http.StatusConflict,
	} {
		c.err = trust.Refuse(code, "because")
		apitest.WantProblem(t, f.Send(post("remove", operator, `{"id":"n2"}`)).Result(), status, string(code))
	}
}

// TestJoin checks that a node joins with an issued token and that the cluster receives only its digest.
func TestJoin(t *testing.T) {
	w := apitest.Open(t)
	path := filepath.Join(t.TempDir(), "access.yaml")
	operator := apitest.Must[string](t)(access.AddOperatorToken(path, "operator"))
	c := &cluster{}
	f := w.NewServerWith(t, func(cfg *apitest.Config) {
		cfg.Tokens = apitest.Must[*access.Tokens](t)(access.OpenTokens(path))
		cfg.OperateConfig.Membership = c
	})

	send := apitest.Request{
		Method:      http.MethodPost,
		Path:        "/v1/cluster/join-tokens",
		ContentType: "application/json",
		Token:       operator,
		Body:        `{"seconds":60}`,
	}
	var made api.JoinToken
	apitest.ReadJSON(t, f.Send(send), &made)
	if want := sm3.Sum([]byte(made.Token)); c.digest != want || c.expires != made.Expires {
		t.Errorf("the cluster has %s until %s, want the digest of the token, %s, until %s",
			c.digest, c.expires, want, made.Expires)
	}

	if left := made.Expires - trust.TimeOf(time.Now()); left < 50 || left > 61 {
		t.Errorf("the token is good for %d s, want about 60", left)
	}

	send.Path = "/v1/cluster/join"
	send.Token = made.Token
	send.Body = `{"id":"n4","address":"127.0.0.1:1"}`
	c.digest = trust.Digest{}
	c.asked = nil
	var nodes api.Cluster
	apitest.ReadJSON(t, f.Send(send), &nodes)
	want := "join n4 127.0.0.1:1"
	if c.digest != sm3.Sum([]byte(made.Token)) || c.asked[0] != want || len(nodes.Nodes) != 1 {
		t.Errorf("joining asks for %q with %s and answers %+v, want %q, the token's digest and the nodes",
			c.asked, c.digest, nodes, want)
	}

	c.err = trust.Refuse(trust.BadToken, "used")
	apitest.WantProblem(t, f.Send(send).Result(), http.StatusForbidden, "bad-token")
	c.err = trust.Refuse(trust.MemberExists, "there")
	apitest.WantProblem(t, f.Send(send).Result(), http.StatusConflict, "member-exists")
	c.asked = nil
	send.Token = ""
	apitest.WantProblem(t, f.Send(send).Result(), http.StatusUnauthorized, "unauthorized")
	send.Token = made.Token
	send.Body = `{"id":"n4"}`
	apitest.WantProblem(t, f.Send(send).Result(), http.StatusBadRequest, "malformed")
	if c.asked != nil {
		t.Errorf("what was refused asked for %q", c.asked)
	}
}
