package node

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hutong-project/hutong/consensus/store"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/httpapi"
	"github.com/hutong-project/hutong/node/records"
)

// recordsDir is the folder of the records of use within the data folder.
const recordsDir = "records"

// openRecords opens the records of use. Where the configuration wants none, those from before go: nothing else would ever
// remove them.
func (n *Node) openRecords(cfg *config.Config, metrics prometheus.Registerer, clock func() time.Time) error {
	dir, log := filepath.Join(cfg.DataDir, recordsDir), n.log.With("part", "records")
	if cfg.Records.Off {
		records.Remove(store.Disk, dir, log)
		return nil
	}
	n.records = records.Open(records.Config{
		Dir: dir, Own: cfg.Code(), Node: cfg.Node,
		Keep: time.Duration(cfg.Records.Keep), MaxBytes: cfg.Records.Bytes(),
		HandOver: time.Duration(cfg.Federation.Exchange), Beliefs: beliefs{n.registry}, Logger: log, Clock: clock, FS: store.Disk,
	})
	if err := metrics.Register(n.records); err != nil {
		return fmt.Errorf("registering the metrics of the records of use: %w", err)
	}
	return nil
}

// keepRecords is a part of the node that ends when ctx does, also where no records are kept.
func (n *Node) keepRecords(ctx context.Context) error {
	if n.records == nil {
		<-ctx.Done()
		return nil
	}
	return n.records.Run(ctx, n.federation)
}

// uses returns the records as the HTTP interface needs them; nil: none are kept.
func (n *Node) uses() httpapi.Records {
	if n.records == nil {
		return nil
	}
	return clusterRecords{n.records, &n.cluster}
}

// clusterRecords are the records of all nodes of the cluster.
type clusterRecords struct {
	*records.Keeper
	cluster *cluster
}

// Find is httpapi.Records.
func (c clusterRecords) Find(ctx context.Context, q wire.UseQuery) (found []wire.Use, missing []string, err error) {
	return c.Keeper.Find(ctx, q, c.cluster)
}
