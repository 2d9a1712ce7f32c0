package province

import (
	"fmt"

	"github.com/hutong-project/hutong/trust"
)

// checkNotEmptied refuses a cluster that has no trust list although the province has published one
// in this epoch. Such a cluster has also lost its status log. Its verdicts are indeterminate while
// it has no list, and with one it would take revoked credentials for valid. The nodes cannot tell
// this from their first start until they meet a peer.
//
// wasInForce says that a node has confirmed a list. Otherwise it may only have gone to a file.
func (s *targets) checkNotEmptied(hasPublished, wasInForce bool) error {
	if !hasPublished || !s.newestList().IsZero() {
		return nil
	}

	// A recovery has ended without finding a list, and its report tells the operator what is lost.
	if s.newest().state.Loss != nil {
		return nil
	}

	err := trust.Refuse(
		trust.Rollback,
		"the cluster has no trust list, although this province has published one: it has lost its data, and a list would make revoked credentials valid. The operator restores a backup with `hutong backup restore FILE`, or waits until the cluster has recovered its data from other provinces and `hutong status loss` has a report. If neither is possible, the coordinator runs `hutong national new-epoch CODE` (docs/operate/backup.md)",
	)
	if wasInForce {
		return err
	}

	return fmt.Errorf(
		"%w. If no node has ever received a list, send the first file with `hutong province publish FILE`, or drop each unsent list with `hutong province discard --never-published`",
		err,
	)
}
