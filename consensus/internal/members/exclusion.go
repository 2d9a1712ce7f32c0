package members

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/consensus/internal/replica"
)

// A member may exclude this node as removed, duplicated, misplaced or wiped. One member can be
// wrong or lie, so the node stops only if a majority of the voters gives the same reason. If some
// exclude it and no majority, counting itself, accepts it, the node stays apart: it runs, but does
// not vote, lead or receive entries.

// exitCodes lists the statuses that exclude a node.
var exitCodes = map[status]int{
	statusRemoved:   replica.ExitRemoved,
	statusDuplicate: replica.ExitDuplicate,
	statusElsewhere: replica.ExitDuplicate,
	statusWiped:     replica.ExitWiped,
}

var remedies = map[int]string{
	replica.ExitWiped: "a node that lost its data has forgotten its vote and must not return under its id: remove it " +
		"(`hutong province node remove`) and add a new node (`hutong province node add`); after a restore, stop every " +
		"node that still has its old data",
	replica.ExitRemoved: "check `hutong status members` on a running node; an id is never reused: to have a node here again, add a new one " +
		"with `hutong province node add`. Keep this node's data until you are sure that nobody needs it",
	replica.ExitDuplicate: "a data directory was copied, or its configuration names another address: run only one process, at the address " +
		"that `hutong status members` shows; if the node has moved, run `hutong province node move`; if both processes ran for long, remove " +
		"the node and add a new one under a new id",
}

func excluded(code int, format string, args ...any) error {
	return &replica.StopError{Code: code, Err: fmt.Errorf(format, args...), Remedy: remedies[code]}
}

// errApart is returned for the traffic of a node that stays apart.
var errApart = errors.New("this node does not participate in its cluster")

// countVotes evaluates the results of a membership check. It returns the exit code on which a
// majority of the voters agrees, or else whether the node stays apart. Members that are unreachable
// or undecided abstain.
func countVotes(self string, voters []string, results map[string]result) (exitCode int, apart bool) {
	accepting := 0
	excluding := map[int]int{}
	for _, id := range voters {
		if res, ok := results[id]; id == self || (ok && res.Status.accepts()) {
			accepting++
		} else if code := exitCodes[res.Status]; code != 0 {
			excluding[code]++
			if excluding[code] >= replica.Majority(voters) {
				return code, false
			}
		}
	}

	return 0, len(excluding) > 0 && accepting < replica.Majority(voters)
}

type objections struct {
	text  string
	apart bool
}

// checkExclusion records the objections of a membership check. It returns a StopError if this node
// must stop.
func (n *Peers) checkExclusion(results map[string]result) error {
	var against []string
	for _, id := range slices.Sorted(maps.Keys(results)) {
		if exitCodes[results[id].Status] != 0 {
			against = append(against, fmt.Sprintf("%s says: %s", id, results[id].Text))
		}
	}

	text := strings.Join(against, "; ")
	voters := replica.Voters(n.agreed())
	if len(voters) == 0 { // no leader has contacted this node yet
		voters = replica.IDs(n.cfg.Servers())
	}

	code, apart := countVotes(n.cfg.NodeID, voters, results)
	if code == replica.ExitWiped && n.cfg.Data.Identity().Admitted {
		// this directory was admitted, so the others must come from an earlier cluster with the
		// same identity
		apart = true
	} else if code != 0 {
		return excluded(code, "a majority of the %d voters excludes this node: %s", len(voters), text)
	}

	switch now := (objections{text, apart}); {
	case *n.objections.Swap(&now) == now:
	case apart:
		n.cfg.Logger.Error(
			"this node does not participate in its cluster: others exclude it, and no majority accepts it",
			"objections", text,
		)
	case text != "":
		n.cfg.Logger.Warn("another node excludes this one although a majority accepts it; check that node",
			"objections", text)
	default:
		n.cfg.Logger.Info("no other node excludes this one any more")
	}

	return nil
}

// Objections returns the reasons for which members exclude this node, even if a majority accepts
// it, or "".
func (n *Peers) Objections() string { return n.objections.Load().text }

// Participates reports whether this node may exchange Raft traffic and calls. Without handshakes it
// always may.
func (n *Peers) Participates() bool {
	return n.port == nil || (n.cfg.Data.Identity().Admitted && !n.objections.Load().apart)
}
