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

// exitCodes maps each status that excludes a node to its exit code.
var exitCodes = map[handshakeStatus]int{
	statusRemoved:      replica.ExitRemoved,
	statusDuplicate:    replica.ExitDuplicate,
	statusWrongAddress: replica.ExitDuplicate,
	statusWiped:        replica.ExitWiped,
}

var remedies = map[int]string{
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
	return &replica.StopError{Code: exitCode, Err: fmt.Errorf(format, args...), Remedy: remedies[exitCode]}
}

// errIsolated is returned for the traffic of a node that is isolated.
var errIsolated = errors.New("this node is not participating in its cluster")

// countVotes evaluates the results of a membership check. It returns the exit code on which a
// majority of the voters agrees, or else whether the node is isolated. Members that are unreachable
// or undecided abstain.
func countVotes(selfID string, voters []string, results map[string]handshakeResult) (exitCode int, isIsolated bool) {
	acceptCount := 0
	votesByExitCode := map[int]int{}
	for _, id := range voters {
		if res, ok := results[id]; id == selfID || (ok && res.Status.isAccepted()) {
			acceptCount++
		} else if code := exitCodes[res.Status]; code != 0 {
			votesByExitCode[code]++
			if votesByExitCode[code] >= replica.Majority(voters) {
				return code, false
			}
		}
	}

	return 0, len(votesByExitCode) > 0 && acceptCount < replica.Majority(voters)
}

type objections struct {
	text       string
	isIsolated bool
}

// checkExclusion records the objections of a membership check. It returns a StopError if this node
// must stop.
func (p *Peers) checkExclusion(results map[string]handshakeResult) error {
	var reasons []string
	for _, id := range slices.Sorted(maps.Keys(results)) {
		if exitCodes[results[id].Status] != 0 {
			reasons = append(reasons, fmt.Sprintf("%s says: %s", id, results[id].Text))
		}
	}

	text := strings.Join(reasons, "; ")
	voters := replica.Voters(p.raftServers())
	if len(voters) == 0 { // no leader has contacted this node yet
		voters = replica.ServerIDs(p.cfg.Servers())
	}

	exitCode, isIsolated := countVotes(p.cfg.NodeID, voters, results)
	if exitCode == replica.ExitWiped && p.cfg.DataDir.Identity().Admitted {
		// This directory was admitted, so the other nodes must come from an earlier cluster with
		// the same identity.
		isIsolated = true
	} else if exitCode != 0 {
		return newExclusionError(exitCode, "a majority of the %d voters excludes this node: %s", len(voters), text)
	}

	switch current := (objections{text, isIsolated}); {
	case *p.objections.Swap(&current) == current:
	case isIsolated:
		p.cfg.Logger.Error(
			"this node is not participating in its cluster: other nodes exclude it, and no majority accepts it",
			"objections", text,
		)
	case text != "":
		p.cfg.Logger.Warn("another node excludes this node although a majority accepts it; check the other node",
			"objections", text)
	default:
		p.cfg.Logger.Info("this node is no longer excluded by any other node")
	}

	return nil
}

// Objections returns the reasons for which members exclude this node, even if a majority accepts
// it, or "".
func (p *Peers) Objections() string { return p.objections.Load().text }

// IsParticipating reports whether this node may exchange Raft traffic and calls. Without handshakes
// it always may.
func (p *Peers) IsParticipating() bool {
	return p.port == nil || (p.cfg.DataDir.Identity().Admitted && !p.objections.Load().isIsolated)
}
