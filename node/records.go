package node

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/node/records"
	"github.com/hutong-project/hutong/node/records/local"
	"github.com/hutong-project/hutong/node/records/postgres"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust/crypto/sm4"
)

// recordsDir is the subdirectory of the data directory for records of use.
const recordsDir = "records"

// recordsFeature opens before the federation, the questions and the verifier, which all write records.
func (s *startup) recordsFeature() feature.Feature {
	return feature.Feature{
		Step: "opening the records of use", Open: opening(s.openRecords),
		Routes: func(shared *route.Shared) []route.Route {
			return records.Routes(shared, s.records)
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
		local.Remove(store.Disk, dir, log) // old records would otherwise never expire
		return feature.ErrOff
	}
	database, err := s.recordsDatabase()
	if err != nil {
		return fmt.Errorf("records.postgres: %w", err)
	}
	s.records = records.Open(records.Config{
		Dir: dir, Own: cfg.Code(), Node: cfg.Node, Keep: time.Duration(cfg.Records.Keep), MaxBytes: cfg.Records.Bytes(),
		SendEvery: time.Duration(cfg.Federation.Exchange), Registry: registryAdapter{s.registry}, Logger: log, Clock: s.clock, FS: store.Disk,
		Keys: s.keys.storage, Members: s.cluster.Members, Joined: cfg.Self().Joined, Database: database,
		ClockInDoubt: s.registry.ClockInDoubt,
	})
	if err := s.metrics.Register(s.records); err != nil {
		return errors.Join(err, s.records.Close())
	}
	return nil
}

// recordsDatabase returns nil without records.postgres.
func (s *startup) recordsDatabase() (*postgres.Store, error) {
	if s.cfg.Records.Postgres == "" {
		return nil, nil
	}
	var secrets [][sm4.KeySize]byte
	for _, key := range append(s.keys.earlierSecrets, s.keys.secret) {
		derived, err := key.DeriveKey("hutong/v1/records/" + s.cfg.Province)
		if err != nil {
			return nil, err
		}
		secrets = append(secrets, [sm4.KeySize]byte(derived[:]))
	}
	return postgres.New(s.cfg.Records.Postgres, secrets)
}

// Remove removes a member after it has handed over its records of use. With force it does not wait for them.
func (m membership) Remove(ctx context.Context, id string, force bool) error {
	if m.records == nil || force {
		return m.Cluster.Remove(ctx, id, force)
	}
	return m.records.HandOver(ctx, id, func() error {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), route.ProposeTimeout) // the handover may have used up the time
		defer cancel()
		return m.Cluster.Remove(ctx, id, false)
	})
}
