package mirror

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/consensus/standalone"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/expiry"
	"github.com/hutong-project/hutong/node/issuing"
	"github.com/hutong-project/hutong/node/publish/lists"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/operate"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/verify"
)

// ErrNodeOnly is the answer to whatever only a node can do. The request has had no effect.
var ErrNodeOnly = route.NewProblem(http.StatusMisdirectedRequest, api.NodeOnly, "A mirror cannot do this; ask a node of the province", "")

var errCatchingUp = route.Unavailable("not-ready", "This mirror has not fetched all data yet")

// only returns the routes with these patterns. A route that is added to a node does not reach mirrors until it is named here.
func only(routes []route.Route, patterns ...string) []route.Route {
	return slices.DeleteFunc(routes, func(r route.Route) bool { return !slices.Contains(patterns, r.Pattern) })
}

// afterCatchUp closes the routes of f until the first catch-up has ended. A follower would take a part of the data for all.
func (m *Mirror) afterCatchUp(f feature.Feature) feature.Feature {
	routesOf := f.Routes
	f.Routes = func(shared *route.Shared) []route.Route {
		routes := routesOf(shared)
		for i, r := range routes {
			routes[i].Handle = func(c *route.Call) error {
				if !m.caughtUp.Load() {
					return errCatchingUp
				}
				return r.Handle(c)
			}
		}
		return routes
	}
	return f
}

func (m *Mirror) verifyingFeature() feature.Feature {
	return feature.Feature{Routes: func(shared *route.Shared) []route.Route {
		m.verifying.Health = m.clock
		return only(verify.New(shared, m.verifying).Routes(),
			"POST /v1/verify", "POST /v1/verify/frame", "POST /v1/verify/batch", "POST /v1/verify/pages/{number}", "POST /v1/receipts/check")
	}}
}

func statusFeature() feature.Feature {
	return feature.Feature{Routes: func(shared *route.Shared) []route.Route {
		routes := only(issuing.New(shared, issuing.Config{}).Routes(), "GET /v1/credentials/status", "POST /v1/credentials/status")
		for i, r := range routes {
			routes[i].Handle = func(c *route.Call) error {
				err := r.Handle(c)
				if errors.Is(err, access.ErrUnknownToken) { // a look-up by identifier, with a token that a node may know
					return ErrNodeOnly
				}
				return err
			}
		}
		return routes
	}}
}

func listsFeature() feature.Feature {
	return feature.Feature{Routes: func(shared *route.Shared) []route.Route {
		return only(lists.New(shared, nil).Routes(), "GET /v1/national-list", "GET /v1/trust-lists/{province}")
	}}
}

func (m *Mirror) operateFeature() feature.Feature {
	return feature.Feature{
		Open: func(h *feature.Host) error {
			return errors.Join(h.Metrics.Register(expiry.Collector(m.deadlines)), h.Metrics.Register(collector{m}))
		},
		Routes: func(shared *route.Shared) []route.Route {
			c := m.server.OperateConfig()
			c.Mirror = m
			m.operate = operate.New(shared, c)
			return only(m.operate.Routes(), "GET /v1/node", "GET /livez", "GET /readyz", "GET /metrics",
				"GET /v1/trust-lists", "GET /v1/heads", "GET /v1/federation/evidence", "GET /v1/audit/checkpoint")
		},
		Run: func(ctx context.Context) error { return expiry.Watch(ctx, m.deadlines, m.server.Now, m.server.Log) },
	}
}

func (m *Mirror) deadlines() []expiry.Deadline {
	return slices.Concat(expiry.Of(m.registry.View(), m.server.Now()), m.server.HTTPSDeadlines(), m.server.PairDeadlines())
}

// nodeOnlyFeature answers the calls that fit no route of a mirror. It knows no list of a node's routes, so it also covers those of a
// newer node.
func nodeOnlyFeature() feature.Feature {
	return feature.Feature{Routes: func(*route.Shared) []route.Route {
		return []route.Route{{
			Pattern: api.NodeOnly, Policy: route.Anyone, Audit: route.AuditNone, Door: route.NoDoor,
			Match: func(r *http.Request) bool {
				return strings.HasPrefix(r.URL.Path, "/v1/") || r.Method == http.MethodPost
			},
			Handle: func(*route.Call) error { return ErrNodeOnly },
			ZH:     "只有节点才能办理的请求", EN: "What only a node can do",
		}}
	}}
}

// A reader shows the registry to the routes. It implements route.Reader and route.Consistency.
type reader struct {
	*standalone.Registry
	m *Mirror
}

// Leader implements route.Reader.
func (reader) Leader() (id, address string, self bool) { return "", "", false }

// CaughtUp implements route.Reader.
func (r reader) CaughtUp() bool { return r.m.caughtUp.Load() }

// ClockInDoubt implements server.Audited.
func (r reader) ClockInDoubt() bool { return r.m.clock.ClockInDoubt() }

// Linearize always fails. Besides the requests that demand it, every request calls it until the mirror has caught up.
func (r reader) Linearize(context.Context) error {
	if !r.CaughtUp() {
		return errCatchingUp
	}
	return ErrNodeOnly
}

// WaitApplied always fails, because a mirror knows no index of a cluster's log.
func (reader) WaitApplied(context.Context, uint64) error { return ErrNodeOnly }
