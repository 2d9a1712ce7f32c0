package node

import (
	"context"
	"os"

	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/hutong-project/hutong/node/channel/tlcp"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/console"
	"github.com/hutong-project/hutong/node/feature"
	"github.com/hutong-project/hutong/node/httpapi"
	"github.com/hutong-project/hutong/node/httpapi/issuing"
	"github.com/hutong-project/hutong/node/httpapi/lists"
	"github.com/hutong-project/hutong/node/httpapi/operate"
	"github.com/hutong-project/hutong/node/httpapi/route"
	"github.com/hutong-project/hutong/node/httpapi/verifying"
	"github.com/hutong-project/hutong/node/ops/expiry"
)

func (s *startup) verifyingFeature() feature.Feature {
	return feature.Feature{Routes: func(shared *route.Shared) []route.Route {
		c := verifying.Config{Health: s.registry}
		if s.records != nil {
			c.Records = s.records
		}
		if s.services.asker != nil {
			c.Asker = s.services.asker
		}
		s.verifier = verifying.New(shared, c)
		return s.verifier.Routes()
	}}
}

func (s *startup) issuingFeature() feature.Feature {
	return feature.Feature{Routes: func(shared *route.Shared) []route.Route {
		return issuing.New(shared, issuing.Config{StatusLog: s.registry, Publication: &s.cluster, Proposals: s.registry, Lives: s.registry, Confirmations: &s.cluster}).Routes()
	}}
}

func (s *startup) listsFeature() feature.Feature {
	return feature.Feature{Routes: func(shared *route.Shared) []route.Route {
		return lists.New(shared, lists.Config{Lists: s.registry, Compactor: s.registry, Bundles: s.registry}).Routes()
	}}
}

func (s *startup) operateFeature() feature.Feature {
	var c operate.Config
	return feature.Feature{
		Open: func(*feature.Host) error {
			s.metrics.MustRegister(expiry.Collector(s.deadlines))
			s.metrics.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
			c = s.operateConfig()
			return nil
		},
		Routes: func(shared *route.Shared) []route.Route { return operate.New(shared, c).Routes() },
		Run:    func(ctx context.Context) error { return expiry.Watch(ctx, s.deadlines, s.now, s.log) },
	}
}

func (s *startup) operateConfig() operate.Config {
	c := operate.Config{
		Members: membership{s.registry.Cluster()}, Backups: s.cluster.operations.journal, Operations: &s.cluster.operations,
		Metrics: promhttp.HandlerFor(s.metrics, promhttp.HandlerOpts{}),
		Peers:   peerStatus{s.federation}, Health: s.registry, Pairs: s.pairDeadlines, StatusLists: s.lists,
		Holidays: s.cfg.HolidayDeadlines,
		Tokens:   s.tokens, TLCP: s.apiTLCP(), Prepared: s.ahead.Done, LogShrunk: s.cfg.Federation.LogShrunk,
		DoubtWarnings: s.cluster.operations.doubts.warnings, PairWarnings: s.federationTLCP.Warnings, HolderWarning: s.holder.warning,
	}
	if s.certificate != nil {
		c.Certificate = s.certificate
	}
	return c
}

// apiTLCP returns nil without api.tlcp.
func (s *startup) apiTLCP() *tlcp.Config {
	return s.httpPairs[config.APITLCP].ServerConfig(s.cfg.API.RequireClientCertificate)
}

// httpFeature serves the routes of all earlier features. Node.Run stops it first.
func (s *startup) httpFeature() feature.Feature {
	return feature.Feature{
		Step: "setting up the HTTP interface", Open: opening(s.openHTTP),
		Run: func(context.Context) error { return s.api.Serve(s.listener) },
	}
}

func (s *startup) openHTTP() error {
	common := route.Config{
		Node: s.cfg.Node, Province: s.cfg.Code(), Reader: s.registry, Consistency: s.registry, HeadKeys: s.keys.head, SubjectKeys: s.subjects,
		Gate: s.gate, Usage: route.NewUsage(s.metrics), Clock: s.clock,
	}
	if s.audit != nil {
		common.Audit = s.audit
	}
	shared := route.NewShared(common)
	c := httpapi.Config{
		Shared: shared, Routes: routesOf(s.features, shared), Tokens: s.tokens, Logger: s.log,
		TLCP: s.apiTLCP(), Console: console.NewWithBuilder(os.Getenv(console.BuilderVariable)), Proxies: s.cfg.API.Proxies(),
		Sessions: s.cluster.sessions, OIDC: s.oidc, Signatures: s.signedRequests(), Challenge: s.cluster.nonces.Challenge(),
	}
	if s.https != nil {
		c.TLS = s.https.ServerConfig()
	}
	s.api = httpapi.New(c)
	return nil
}
