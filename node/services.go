package node

import (
	"github.com/hutong-project/hutong/consensus/store"
	"github.com/hutong-project/hutong/node/services"
	"github.com/hutong-project/hutong/trust/registry"
)

// questionServices are the parts that ask and answer questions.
type questionServices struct {
	store, objections services.Answerer // optional; set before openServices
	asker             *services.Asker
	home              *services.Home
}

// openServices starts to answer questions. It needs the federation.
func (s *startup) openServices() error {
	key, err := s.clusterKey("services")
	if err != nil {
		return err
	}
	c := services.Config{
		Own: s.cfg.Code(), Registry: registryAdapter{s.registry}, SubjectKeys: s.subjects, Now: s.now, Logger: s.log.With("part", "services"),
		Settings: s.cfg.Services, Key: key, Ledger: registryAdapter{s.registry},
		Store: s.services.store, Objections: s.services.objections,
	}
	if s.records != nil {
		c.Records = s.records
	}
	home := services.NewHome(c)
	courier, err := s.openCourier(home)
	if err != nil {
		return err
	}
	s.services.home, s.services.asker = home, services.NewAsker(c, home, courier)
	return s.metrics.Register(home.Collector())
}

// Read implements services.Registry.
func (b registryAdapter) Read(f func(*registry.View, registry.StatusReader)) {
	reading := b.Reading()
	defer reading.Close()
	f(reading.View, reading)
}

// ReadNotes implements services.Ledger.
func (b registryAdapter) ReadNotes(f func(store.Reader) error) error {
	reading := b.Reading()
	defer reading.Close()
	return f(reading.Store())
}
