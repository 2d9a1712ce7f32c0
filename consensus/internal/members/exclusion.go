package members

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/consensus/internal/replica"
)

// A member may exclude this node because it was removed, is a duplicate, is at the wrong address or
// was wiped. A single member can be mistaken or lie, so the node stops only if a majority of the
// voters gives the same reason. If some members exclude the node and no majority (counting the node
// itself) accepts it, the node is isolated: it keeps running, but does not vote, lead or receive
// entries.

// exitCodesByStatus maps each status that excludes a node to its exit code.
var exitCodesByStatus = map[handshakeStatus]int{
	statusRemoved:      replica.ExitRemoved,
	statusDuplicate:    replica.ExitDuplicate,
	statusWrongAddress: replica.ExitDuplicate,
	statusWiped:        replica.ExitWiped,
}

var remediesByExitCode = map[int]string{
	replica.ExitWiped: "a node that lost its data has forgotten its vote and must not rejoin under its old id: remove it " +
		"(`hutong province node remove`) and add a new node (`hutong province node add`); after a restore, stop every " +
		"node that still has its old data",
	replica.ExitRemoved: "check `hutong status members` on a running node; an id is never reused: to run a node here again, add a new one " +
		"with `hutong province node add`. Keep this node's data until you are sure that nobody needs it",
	replica.ExitDuplicate: "a data directory was copied, or its configuration specifies a different address: run only one process, at the address " +
		"that `hutong status members` shows; if the node has moved, run `hutong province node move`; if both processes ran for a long time, remove " +
		"the node and add a new one under a new id",
}

func newExclusionError(exitCode int, format string, args ...any) error {
	return &replica.StopError{Code: exitCode, Err: fmt.Errorf(format, args...), Remedy: remediesByExitCode[exitCode]}
}

// errIsolated is returned for the traffic of a node that is isolated.
var errIsolated = errors.New("this node is not participating in its cluster")

// countExclusionVotes evaluates the results of a membership check. It returns the exit code on
// which a majority of the voters agrees, or else whether the node is isolated. Members that are
// unreachable or undecided abstain.
func countExclusionVotes(
	selfID string,
	voters []string,
	results map[string]handshakeResult,
) (exitCode int, isIsolated bool) {
	acceptCount := 0
	votesByExitCode := map[int]int{}
	for _, id := range voters {
		if res, ok := results[id]; id == selfID || (ok && res.Status.isAccepted()) {
			acceptCount++
		} else if code := exitCodesByStatus[res.Status]; code != 0 {
			votesByExitCode[code]++
			if votesByExitCode[code] >= replica.QuorumSize(voters) {
				return code, false
			}
		}
	}

	return 0, len(votesByExitCode) > 0 && acceptCount < replica.QuorumSize(voters)
}

type exclusionState struct {
	reasons    string
	isIsolated bool
}

// checkExclusion records why members excluded this node in a membership check. It returns a
// StopError if this node must stop.
func (n *Network) checkExclusion(results map[string]handshakeResult) error {
	var reasons []string
	for _, id := range slices.Sorted(maps.Keys(results)) {
		if exitCodesByStatus[results[id].Status] != 0 {
			reasons = append(reasons, fmt.Sprintf("%s says: %s", id, results[id].Text))
		}
	}

	reasonsText := strings.Join(reasons, "; ")
	voters := replica.Voters(n.raftServers())
	if len(voters) == 0 { // no leader has contacted this node yet
		voters = replica.ServerIDs(n.cfg.Servers())
	}

	exitCode, isIsolated := countExclusionVotes(n.cfg.NodeID, voters, results)
	if exitCode == replica.ExitWiped && n.cfg.DataDir.Identity().Admitted {
		// This directory was admitted, so the other nodes must come from an earlier cluster with
		// the same identity.
		isIsolated = true
	} else if exitCode != 0 {
		return newExclusionError(exitCode, "a majority of the %d voters excludes this node: %s",
			len(voters), reasonsText)
	}

	switch newState := (exclusionState{reasonsText, isIsolated}); {
	case *n.exclusion.Swap(&newState) == newState:
	case isIsolated:
		n.cfg.Logger.Error("this node is not participating in its cluster: other nodes exclude it, and no majority accepts it",
			"objections", reasonsText)
	case reasonsText != "":
		n.cfg.Logger.Warn("another node excludes this node although a majority accepts it; check the other node",
			"objections", reasonsText)
	default:
		n.cfg.Logger.Info("this node is no longer excluded by any other node")
	}

	return nil
}

// ExclusionReasons returns the reasons for which members exclude this node, even if a majority
// accepts it, or "".
func (n *Network) ExclusionReasons() string { return n.exclusion.Load().reasons }

// IsParticipating reports whether this node may exchange Raft traffic and calls. Without handshakes
// it always may.
func (n *Network) IsParticipating() bool {
	return n.port == nil || (n.cfg.DataDir.Identity().Admitted && !n.exclusion.Load().isIsolated)
}
