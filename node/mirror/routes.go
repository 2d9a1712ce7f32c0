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
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/verify"
)

// ErrNodeOnly is the answer to whatever only a node can do. The request has had no effect.
var ErrNodeOnly = route.NewProblem(
	http.StatusMisdirectedRequest,
	api.CodeNodeOnly,
	"A mirror cannot do this; ask a node of the province",
	"",
)

var errCatchingUp = route.Unavailable("not-ready", "This mirror has not fetched all data yet")

// only keeps the routes of f with these patterns. A route that is added to a node does not reach
// mirrors until it is named here.
func only(f feature.Feature, patterns ...string) feature.Feature {
	routesOf := f.Routes
	f.Routes = func(shared *route.Shared) []route.Route {
		return slices.DeleteFunc(routesOf(shared), func(r route.Route) bool {
			return !slices.Contains(patterns, r.Pattern)
		})
	}

	return f
}

// around makes handle serve each route of f. It gets the route's own handler as next.
func around(f feature.Feature, handle func(c *route.Call, next func(*route.Call) error) error) feature.Feature {
	routesOf := f.Routes
	f.Routes = func(shared *route.Shared) []route.Route {
		routes := routesOf(shared)
		for i, r := range routes {
			routes[i].Handle = func(c *route.Call) error { return handle(c, r.Handle) }
		}

		return routes
	}

	return f
}

// afterCatchUp closes a route until the first catch-up has ended. A follower would take a part of
// the data for all.
func (m *Mirror) afterCatchUp(c *route.Call, next func(*route.Call) error) error {
	if !m.caughtUp.Load() {
		return errCatchingUp
	}

	return next(c)
}

// verifyingFeature makes its handler late, because homeFeature learns only when it opens whether
// the mirror keeps records.
func (m *Mirror) verifyingFeature() feature.Feature {
	return feature.Feature{Routes: func(shared *route.Shared) []route.Route {
		m.verifying.Health = m.clock
		return verify.New(shared, m.verifying).Routes()
	}}
}

// unknownTokenIsForNodes refers a look-up by identifier to the nodes, which may know its token.
func unknownTokenIsForNodes(c *route.Call, next func(*route.Call) error) error {
	err := next(c)
	if errors.Is(err, access.ErrUnknownToken) {
		return ErrNodeOnly
	}

	return err
}

func (m *Mirror) deadlines() []expiry.Deadline {
	return slices.Concat(
		expiry.Deadlines(m.registry.View(), m.server.Now()),
		m.server.HTTPSDeadlines(),
		m.server.PairDeadlines(),
	)
}

// nodeOnlyFeature answers the calls that fit no route of a mirror. It knows no list of a node's
// routes, so it also covers those of a newer node.
func nodeOnlyFeature() feature.Feature {
	return feature.Feature{Routes: func(*route.Shared) []route.Route {
		return []route.Route{{
			Pattern: api.CodeNodeOnly,
			Policy:  route.Anyone,
			Audit:   route.AuditNone,
			Class:   route.OtherEndpoint,
			Match: func(r *http.Request) bool {
				return strings.HasPrefix(r.URL.Path, "/v1/") || r.Method == http.MethodPost
			},
			Handle: func(*route.Call) error { return ErrNodeOnly },
			ZH:     "只有节点才能办理的请求",
			EN:     "What only a node can do",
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

// Linearize always fails. Besides the requests that demand it, every request calls it until the
// mirror has caught up.
func (r reader) Linearize(context.Context) error {
	if !r.CaughtUp() {
		return errCatchingUp
	}

	return ErrNodeOnly
}

// WaitApplied always fails, because a mirror knows no index of a cluster's log.
func (reader) WaitApplied(context.Context, uint64) error { return ErrNodeOnly }
