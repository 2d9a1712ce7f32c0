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

// ErrNodeOnly is the response to any request that only a node can serve. The request has had no
// effect.
var ErrNodeOnly = route.NewProblem(http.StatusMisdirectedRequest, api.CodeNodeOnly,
	"A mirror cannot do this; ask a node of the province", "")

var errCatchingUp = route.Unavailable("not-ready", "This mirror has not fetched all data yet")

// keepRoutes keeps the routes of f with these patterns. A route that is added to a node does not
// reach mirrors until it is named here.
func keepRoutes(f feature.Feature, patterns ...string) feature.Feature {
	routesOf := f.Routes
	f.Routes = func(shared *route.Shared) []route.Route {
		return slices.DeleteFunc(routesOf(shared), func(r route.Route) bool {
			return !slices.Contains(patterns, r.Pattern)
		})
	}

	return f
}

// wrapRoutes makes handle serve each route of f. handle receives the route's own handler as next.
func wrapRoutes(f feature.Feature, handle func(c *route.Call, next func(*route.Call) error) error) feature.Feature {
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

// requireCaughtUp refuses requests until the first catch-up has completed, because a follower would
// mistake partial data for the full set.
func (m *Mirror) requireCaughtUp(c *route.Call, next func(*route.Call) error) error {
	if !m.caughtUp.Load() {
		return errCatchingUp
	}

	return next(c)
}

// verifyFeature creates its handler late, because homeLinkFeature learns only when it opens whether
// the mirror keeps records.
func (m *Mirror) verifyFeature() feature.Feature {
	return feature.Feature{Routes: func(shared *route.Shared) []route.Route {
		m.verifyConfig.ClockHealth = m.clockWatch
		return verify.New(shared, m.verifyConfig).Routes()
	}}
}

// referUnknownTokenToNodes refers a lookup by identifier to the nodes, which may know its token.
func referUnknownTokenToNodes(c *route.Call, next func(*route.Call) error) error {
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
		m.server.TLCPDeadlines(),
	)
}

// nodeOnlyFeature responds to the requests that match none of a mirror's routes. It does not rely
// on a list of a node's routes, so it also covers the routes of a newer node.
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
			Handle:    func(*route.Call) error { return ErrNodeOnly },
			SummaryZH: "须由节点办理的请求",
			SummaryEN: "Requests that only a node can serve",
		}}
	}}
}

// A registryReader exposes the registry to the routes. It implements route.RegistryReader and
// route.ConsistencyWaiter.
type registryReader struct {
	*standalone.Registry
	mirror *Mirror
}

// Leader implements route.RegistryReader.
func (registryReader) Leader() (id, address string, isLeader bool) { return "", "", false }

// HasCaughtUp implements route.RegistryReader.
func (r registryReader) HasCaughtUp() bool { return r.mirror.caughtUp.Load() }

// ClockInDoubt implements server.AuditRegistry.
func (r registryReader) ClockInDoubt() bool { return r.mirror.clockWatch.ClockInDoubt() }

// Linearize always fails. It is called for requests that require a linearizable read, and for every
// request until the mirror has caught up.
func (r registryReader) Linearize(context.Context) error {
	if !r.HasCaughtUp() {
		return errCatchingUp
	}

	return ErrNodeOnly
}

// WaitApplied always fails, because a mirror does not know the indexes of a cluster's log.
func (registryReader) WaitApplied(context.Context, uint64) error { return ErrNodeOnly }
