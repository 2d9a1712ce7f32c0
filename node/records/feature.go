package records

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/node/records/local"
	"github.com/hutong-project/hutong/node/records/postgres"
	"github.com/hutong-project/hutong/node/server/feature"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust/crypto/sm4"
)

// Folder is the directory of the records of use in the data directory of a node or mirror.
const Folder = "records"

// FeatureConfig names the other features that the records use.
type FeatureConfig struct {
	Federation Provinces
}

// Feature opens the zero Manager m, runs it and closes it. With records.off it deletes the old
// records instead, and m must not be used.
func (m *Manager) Feature(cfg FeatureConfig) feature.Feature {
	return feature.Feature{
		Step:   "opening the records of use",
		Open:   m.openAtNode,
		Routes: func(s *route.Shared) []route.Route { return Routes(s, m) },
		Calls: Calls(func() *Manager {
			if m.store == nil {
				return nil
			}

			return m
		}),
		Run:   func(ctx context.Context) error { return m.Run(ctx, cfg.Federation) },
		Close: m.Close,
	}
}

// ConfigOf returns the settings that a node and a mirror share, or feature.ErrOff with records.off.
// It then deletes the old records, which would otherwise never expire.
func ConfigOf(h *feature.Host) (Config, error) {
	c := Config{
		Dir:         filepath.Join(h.Config.DataDir, Folder),
		MaxBytes:    h.Config.Records.MaxBytes(),
		Keep:        time.Duration(h.Config.Records.Keep),
		KeepQueries: time.Duration(h.Config.Records.KeepQueries),
		Logger:      h.Log.With("part", "records"),
		Clock:       h.Clock,
		FS:          store.DiskFS,
		Keys:        h.Keys.Storage,
	}
	if h.Config.Records.Off {
		local.Remove(c.FS, c.Dir, c.Logger)
		return c, feature.ErrOff
	}

	return c, nil
}

func (m *Manager) openAtNode(h *feature.Host) error {
	c, err := ConfigOf(h)
	if err != nil {
		return err
	}

	if c.Database, err = databaseOf(h); err != nil {
		return fmt.Errorf("records.postgres: %w", err)
	}

	c.Own = h.Config.ProvinceCode()
	c.Node = h.Config.Node
	c.Joined = h.Config.Self().Joined
	c.SendEvery = time.Duration(h.Config.Federation.ExchangeInterval)
	c.Registry = h.Published
	c.Members = h.Members
	c.ClockInDoubt = h.Registry.ClockInDoubt
	m.open(c)
	if err := h.Metrics.Register(m); err != nil {
		return errors.Join(err, m.Close())
	}

	return nil
}

// databaseOf returns nil without records.postgres.
func databaseOf(h *feature.Host) (*postgres.Store, error) {
	if h.Config.Records.Postgres == "" {
		return nil, nil
	}

	keys, err := h.ClusterKeys("records")
	if err != nil {
		return nil, err
	}

	var secrets [][sm4.KeySize]byte
	for _, key := range keys {
		secrets = append(secrets, [sm4.KeySize]byte(key[:]))
	}

	return postgres.New(h.Config.Records.Postgres, secrets)
}
