package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/node/feature"
	"github.com/hutong-project/hutong/node/httpapi"
	"github.com/hutong-project/hutong/node/httpapi/route"
	"github.com/hutong-project/hutong/node/status/crls"
	"github.com/hutong-project/hutong/node/status/feed"
	"github.com/hutong-project/hutong/node/status/ownlists"
	"github.com/hutong-project/hutong/node/status/packs"
)

// list returns all parts of a node in the order in which they open. A new feature is one more line before the HTTP interface.
func (s *startup) list() []feature.Feature {
	return []feature.Feature{
		step("checking the signed files", s.checkSignature),
		s.keysFeature(),
		step("setting up access control", s.openAccess),
		s.sessionsFeature(),
		step("listening for HTTP on api.listen", s.listen), // the most common failure; nothing has been written yet
		step("setting up api.tls", s.openHTTPS),
		step("setting up cluster.tls or cluster.tlcp", s.openCertificate),
		step("setting up federation.tlcp", s.openFederationTLCP),
		step("setting up TLCP for HTTP, api.console and api.monitor", s.openListeners),
		s.registryFeature(),
		step("opening the audit log", s.openAudit),
		s.cachesFeature(),
		s.statusListsFeature(),
		s.recordsFeature(),
		s.operationsFeature(),
		s.objectionsFeature(),
		s.federationFeature(),
		s.upstreamFeature(),
		s.questionsFeature(),
		s.verifyingFeature(),
		s.sharingFeature(),
		s.issuingFeature(),
		s.listsFeature(),
		s.operateFeature(),
		crls.Feature(),
		feed.Feature(),
		packs.Feature(),
		ownlists.Feature(),
		s.httpFeature(),
	}
}

// step returns a feature that only opens something. Node.Close closes it, if necessary.
func step(name string, open func() error) feature.Feature {
	return feature.Feature{Step: name, Open: opening(open)}
}

// opening adapts a method of startup, which needs no Host, to feature.Feature.Open.
func opening(open func() error) func(*feature.Host) error {
	return func(*feature.Host) error { return open() }
}

// together runs several loops as one. If one returns, it stops the others.
func together(ctx context.Context, loops ...func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ended := make(chan error, len(loops))
	for _, loop := range loops {
		go func() { ended <- loop(ctx) }()
	}
	var all error
	for range loops {
		all = errors.Join(all, <-ended)
		cancel()
	}
	return all
}

// openFeatures opens the features in order, and keeps those that are on.
func (s *startup) openFeatures() error {
	all := s.list()
	s.cluster.table = feature.Table(all, s.cluster.admit)
	for _, f := range all {
		var err error
		if f.Open != nil {
			err = f.Open(s.host())
		}
		switch {
		case err == nil:
			s.features = append(s.features, f)
		case !errors.Is(err, feature.ErrOff):
			return fmt.Errorf("%s: %w", cmp.Or(f.Step, "opening a feature"), err)
		}
	}
	s.cluster.serving.Store(true)
	return nil
}

func (s *startup) host() *feature.Host {
	return &feature.Host{
		Config: s.cfg, Registry: s.registry, Members: s.cluster.Members, HeadKeys: s.keys.head, ListSigner: s.keys.lists,
		Clock: s.clock, Log: s.log, Metrics: s.metrics,
	}
}

func (n *Node) closeFeatures() (err error) {
	for _, f := range slices.Backward(n.features) {
		if f.Close != nil {
			err = errors.Join(err, f.Close())
		}
	}
	return err
}

func routesOf(features []feature.Feature, shared *route.Shared) (routes []route.Route) {
	for _, f := range features {
		if f.Routes != nil {
			routes = append(routes, f.Routes(shared)...)
		}
	}
	return routes
}

// Routes describes every route that a node can serve, whether it is on or off. Their handlers must not be called.
func Routes() []route.Route {
	s := &startup{Node: new(Node)}
	return append(httpapi.Routes(), routesOf(s.list(), route.NewShared(route.Config{}))...)
}
