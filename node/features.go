package node

import (
	"github.com/hutong-project/hutong/node/coordinator/catalogue"
	"github.com/hutong-project/hutong/node/issuing/crls"
	"github.com/hutong-project/hutong/node/publish/feed"
	"github.com/hutong-project/hutong/node/publish/mirrorfiles"
	"github.com/hutong-project/hutong/node/publish/packs"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/httpapi"
	"github.com/hutong-project/hutong/node/server/route"
)

// list returns all parts of a node in the order in which they open. A new feature is one more line before the HTTP interface.
func (s *startup) list() []feature.Feature {
	return []feature.Feature{
		feature.Step("checking the signed files", s.server.CheckSignature),
		s.server.GuardFeature(true),
		feature.Step("opening the keys", s.openKeys),
		feature.Step("setting up access control", s.server.OpenAccess),
		s.sessionsFeature(),
		feature.Step("listening for HTTP on api.listen", s.listen), // the most common failure; nothing has been written yet
		feature.Step("setting up api.tls", s.server.OpenHTTPS),
		feature.Step("setting up cluster.tls or cluster.tlcp", s.openCertificate),
		feature.Step("setting up federation.tlcp", s.openFederationTLCP),
		feature.Step("setting up TLCP for HTTP, api.console and api.monitor", s.server.OpenListeners),
		s.registryFeature(),
		feature.Step("opening the audit log", s.openAudit),
		s.cachesFeature(),
		s.changes.Feature(),
		s.draftsFeature(),
		s.recordsFeature(),
		s.operationsFeature(),
		s.objectionsFeature(),
		s.federationFeature(),
		s.mirrorsFeature(),
		directoryFeature(),
		s.upstreamFeature(),
		s.questionsFeature(),
		s.verifyingFeature(),
		s.sharingFeature(),
		s.issuingFeature(),
		s.listsFeature(),
		s.operateFeature(),
		s.addressesFeature(),
		s.overviewFeature(),
		catalogue.Feature(),
		crls.Feature(),
		feed.Feature(),
		packs.Feature(),
		mirrorfiles.Feature(),
		s.server.HTTPFeature(s.completeHTTP),
	}
}

// opening adapts a method of startup, which needs no Host, to feature.Feature.Open.
func opening(open func() error) func(*feature.Host) error {
	return func(*feature.Host) error { return open() }
}

// openFeatures opens the features in order.
func (s *startup) openFeatures() error {
	all := s.list()
	s.cluster.table = feature.Table(all, s.cluster.admit)
	if err := s.server.OpenFeatures(all, s.offer); err != nil {
		return err
	}
	s.cluster.serving.Store(true)
	return nil
}

func (s *startup) offer(h *feature.Host) {
	h.Registry, h.Members, h.HeadKeys = s.registry, s.cluster.Members, s.keys.head
	if s.registry != nil {
		h.Source = s.registry.Source
	}
}

// Routes describes every route that a node can serve, whether it is on or off. Their handlers must not be called.
func Routes() []route.Route {
	s := &startup{Node: new(Node)}
	return append(httpapi.Routes(), feature.Routes(s.list(), route.NewShared(route.Config{}))...)
}
