package rollout

import (
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/trust"
)

// IsAwaitingMove reports whether p has moved to a different federation, and its node has not.
func (s *Nodes) IsAwaitingMove(p *province.Province) bool {
	return p.IsEpochBeforeMove(s.ProvinceState(s.MostUpToDate()).Epoch)
}

// checkHasMovedData refuses a node that was installed in an empty directory after a move. If the log
// was empty when the move was requested, nothing in the national list would reveal that mistake.
func (s *Nodes) checkHasMovedData(p *province.Province) error {
	minAppliedIndex, isUnfinished, err := p.UnfinishedMove()
	if err != nil || !isUnfinished || s.MostUpToDate().State.Applied >= minAppliedIndex {
		return err
	}

	return trust.Refuse(trust.Rollback,
		"this node does not have the pilot's data, and publishing a list would make revoked credentials valid. Stop it, and install the bundle on the pilot's own server, in the node's existing directory. If that data is lost, ask the coordinator to run `hutong national new-epoch CODE` (docs/reference/backup.md)")
}

// checkCanPublishOffline refuses to write the first trust list after a move to a file, because
// checkHasMovedData needs the node.
func (r *run) checkCanPublishOffline(p *province.Province) error {
	_, isUnfinished, err := p.UnfinishedMove()
	if err != nil || !isUnfinished || r.SettingsOnly {
		return err
	}

	return trust.Refuse(trust.NotReady,
		"the first trust list after a move must go to the node directly; install the bundle, and run `hutong province publish` without --out")
}
