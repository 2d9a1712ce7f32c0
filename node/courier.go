package node

import (
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/services/courier"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/ask"
)

// openCourier passes the questions of other provinces to home from now on. It needs the federation.
func (s *startup) openCourier(home courier.Home) (*courier.Courier, error) {
	if s.server.Audit != nil {
		home = auditedHome{home, s.server.Audit}
	}
	guests := map[trust.Province]string{}
	for code, url := range s.cfg.Federation.Guests {
		guests[trust.Province(code)] = url
	}
	c := courier.New(courier.Config{
		Own: s.cfg.Code(), Sealer: ask.NewSealer(s.cfg.Code(), s.keys.operator, s.keys.encryption...),
		View: registryAdapter{s.registry}.View, Network: s.federation, Home: home, Guests: guests,
		GuestTLCP: s.server.Pairs[config.GuestTLCP].ClientConfig(),
		Clock:     s.clock, Logger: s.log.With("part", "courier"),
	})
	s.federation.ServeQuestions(c.Receive)
	return c, s.metrics.Register(c)
}
