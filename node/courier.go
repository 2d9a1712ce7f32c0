package node

import (
	"github.com/hutong-project/hutong/node/query/courier"
	"github.com/hutong-project/hutong/trust/ask"
)

// openCourier passes the questions of other provinces to home from now on. It needs the federation.
func (s *startup) openCourier(home courier.Home) (*courier.Courier, error) {
	if s.server.Audit != nil {
		home = auditedHome{home, s.server.Audit}
	}
	c := courier.New(courier.Config{
		Own: s.cfg.Code(), Sealer: ask.NewSealer(s.cfg.Code(), s.keys.operator, s.keys.encryption...),
		View: registryAdapter{s.registry}.View, Network: s.federation, Home: home,
		Clock: s.clock, Logger: s.log.With("part", "courier"),
	})
	s.federation.ServeQuestions(c.Receive)
	return c, s.metrics.Register(c)
}
