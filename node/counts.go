package node

import (
	"cmp"
	"context"
	"path/filepath"
	"time"

	"github.com/hutong-project/hutong/federation"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/country/counts"
	"github.com/hutong-project/hutong/node/feature"
	"github.com/hutong-project/hutong/node/httpapi/route"
)

// countsDir is the subdirectory of the data directory for the node's own counts.
const countsDir = "counts"

// docs/formats/cluster-calls.md lists all calls.
const callCounts = "counts"

// countsFeature opens before the records of use and the verifier, and so closes after their last count.
func (s *startup) countsFeature() feature.Feature {
	var desk *counts.Desk
	return feature.Feature{
		Step: "opening the counts",
		Open: func(h *feature.Host) (err error) {
			log := s.log.With("part", "counts")
			if s.counter, err = counts.OpenCounter(filepath.Join(s.cfg.DataDir, countsDir), s.now, log); err != nil {
				return err
			}
			desk, err = counts.Open(counts.Config{
				Counter: s.counter, Cluster: countsCluster{registryAdapter{s.registry}, h.Members}, Bulletins: s.bulletins, HeadKeys: h.HeadKeys,
				Records: !s.cfg.Records.Off, Interval: cmp.Or(time.Duration(s.cfg.Federation.Exchange), federation.DefaultExchange), Now: s.now, Logger: log,
			})
			return err
		},
		Routes: func(*route.Shared) []route.Route { return desk.Routes() },
		Calls: []feature.Call{
			feature.Serve(callCounts, func(_ context.Context, day int32) ([]byte, error) { return desk.Share(counts.Day(day)) }),
		},
		Run: func(ctx context.Context) error {
			desk.Run(ctx)
			return nil
		},
		Close: func() error {
			if err := s.counter.Save(); err != nil {
				s.log.Warn("cannot save the counts; no verdict is affected", "error", err)
			}
			return nil
		},
	}
}

// countUses implements records.Config.Stored.
func (s *startup) countUses(uses []wire.Use) {
	s.counter.Stored(registryAdapter{s.registry}.View(), uses)
}

// countsCluster implements counts.Cluster.
type countsCluster struct {
	registryAdapter
	members feature.Members
}

func (c countsCluster) Others() []string { return c.members.Others() }

func (c countsCluster) Share(ctx context.Context, node string, day counts.Day) ([]byte, error) {
	return feature.Ask[[]byte](ctx, c.members, node, callCounts, int32(day))
}
