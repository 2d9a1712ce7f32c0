package node

import (
	"context"

	"github.com/hutong-project/hutong/federation/admission"
	"github.com/hutong-project/hutong/node/base/expiry"
	"github.com/hutong-project/hutong/node/issuing"
	"github.com/hutong-project/hutong/node/publish/addresses"
	"github.com/hutong-project/hutong/node/publish/lists"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/httpapi"
	"github.com/hutong-project/hutong/node/server/operate"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/node/verify"
	"github.com/hutong-project/hutong/trust/registry"
)

func (s *startup) verifyingFeature() feature.Feature {
	return feature.Feature{Routes: func(shared *route.Shared) []route.Route {
		c := verify.Config{Health: s.registry}
		if s.records != nil {
			c.Records, c.Leaving = s.records, s.records.Leaving
		}
		if s.services.asker != nil {
			c.Asker = s.services.asker
		}
		s.verifier = verify.New(shared, c)
		return s.verifier.Routes()
	}}
}

func (s *startup) issuingFeature() feature.Feature {
	return feature.Feature{Routes: func(shared *route.Shared) []route.Route {
		c := issuing.Config{StatusLog: s.registry, Publication: &s.cluster, Proposals: s.registry, Lives: s.registry, Confirmations: &s.cluster}
		if s.records != nil {
			c.Records = s.records
		}
		return issuing.New(shared, c).Routes()
	}}
}

func (s *startup) listsFeature() feature.Feature {
	return feature.Feature{Routes: func(shared *route.Shared) []route.Route {
		return lists.New(shared, s.registry).Routes()
	}}
}

func (s *startup) operateFeature() feature.Feature {
	var c operate.Config
	return feature.Feature{
		Open: func(*feature.Host) error {
			s.metrics.MustRegister(expiry.Collector(s.deadlines))
			c = s.operateConfig()
			return nil
		},
		Routes: func(shared *route.Shared) []route.Route {
			s.operate = operate.New(shared, c)
			return s.operate.Routes()
		},
		Run: func(ctx context.Context) error { return expiry.Watch(ctx, s.deadlines, s.now, s.log) },
	}
}

func (s *startup) addressesFeature() feature.Feature {
	return addresses.OfNode(addresses.NodeConfig{
		Listening: func() string { return s.server.Addr() },
		Mirrors:   func() []access.Principal { return s.server.Tokens.Mirrors() },
		Ready:     func() bool { return s.operate.Ready() },
	})
}

func (s *startup) operateConfig() operate.Config {
	c := s.server.OperateConfig()
	c.Members, c.Backups, c.Operations = membership{s.registry.Cluster(), s.records}, s.cluster.operations.journal, &s.cluster.operations
	c.Peers, c.Health = peerStatus{s.federation}, s.registry
	c.Mirrors = s.mirrors.States
	c.Pairs, c.Holidays = s.pairDeadlines, s.cfg.HolidayDeadlines
	c.DoubtWarnings, c.PairWarnings = s.cluster.operations.doubts.warnings, s.federationTLCP.Warnings
	c.RecoveryWarning = s.unlistedWarning
	if s.certificate != nil {
		c.Certificate = s.certificate
	}
	return c
}

// unlistedWarning tells a recovering node that no other province will talk to it, as after a restore onto new node ids.
func (s *startup) unlistedWarning(v *registry.View) string {
	if v.Recovering.NoOtherProvince || v.National == nil || admission.Derive(v, v.Own, s.federation.ID()).Listed {
		return ""
	}
	return "no restored list names this node, so other provinces may refuse it and the recovery waits; " +
		"send request.json to the coordinator, who must publish the new national list in another province"
}

func (s *startup) completeHTTP(common *route.Config, c *httpapi.Config) {
	common.Reader, common.Consistency, common.HeadKeys, common.SubjectKeys = s.registry, s.registry, s.keys.head, s.subjects
	c.Sessions, c.OIDC, c.Signatures, c.Challenge = s.cluster.sessions, s.oidc, s.signedRequests(), s.cluster.nonces.Challenge()
}
