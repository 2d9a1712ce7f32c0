package node

import (
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/node/query/questions"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust/registry"
)

// questionServices are the parts that ask and answer questions.
type questionServices struct {
	stores     []questions.Store  // set before openServices
	objections questions.Answerer // likewise; may be nil
	asker      *questions.Asker
	home       *questions.Home
}

// questionsFeature asks and answers questions. It needs the federation.
func (s *startup) questionsFeature() feature.Feature {
	return feature.Feature{
		Step: "setting up the services", Open: opening(s.openServices),
		Routes: func(shared *route.Shared) []route.Route {
			return questions.Routes(shared, s.services.asker, s.services.home)
		},
	}
}

func (s *startup) openServices() error {
	key, err := s.clusterKey("services")
	if err != nil {
		return err
	}
	c := questions.Config{
		Own: s.cfg.Code(), Registry: registryAdapter{s.registry}, SubjectKeys: s.subjects, Now: s.now, Logger: s.log.With("part", "services"),
		Settings: s.cfg.Services, Key: key, Ledger: registryAdapter{s.registry},
		Stores: s.services.stores, Objections: s.services.objections,
	}
	if s.records != nil {
		c.Records = s.records
	}
	home := questions.NewHome(c)
	courier, err := s.openCourier(home)
	if err != nil {
		return err
	}
	s.services.home, s.services.asker = home, questions.NewAsker(c, home, courier)
	return s.metrics.Register(home.Collector())
}

// Read implements questions.Registry.
func (b registryAdapter) Read(f func(*registry.View, registry.StatusReader)) {
	reading := b.Reading()
	defer reading.Close()
	f(reading.View, reading)
}

// ReadNotes implements questions.Ledger.
func (b registryAdapter) ReadNotes(f func(store.Reader) error) error {
	reading := b.Reading()
	defer reading.Close()
	return f(reading.Store())
}
