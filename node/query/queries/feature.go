// Package queries connects the two ends of a query about a credential: for its status, its fields or
// its file, a comparison of fields, a search, or an identity check. The package comment of node/query
// describes the whole path, and docs/formats/query.md the messages.
//
// Package sender works for the requester, an office of this province. Package home answers for this
// province's credentials. They share only the packages validate and refusal.
package queries

import (
	"context"
	"errors"

	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/query/queries/home"
	"github.com/hutong-project/hutong/node/query/queries/sender"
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
	Stores        func() []home.Store
	Objections    home.Answerer
	UsageRecorder home.UsageRecorder // nil if usage records are disabled
}

// A Service sends and answers a node's queries. Call Feature on the zero value to set it up.
type Service struct {
	sender *sender.Sender
	home   *home.Home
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

// Routes returns the API routes for requesters and for the holder platform.
func Routes(shared *route.Shared, s sender.Answerer, h *home.Home) []route.Route {
	return append(sender.Routes(shared, s), home.Routes(shared, h)...)
}

func (s *Service) open(host *feature.Host, cfg FeatureConfig) error {
	key, err := host.DeriveClusterKey("services")
	if err != nil {
		return err
	}

	homeCfg := home.Config{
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
	s.home = home.New(homeCfg)
	queryRelay := relay.New(relay.Config{
		LocalProvince: homeCfg.LocalProvince,
		Cipher:        query.NewCipher(homeCfg.LocalProvince, host.Keys.Operator, host.Keys.Encryption...),
		View:          host.PublishedRegistry.View,
		Network:       cfg.Federation,
		Home:          s.home.WithAuditLog(host.AuditLog),
		Clock:         host.Clock,
		Logger:        host.Log.With("part", "relay"),
	})
	s.sender = sender.New(sender.Config{
		LocalProvince: homeCfg.LocalProvince,
		Registry:      homeCfg.Registry,
		SubjectKeys:   homeCfg.SubjectKeys,
		Now:           homeCfg.Now,
		Logger:        homeCfg.Logger,
		Settings:      homeCfg.Settings,
	}, s.home, queryRelay)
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
func (s *Service) LimitedOffices() []home.Office { return s.home.LimitedOffices() }

// Destination calls Sender.Destination.
func (s *Service) Destination(identifier string) (trust.Province, error) {
	return s.sender.Destination(identifier)
}
