package node

import (
	"context"

	"github.com/hutong-project/hutong/node/services/objections"
	"github.com/hutong-project/hutong/trust/ask"
)

// openObjections runs before openServices, which passes incoming objections to it.
func (s *startup) openObjections() error {
	n, registry := s.Node, registryAdapter{s.registry}
	c := objections.Config{
		Own: s.cfg.Code(), Settings: s.cfg.Objections, Ledger: registry, StatusLog: registry, Registry: registry, SubjectKeys: s.subjects,
		Send:   func(ctx context.Context, q ask.Question) ask.Answer { return n.services.asker.Ask(ctx, q) },
		AskOwn: func(ctx context.Context, q ask.Question) ask.Answer { return n.services.home.Ask(ctx, q) },
		Now:    s.now, Logger: s.log.With("part", "objections"),
	}
	for _, key := range append(s.keys.earlierSecrets, s.keys.secret) {
		derived, err := key.DeriveKey("hutong/v1/objections/" + s.cfg.Province)
		if err != nil {
			return err
		}
		c.Keys = append(c.Keys, derived)
	}
	s.objections = objections.New(c)
	s.services.objections = s.objections
	return s.metrics.Register(s.objections.Collector())
}
