package tasks

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust/registry/national"
)

// checkAdmittedPeers reports the peers that the province's entry in the national list has, and that its
// trust list does not. Other provinces accept a peer that either list names.
func (r *report) checkAdmittedPeers(nationalPeers, trustListPeers []national.Peer) {
	if len(trustListPeers) == 0 {
		return // the province relies on the national list alone
	}

	var formerIDs []string
	for _, peer := range nationalPeers {
		if !slices.ContainsFunc(trustListPeers, func(p national.Peer) bool { return p.ID == peer.ID }) {
			formerIDs = append(formerIDs, peer.ID)
		}
	}

	if len(formerIDs) == 0 {
		return
	}

	symptom := fmt.Sprintf("the national list admits peers that the province's trust list does not have: %s",
		strings.Join(formerIDs, ", "))
	r.addTask(LevelWarning, "former-peer", symptom, advice{
		WhoOperator,
		"If you have removed a node or replaced its peer key, send request.json from the key directory to the coordinator, who must admit it and have the next national list signed. If you have added a node or a peer key, run `hutong province publish`.",
	})
}
