package tracker

import (
	"context"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A province may be cut off from the others before its cluster is lost. Its mirrors then have the
// only copy of its last heads, and the restored cluster would contradict those heads. So the
// response to each report says how far the recovery has progressed, and a mirror that has more data
// sends it. The mirror makes the call, because the nodes have neither a route to the mirror nor a
// reason to trust its certificate.

// Registry accepts the mirrors' copies. The methods are those of consensus.Registry.
type Registry interface {
	View() *registry.View
	Linearize(context.Context) error
	AcceptNationalLists(ctx context.Context, chain [][]byte) error
	AcceptUpdate(context.Context, registry.Update) error
	StageLeaves(context.Context, registry.Update) error
}

// recoveryProgress returns how far the recovery in view has progressed, or nil if the cluster is
// not recovering.
func recoveryProgress(view *registry.View) *api.RecoveredExtent {
	if view.Recovery == nil {
		return nil
	}

	progress := &api.RecoveredExtent{Province: view.LocalProvince}
	if view.National != nil {
		progress.NationalList = view.National.Sequence
	}

	entry, localProvince, err := view.Member(view.LocalProvince)
	if err != nil {
		return progress
	}

	progress.Leaves = logWithStagedLeaves(localProvince).Size
	if !entry.InCompromisedEpoch() {
		progress.Epoch = entry.Epoch
	}

	if localProvince.Head != nil && localProvince.Head.Epoch == progress.Epoch {
		progress.Head = localProvince.Head.Sequence
	}

	if localProvince.List != nil {
		progress.TrustList = localProvince.List.Digest
	}

	if localProvince.MissingLog != nil {
		progress.Pinned = localProvince.MissingLog.Size
	}

	return progress
}

// logWithStagedLeaves returns the log of p with its staged leaves.
func logWithStagedLeaves(p *registry.Province) registry.LogInfo {
	if p.StagedLog.Size > 0 {
		return p.StagedLog
	}

	return p.Log
}

// AwaitedMirrors implements consensus.Config.AdmittedMirrors. A mirror may have leaves beyond the
// log that a new epoch pins. The cluster cannot accept those leaves, so it keeps waiting for that
// mirror, and the report names it.
func (t *Tracker) AwaitedMirrors(view *registry.View) (names []string) {
	progress := recoveryProgress(view)
	mirrors := t.cfg.AdmittedMirrors()
	for _, mirror := range mirrors {
		lastReport, _ := t.reports.Lookup(mirror.Name)
		if lastReport.Recovery != view.Recovery.StartedAt ||
			lastReport.NationalList > progress.NationalList ||
			progress.NeedsHead(lastReport.Own) ||
			lastReport.Own.Leaves > progress.Leaves {
			names = append(names, mirror.Name)
		}
	}

	return names
}

// maxCopyBodyBytes has room for a trust list in base64, and for the national lists and leaves that
// come with it.
const maxCopyBodyBytes = list.MaxBytes/3*4 + 16<<20

func (h handler) handleRecoveryCopy(c *route.Call) error {
	var mirrorCopy api.MirrorCopy
	if err := c.ReadJSON(h.ListBodyQuota, maxCopyBodyBytes, &mirrorCopy); err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(c.R.Context(), route.ProposeTimeout)
	defer cancel()

	reg := h.tracker.cfg.Registry
	if err := acceptRecoveryCopy(ctx, reg, &mirrorCopy); err != nil {
		return err
	}

	if err := reg.Linearize(ctx); err != nil { // a follower may not show the copy yet
		return err
	}

	return h.writeGrant(c, reg.View())
}

// acceptRecoveryCopy has the registry accept or stage a copy. It stages only leaves that provably
// continue the stored ones, so a mirror cannot obstruct the fetch from another source.
func acceptRecoveryCopy(ctx context.Context, reg Registry, mirrorCopy *api.MirrorCopy) error {
	view := reg.View()
	if view.Recovery == nil {
		return trust.Refuse(state.Conflict, "the cluster is not recovering")
	}

	if len(mirrorCopy.NationalList) > 0 {
		return reg.AcceptNationalLists(ctx, [][]byte{mirrorCopy.NationalList})
	}

	_, localProvince, err := view.Member(view.LocalProvince)
	if err != nil {
		return err
	}

	update := registry.Update{Province: view.LocalProvince, Head: mirrorCopy.Head}
	if len(mirrorCopy.TrustList) > 0 {
		if update.List, err = list.CompressEnvelope(mirrorCopy.TrustList); err != nil {
			return err
		}
	}

	targetLog := localProvince.MissingLog
	if len(mirrorCopy.Head) > 0 || targetLog == nil {
		h, err := head.Read(mirrorCopy.Head)
		if err != nil {
			return err
		}

		targetLog = &h.Log
		update.FirstLeafIndex = h.Log.Size
		if len(mirrorCopy.Leaves) == 0 {
			return reg.AcceptUpdate(ctx, update)
		}
	}

	subtree := statuslog.Subtree{
		Level:  uint(min(mirrorCopy.Level, statuslog.MaxLevel+1)),
		Index:  mirrorCopy.Index,
		Leaves: mirrorCopy.Leaves,
		Path:   mirrorCopy.Path,
	}
	prefixTree, err := subtree.Verify(targetLog.Size, targetLog.Root)
	if err != nil {
		return err
	}

	switch storedLog := logWithStagedLeaves(localProvince); {
	case storedLog.Size != subtree.Start(): // another source was faster
		return nil
	case storedLog.Root != prefixTree.Root():
		return trust.Refuse(trust.RootMismatch, "the mirror's log of %s does not start with the %d stored leaves",
			view.LocalProvince, storedLog.Size)
	}

	update.FirstLeafIndex = subtree.Start()
	update.Leaves = subtree.Leaves
	if len(mirrorCopy.Head) > 0 && subtree.End() == targetLog.Size {
		return reg.AcceptUpdate(ctx, update)
	}

	return reg.StageLeaves(ctx, update)
}
