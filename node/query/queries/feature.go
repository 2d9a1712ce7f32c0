package queries

import (
	"context"
	"errors"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/query/relay"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/registry"
)

// A Federation carries encrypted queries between the provinces.
type Federation interface {
	relay.Network
	// ServeQueries registers handler to receive all later queries from other provinces.
	ServeQueries(handler func(context.Context, *query.Message) (*query.Message, error))
}

// FeatureConfig holds the other features that the query service depends on.
type FeatureConfig struct {
	Federation    Federation
	SubjectKeys   registry.SubjectKeys
	Stores        func() []Store
	Objections    Answerer
	UsageRecorder UsageRecorder // nil if usage records are disabled
}

// A Service sends and answers a node's queries. Call Feature on the zero value to set it up.
type Service struct {
	sender *Sender
	home   *Home
}

// Feature returns a feature that opens s and serves its routes. The federation and the stores must
// be opened first.
func (s *Service) Feature(cfg FeatureConfig) feature.Feature {
	return feature.Feature{
		Step:   "setting up the services",
		Open:   func(h *feature.Host) error { return s.open(h, cfg) },
		Routes: func(shared *route.Shared) []route.Route { return Routes(shared, s.sender, s.home) },
	}
}

func (s *Service) open(host *feature.Host, cfg FeatureConfig) error {
	key, err := host.DeriveClusterKey("services")
	if err != nil {
		return err
	}

	serviceCfg := Config{
		LocalProvince: host.Config.ProvinceCode(),
		Registry:      host.PublishedRegistry,
		SubjectKeys:   cfg.SubjectKeys,
		Now:           host.Now,
		Logger:        host.Log.With("part", "services"),
		Settings:      func() *config.Services { return &host.Settings.Config().Services },
		ClusterKey:    key,
		RaftState:     host.PublishedRegistry,
		UsageRecorder: cfg.UsageRecorder,
		Stores:        cfg.Stores(),
		Objections:    cfg.Objections,
	}
	s.home = NewHome(serviceCfg)
	var home relay.Home = s.home
	if host.AuditLog != nil {
		home = auditedHome{home, host.AuditLog}
	}

	queryRelay := relay.New(relay.Config{
		LocalProvince: serviceCfg.LocalProvince,
		Cipher:        query.NewCipher(serviceCfg.LocalProvince, host.Keys.Operator, host.Keys.Encryption...),
		View:          host.PublishedRegistry.View,
		Network:       cfg.Federation,
		Home:          home,
		Clock:         host.Clock,
		Logger:        host.Log.With("part", "relay"),
	})
	s.sender = NewSender(serviceCfg, s.home, queryRelay)
	cfg.Federation.ServeQueries(queryRelay.Receive)
	return errors.Join(host.Metrics.Register(queryRelay), host.Metrics.Register(s.home))
}

// Ask calls Sender.Ask.
func (s *Service) Ask(ctx context.Context, q query.Query) query.Answer { return s.sender.Ask(ctx, q) }

// AskLocal calls Home.Ask.
func (s *Service) AskLocal(ctx context.Context, q query.Query) query.Answer {
	return s.home.Ask(ctx, q)
}

// LimitedOffices calls Home.LimitedOffices.
func (s *Service) LimitedOffices() []Office { return s.home.LimitedOffices() }

// Destination calls Sender.Destination.
func (s *Service) Destination(identifier string) (trust.Province, error) {
	return s.sender.Destination(identifier)
}
