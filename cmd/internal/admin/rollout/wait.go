package rollout

import (
	"context"
	"slices"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/settings"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// Docs are the documents that the nodes should have. Either may be nil.
type Docs struct {
	List     *list.Document
	Settings *settings.SignedDocument
}

func (d Docs) matchesTrustList(s *Nodes, t *Node) bool {
	return d.List == nil || s.ProvinceState(t).TrustListDigest == d.List.Digest
}

func (d Docs) matchesSettings(stamp api.SettingsStamp) bool {
	return d.Settings == nil || stamp.Digest == d.Settings.Digest
}

// IndirectPeers returns the mirrors and the cluster members that were not asked directly, each with
// its most recently reported state.
func (s *Nodes) IndirectPeers() (peers []api.SettingsPeer) {
	for _, t := range s.Reachable() {
		for _, peer := range t.SettingsState().Peers {
			wasAsked := slices.ContainsFunc(s.All, func(t *Node) bool { return t.State.Node == peer.Name })
			switch i := slices.IndexFunc(peers, func(p api.SettingsPeer) bool { return p.Name == peer.Name }); {
			case wasAsked && !peer.Mirror:
			case i < 0:
				peers = append(peers, peer)
			case peer.LastContact > peers[i].LastContact:
				peers[i] = peer
			}
		}
	}

	if len(s.Reachable()) < len(s.All) { // a node that was not reached is reported by its address
		peers = slices.DeleteFunc(peers, func(p api.SettingsPeer) bool { return !p.Mirror })
	}

	return peers
}

// waitForDocs waits until the nodes have docs.
func (s *Nodes) waitForDocs(ctx context.Context, docs Docs) {
	isSettled := func(t *Node) bool {
		hasAcceptedSettings := docs.Settings != nil && t.SettingsErr == nil
		isApplyingSettings := !t.SettingsState().Replicated || !t.SettingsState().Restored.IsZero()
		return docs.matchesTrustList(s, t) && !(hasAcceptedSettings && isApplyingSettings)
	}

	s.WaitForNodes(ctx, isSettled, docs.matchesSettings)
}

// WaitForNodes polls until nodeDone is true for each reachable node, and peerDone is true for every
// other member that those nodes have heard from. It does not wait for mirrors, which fetch the
// settings with their next report. A node that times out is asked again, because it was reachable a
// moment ago and may only have a slow disk.
func (s *Nodes) WaitForNodes(ctx context.Context, nodeDone func(*Node) bool, peerDone func(api.SettingsStamp) bool) {
	nodeLags := func(t *Node) bool { return !nodeDone(t) }
	peerLags := func(p api.SettingsPeer) bool { return !p.Mirror && !p.LastContact.IsZero() && !peerDone(p.Has) }

	awaitedNodes := s.Reachable()
	s.pollUntil(ctx, pollInterval, func() bool {
		for _, t := range awaitedNodes {
			if t.timedOut {
				t.StateErr = nil
			}
		}

		s.ForEachReachable(func(t *Node) { s.RefreshState(ctx, t) })
		if slices.ContainsFunc(awaitedNodes, func(t *Node) bool { return t.timedOut }) {
			return false
		}

		return !slices.ContainsFunc(s.Reachable(), nodeLags) && !slices.ContainsFunc(s.IndirectPeers(), peerLags)
	})
}
