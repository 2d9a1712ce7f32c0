package rollout

import (
	"fmt"

	"github.com/hutong-project/hutong/trust"
)

// CheckNoDataLoss refuses a cluster that has no trust list although the province has published one
// in this epoch. Such a cluster has also lost its status log. Its verdicts are indeterminate while
// it has no list, but with a list it would treat revoked credentials as valid. Until they connect
// to a peer, the nodes cannot distinguish this state from their first start.
//
// wasInForce is true if a node has confirmed a list. Otherwise the list may only have been written
// to a file.
func (s *Nodes) CheckNoDataLoss(hasPublished, wasInForce bool) error {
	if !hasPublished || !s.TrustListDigestInForce().IsZero() {
		return nil
	}

	// A recovery has ended without finding a list, and its report tells the operator what is lost.
	if s.MostUpToDate().State.Loss != nil {
		return nil
	}

	err := trust.Refuse(trust.Rollback,
		"the cluster has no trust list, although this province has published one: the cluster has lost its data, and publishing a list would make revoked credentials valid. Restore a backup with `hutong backup restore FILE`, or wait until the cluster has recovered its data from other provinces and `hutong status loss` shows a report. If neither is possible, ask the coordinator to run `hutong national new-epoch CODE` (docs/reference/backup.md)")
	if wasInForce {
		return err
	}

	return fmt.Errorf("%w. If no node has ever received a list, send the first file with `hutong province publish FILE`, or discard each unsent list with `hutong province discard --never-published`",
		err)
}
