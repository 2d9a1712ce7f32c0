package replica

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/transport"
)

// LatestIndex is an index that selects a node's last applied entry.
const LatestIndex = ^uint64(0)

const (
	callStateDigest    = "decided"
	applyWaitTimeout   = time.Second            // how long a called node waits to apply the requested entry
	minCompareInterval = 200 * time.Millisecond // between comparisons while a head is withheld
)

// A digestRequest asks for a node's digest at an entry, and carries the caller's own digest.
type digestRequest struct {
	_      struct{} `cbor:",toarray"`
	Index  uint64
	Digest state.Digest
}

func (dd *DivergenceDetector) handleDigestRequest(
	ctx context.Context,
	callerID string,
	req digestRequest,
) (state.EntryDigest, error) {
	ctx, cancel := context.WithTimeout(ctx, applyWaitTimeout)
	defer cancel()

	_ = dd.replica.stateSource.WaitApplied(ctx, req.Index)
	localDigest, err := dd.DigestAt(req.Index)
	if err != nil {
		return localDigest, err
	}

	if localDigest.Index == req.Index && localDigest.Digest == req.Digest {
		dd.recordMatch(callerID, req.Index)
	}

	return localDigest, nil
}

// DigestAt returns this node's digest at an entry, or at its last applied entry if that is earlier.
// The result's Index is 0 if the digest is no longer stored.
func (dd *DivergenceDetector) DigestAt(index uint64) (state.EntryDigest, error) {
	tx := dd.replica.stateSource.ReadTx()
	defer tx.Close()

	db, err := tx.StoreView()
	if err != nil {
		return state.EntryDigest{}, err
	}

	local, _, err := state.DigestAt(db, min(index, tx.View.AppliedIndex))
	return local, err
}

// Run compares digests every Config.DigestCompareInterval, and sooner while a head is withheld. It
// returns nil when ctx is done.
func (dd *DivergenceDetector) Run(ctx context.Context) error {
	var comparedAt time.Time
	for {
		changedCh := dd.replica.stateSource.Changed()
		interval := dd.replica.cfg.DigestCompareInterval
		if dd.isWithholdingHead() {
			interval = min(interval, minCompareInterval)
		}

		select {
		case <-changedCh:
		case <-time.After(interval - min(interval, time.Since(comparedAt))):
			dd.CompareDigests(ctx, LatestIndex)
			comparedAt = time.Now()
		case <-ctx.Done():
			return nil
		}
	}
}

// CompareDigests asks the other voters for their digests at an entry and acts on the responses.
func (dd *DivergenceDetector) CompareDigests(ctx context.Context, index uint64) {
	voters := dd.replica.Voters()
	dd.update(func() { dd.voters = voters })
	localDigest, err := dd.DigestAt(index)
	if err != nil {
		return
	}

	if localDigest.Index == 0 {
		return // no digest is stored yet
	}

	matchCount := 0
	firstMismatchIndex := LatestIndex
	for _, remote := range dd.PollDigests(ctx, voters, localDigest) {
		switch expected, err := dd.DigestAt(remote.Index); {
		case err != nil, expected.Index != remote.Index: // this node has no digest to compare with
		case expected.Digest != remote.Digest:
			firstMismatchIndex = min(firstMismatchIndex, remote.Index)
		default:
			matchCount++
		}
	}

	if slices.Contains(voters, dd.replica.cfg.NodeID) {
		matchCount++
	}

	if firstMismatchIndex != LatestIndex {
		dd.resolveMismatch(ctx, voters, firstMismatchIndex)
	} else if matchCount >= QuorumSize(voters) {
		dd.setSplitReason("")
	}
}

// PollDigests returns the digests of the other voters at or before local.Index. It omits voters
// that do not respond or have no such digest.
func (dd *DivergenceDetector) PollDigests(
	ctx context.Context,
	voters []string,
	local state.EntryDigest,
) map[string]state.EntryDigest {
	return transport.Poll(
		ctx,
		WithoutIDs(voters, dd.replica.cfg.NodeID),
		func(ctx context.Context, id string) (state.EntryDigest, error) {
			remote, err := transport.Invoke[state.EntryDigest](
				ctx,
				dd.replica.endpoint,
				id,
				callStateDigest,
				digestRequest{
					Index:  local.Index,
					Digest: local.Digest,
				},
			)
			expected := local
			switch {
			case err != nil:
			case remote.Index == 0 || remote.Index > local.Index:
				err = fmt.Errorf("the cluster member has no state digest for Raft entry %d", local.Index)
			case remote.Index < local.Index:
				expected, err = dd.DigestAt(remote.Index)
			}

			if err != nil {
				dd.replica.cfg.Logger.Debug("comparing digests", "member", id, "error", err)
			} else if expected.Index == remote.Index && expected.Digest == remote.Digest {
				dd.recordMatch(id, remote.Index) // immediately, because a head may be waiting
			}

			return remote, err
		},
	)
}

// resolveMismatch groups the voters by their digests at an entry. This node continues if it is in
// the majority and stops if it is not. Without a majority it waits for an operator.
func (dd *DivergenceDetector) resolveMismatch(ctx context.Context, voters []string, index uint64) {
	localDigest, err := dd.DigestAt(index)
	if err != nil {
		return
	}

	if localDigest.Index != index {
		return // this node has no digest of that entry
	}

	digests := dd.PollDigests(ctx, voters, localDigest)
	digests[dd.replica.cfg.NodeID] = localDigest
	votersByDigest := map[state.Digest][]string{}
	dissenterID := ""
	for _, id := range slices.Sorted(slices.Values(voters)) {
		if d := digests[id]; d.Index == index {
			votersByDigest[d.Digest] = append(votersByDigest[d.Digest], id)
			if d.Digest != localDigest.Digest {
				dissenterID = cmp.Or(dissenterID, id)
			}
		}
	}

	if dissenterID == "" {
		return // the node that differed no longer responds
	}

	groupsBySize := slices.SortedFunc(maps.Values(votersByDigest), func(x, y []string) int {
		return cmp.Or(len(y)-len(x), slices.Compare(x, y))
	})

	var groupDescriptions []string
	for _, ids := range groupsBySize {
		groupDescriptions = append(groupDescriptions, strings.Join(ids, ", "))
	}

	switch largestGroup := groupsBySize[0]; {
	case len(votersByDigest[localDigest.Digest]) >= QuorumSize(voters):
		dd.setSplitReason("")
		dd.replica.cfg.Logger.Error("nodes diverged from the majority and must stop",
			"sides", strings.Join(groupDescriptions, " | "), "entry", index)
	case len(largestGroup) >= QuorumSize(voters):
		dd.replica.stopDiverged(fmt.Sprintf(
			"%d of %d voters (%s) disagree with %s, %s",
			len(
				largestGroup,
			),
			len(voters),
			groupDescriptions[0],
			dd.replica.cfg.NodeID,
			dd.describeFirstDifference(ctx, largestGroup[0], localDigest),
		))
	case dd.SplitReason() == "":
		dd.setSplitReason(fmt.Sprintf(
			"no majority of the %d voters agrees (%s), %s; an operator must choose: %s",
			len(
				voters,
			),
			strings.Join(groupDescriptions, " | "),
			dd.describeFirstDifference(ctx, dissenterID, localDigest),
			remedyDiverged,
		))
	}
}

// describeFirstDifference bisects the stored digests, up to a known mismatch, and describes the
// first entry at which this node and the member id differ.
func (dd *DivergenceDetector) describeFirstDifference(
	ctx context.Context,
	id string,
	mismatch state.EntryDigest,
) string {
	isExact := mismatch.Index < state.RetainedDigestCount // otherwise a match must be found first
	for low := uint64(0); low+1 < mismatch.Index; {
		middle := low + (mismatch.Index-low)/2
		var remote state.EntryDigest
		local, err := dd.DigestAt(middle)
		if err == nil && local.Index > low {
			ctx, cancel := context.WithTimeout(ctx, transport.PollTimeout)
			remote, err = transport.Invoke[state.EntryDigest](
				ctx,
				dd.replica.endpoint,
				id,
				callStateDigest,
				digestRequest{Index: local.Index},
			)
			cancel()
		}

		switch {
		case err != nil:
			isExact = false
			low = mismatch.Index
		case local.Index <= low: // no entry in between has a digest
			low = middle
		case remote.Index != local.Index: // the other node no longer stores it
			isExact = false
			low = middle
		case remote.Digest == local.Digest:
			isExact = true
			low = middle
		default:
			mismatch = local
		}
	}

	if !isExact {
		return fmt.Sprintf("at or before entry %d", mismatch.Index)
	}

	return fmt.Sprintf("starting at entry %d (command %s)", mismatch.Index, mismatch.Kind)
}
