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
	// ServeQueries passes the queries of other provinces to answer from now on.
	ServeQueries(answer func(context.Context, *query.Message) (*query.Message, error))
}

// FeatureConfig names the other features that the queries use.
type FeatureConfig struct {
	Federation  Federation
	SubjectKeys registry.SubjectKeys
	Stores      func() []Store
	Objections  Answerer
	Records     Records // nil if records are off
}

// A Service asks and answers the queries of a node. The zero value is ready for Feature.
type Service struct {
	sender *Sender
	home   *Home
}

// Feature opens s and serves its routes. The federation and the stores must open before it.
func (s *Service) Feature(cfg FeatureConfig) feature.Feature {
	return feature.Feature{
		Step:   "setting up the services",
		Open:   func(h *feature.Host) error { return s.open(h, cfg) },
		Routes: func(shared *route.Shared) []route.Route { return Routes(shared, s.sender, s.home) },
	}
}

func (s *Service) open(h *feature.Host, cfg FeatureConfig) error {
	key, err := h.ClusterKey("services")
	if err != nil {
		return err
	}

	c := Config{
		Own:         h.Config.ProvinceCode(),
		Registry:    h.Published,
		SubjectKeys: cfg.SubjectKeys,
		Now:         h.Now,
		Logger:      h.Log.With("part", "services"),
		Settings:    func() *config.Services { return &h.Settings.Config().Services },
		Key:         key,
		RaftState:   h.Published,
		Records:     cfg.Records,
		Stores:      cfg.Stores(),
		Objections:  cfg.Objections,
	}
	s.home = NewHome(c)
	var home relay.Home = s.home
	if h.Audit != nil {
		home = auditedHome{home, h.Audit}
	}

	remote := relay.New(relay.Config{
		Own:     c.Own,
		Cipher:  query.NewCipher(c.Own, h.Keys.Operator, h.Keys.Encryption...),
		View:    h.Published.View,
		Network: cfg.Federation,
		Home:    home,
		Clock:   h.Clock,
		Logger:  h.Log.With("part", "relay"),
	})
	s.sender = NewSender(c, s.home, remote)
	cfg.Federation.ServeQueries(remote.Receive)
	return errors.Join(h.Metrics.Register(remote), h.Metrics.Register(s.home.Collector()))
}

// Ask is Sender.Ask.
func (s *Service) Ask(ctx context.Context, q query.Query) query.Answer { return s.sender.Ask(ctx, q) }

// AskOwn is Home.Ask.
func (s *Service) AskOwn(ctx context.Context, q query.Query) query.Answer { return s.home.Ask(ctx, q) }

// Destination is Sender.Destination.
func (s *Service) Destination(identifier string) (trust.Province, error) {
	return s.sender.Destination(identifier)
}
