package node

import (
	"context"
	"errors"
	"path/filepath"
	"time"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/node/feature"
	"github.com/hutong-project/hutong/node/httpapi/route"
	"github.com/hutong-project/hutong/node/services/records"
)

// recordsDir is the subdirectory of the data directory for records of use.
const recordsDir = "records"

// recordsFeature opens before the federation, the questions and the verifier, which all write records.
func (s *startup) recordsFeature() feature.Feature {
	return feature.Feature{
		Step: "opening the records of use", Open: opening(s.openRecords),
		Routes: func(shared *route.Shared) []route.Route {
			return records.Routes(shared, records.Cluster{Keeper: s.records, Members: s.cluster.Members})
		},
		Calls: records.Calls(func() *records.Keeper { return s.records }),
		Run:   func(ctx context.Context) error { return s.records.Run(ctx, s.federation) },
		Close: func() error { return s.records.Close() },
	}
}

func (s *startup) openRecords() error {
	cfg := s.cfg
	dir, log := filepath.Join(cfg.DataDir, recordsDir), s.log.With("part", "records")
	if cfg.Records.Off {
		records.Remove(store.Disk, dir, log) // old records would otherwise never expire
		return feature.ErrOff
	}
	s.records = records.Open(records.Config{
		Dir: dir, Own: cfg.Code(), Node: cfg.Node, Keep: time.Duration(cfg.Records.Keep), MaxBytes: cfg.Records.Bytes(),
		SendEvery: time.Duration(cfg.Federation.Exchange), Registry: registryAdapter{s.registry}, Logger: log, Clock: s.clock, FS: store.Disk,
		Keys: s.keys.storage, Stored: s.countUses,
	})
	if err := s.metrics.Register(s.records); err != nil {
		return errors.Join(err, s.records.Close())
	}
	return nil
}
