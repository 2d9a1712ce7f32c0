package records

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/records/local"
	"github.com/hutong-project/hutong/node/records/postgres"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust/crypto/sm4"
)

// DirName is the subdirectory of a node's or mirror's data directory that holds the usage records.
const DirName = "records"

// FeatureConfig holds the other features that the Manager depends on.
type FeatureConfig struct {
	Federation Deliverer
}

// Feature returns a feature that opens, runs and closes the zero Manager m. If records.off is set,
// the feature deletes the old records instead, and m must not be used.
func (m *Manager) Feature(cfg FeatureConfig) feature.Feature {
	var settings func() *config.Services
	return feature.Feature{
		Step: "opening the usage records",
		Open: func(host *feature.Host) error {
			settings = func() *config.Services { return &host.Settings.Config().Services }
			return m.openFromHost(host)
		},
		Routes: func(s *route.Shared) []route.Route { return Routes(s, m, settings) },
		Calls: CallHandlers(func() *Manager {
			if m.store == nil {
				return nil
			}

			return m
		}),
		Run:   func(ctx context.Context) error { return m.Run(ctx, cfg.Federation) },
		Close: m.Close,
	}
}

// PrepareConfig returns the settings that are common to nodes and mirrors. If records.off is set,
// it returns feature.ErrDisabled and deletes the old records, which would otherwise never expire.
func PrepareConfig(host *feature.Host) (Config, error) {
	cfg := Config{
		Dir:              filepath.Join(host.Config.DataDir, DirName),
		MaxBytes:         host.Config.Records.MaxBytes(),
		VerdictRetention: time.Duration(host.Config.Records.Keep),
		QueryRetention:   time.Duration(host.Config.Records.KeepQueries),
		Logger:           host.Log.With("part", "records"),
		Clock:            host.Clock,
		FS:               store.DiskFS,
		StorageKeys:      host.Keys.Storage,
	}
	if host.Config.Records.Off {
		local.RemoveStore(cfg.FS, cfg.Dir, cfg.Logger)
		return cfg, feature.ErrDisabled
	}

	return cfg, nil
}

func (m *Manager) openFromHost(host *feature.Host) error {
	cfg, err := PrepareConfig(host)
	if err != nil {
		return err
	}

	if cfg.Database, err = newPostgresStore(host); err != nil {
		return fmt.Errorf("records.postgres: %w", err)
	}

	cfg.LocalProvince = host.Config.ProvinceCode()
	cfg.NodeID = host.Config.Node
	cfg.JoinedExistingCluster = host.Config.LocalMember().Joined
	cfg.SendInterval = time.Duration(host.Config.Federation.ExchangeInterval)
	cfg.Registry = host.PublishedRegistry
	cfg.Members = host.Members
	cfg.ClockInDoubt = host.Registry.ClockInDoubt
	m.open(cfg)
	if err := host.Metrics.Register(m); err != nil {
		return errors.Join(err, m.Close())
	}

	return nil
}

// newPostgresStore returns nil if records.postgres is not set.
func newPostgresStore(host *feature.Host) (*postgres.Store, error) {
	if host.Config.Records.Postgres == "" {
		return nil, nil
	}

	keys, err := host.DeriveClusterKeys("records")
	if err != nil {
		return nil, err
	}

	var secrets [][sm4.KeySize]byte
	for _, key := range keys {
		secrets = append(secrets, [sm4.KeySize]byte(key[:]))
	}

	return postgres.New(host.Config.Records.Postgres, secrets)
}
