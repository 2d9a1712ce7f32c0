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
	callDecided        = "decided"
	applyWait          = time.Second            // how long a called node waits to apply the requested entry
	minCompareInterval = 200 * time.Millisecond // between comparisons while a head is withheld
)

// A digestRequest asks for a node's digest at an entry, and carries the caller's own digest.
type digestRequest struct {
	_      struct{} `cbor:",toarray"`
	Index  uint64
	Digest state.Digest
}

func (a *Agreement) handleDigestRequest(
	ctx context.Context,
	callerID string,
	req digestRequest,
) (state.EntryDigest, error) {
	ctx, cancel := context.WithTimeout(ctx, applyWait)
	defer cancel()

	_ = a.replica.source.WaitApplied(ctx, req.Index)
	local, err := a.DigestAt(req.Index)
	if err == nil && local.Index == req.Index && local.Digest == req.Digest {
		a.recordMatch(callerID, req.Index)
	}

	return local, err
}

// DigestAt returns this node's digest at an entry, or at its last applied entry if that is earlier.
// The result's Index is 0 if the digest is no longer stored.
func (a *Agreement) DigestAt(index uint64) (state.EntryDigest, error) {
	tx := a.replica.source.ReadTx()
	defer tx.Close()

	db, err := tx.Database()
	if err != nil {
		return state.EntryDigest{}, err
	}

	local, _, err := state.DigestAt(db, min(index, tx.View.AppliedIndex))
	return local, err
}

// Run compares digests every Config.CompareInterval, and sooner while a head is withheld. It
// returns nil when ctx is done.
func (a *Agreement) Run(ctx context.Context) error {
	var comparedAt time.Time
	for {
		changed := a.replica.source.Changed()
		interval := a.replica.cfg.CompareInterval
		if a.isWithholdingHead() {
			interval = min(interval, minCompareInterval)
		}

		select {
		case <-changed:
		case <-time.After(interval - min(interval, time.Since(comparedAt))):
			a.Compare(ctx, LatestIndex)
			comparedAt = time.Now()
		case <-ctx.Done():
			return nil
		}
	}
}

// Compare asks the other voters for their digests at an entry and acts on the responses.
func (a *Agreement) Compare(ctx context.Context, index uint64) {
	voters := a.replica.Voters()
	a.update(func() { a.voters = voters })
	local, err := a.DigestAt(index)
	if err != nil || local.Index == 0 {
		return
	}

	matchCount := 0
	firstMismatch := LatestIndex
	for _, remote := range a.PollDigests(ctx, voters, local) {
		switch expected, err := a.DigestAt(remote.Index); {
		case err != nil || expected.Index != remote.Index:
		case expected.Digest != remote.Digest:
			firstMismatch = min(firstMismatch, remote.Index)
		default:
			matchCount++
		}
	}

	if slices.Contains(voters, a.replica.cfg.NodeID) {
		matchCount++
	}

	if firstMismatch != LatestIndex {
		a.resolveMismatch(ctx, voters, firstMismatch)
	} else if matchCount >= Majority(voters) {
		a.setSplitReason("")
	}
}

// PollDigests returns the digests of the other voters at or before local.Index. It omits voters
// that do not respond or have no such digest.
func (a *Agreement) PollDigests(
	ctx context.Context,
	voters []string,
	local state.EntryDigest,
) map[string]state.EntryDigest {
	return transport.Poll(
		ctx,
		Without(voters, a.replica.cfg.NodeID),
		func(ctx context.Context, id string) (state.EntryDigest, error) {
			remote, err := transport.Invoke[state.EntryDigest](ctx, a.replica.endpoint, id, callDecided, digestRequest{
				Index:  local.Index,
				Digest: local.Digest,
			})
			expected := local
			switch {
			case err != nil:
			case remote.Index == 0 || remote.Index > local.Index:
				err = fmt.Errorf("the member has no digest for entry %d", local.Index)
			case remote.Index < local.Index:
				expected, err = a.DigestAt(remote.Index)
			}

			if err != nil {
				a.replica.cfg.Logger.Debug("comparing digests", "member", id, "error", err)
			} else if expected.Index == remote.Index && expected.Digest == remote.Digest {
				a.recordMatch(id, remote.Index) // immediately, because a head may be waiting
			}

			return remote, err
		},
	)
}

// resolveMismatch groups the voters by their digests at an entry. This node continues if it is in
// the majority and stops if it is not. Without a majority it waits for an operator.
func (a *Agreement) resolveMismatch(ctx context.Context, voters []string, index uint64) {
	local, err := a.DigestAt(index)
	if err != nil || local.Index != index {
		return
	}

	digests := a.PollDigests(ctx, voters, local)
	digests[a.replica.cfg.NodeID] = local
	votersByDigest := map[state.Digest][]string{}
	dissenterID := ""
	for _, id := range slices.Sorted(slices.Values(voters)) {
		if d := digests[id]; d.Index == index {
			votersByDigest[d.Digest] = append(votersByDigest[d.Digest], id)
			if d.Digest != local.Digest {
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

	var sides []string
	for _, ids := range groupsBySize {
		sides = append(sides, strings.Join(ids, ", "))
	}

	switch largestGroup := groupsBySize[0]; {
	case len(votersByDigest[local.Digest]) >= Majority(voters):
		a.setSplitReason("")
		a.replica.cfg.Logger.Error("nodes diverged from the majority and must stop",
			"sides", strings.Join(sides, " | "), "entry", index)
	case len(largestGroup) >= Majority(voters):
		a.replica.stopDiverged(fmt.Sprintf(
			"%d of %d voters (%s) disagree with %s, %s",
			len(
				largestGroup,
			),
			len(voters),
			sides[0],
			a.replica.cfg.NodeID,
			a.describeFirstDifference(ctx, largestGroup[0], local),
		))
	case a.SplitReason() == "":
		a.setSplitReason(fmt.Sprintf(
			"no majority of the %d voters agrees (%s), %s; an operator must choose: %s",
			len(
				voters,
			),
			strings.Join(sides, " | "),
			a.describeFirstDifference(ctx, dissenterID, local),
			remedyDiverged,
		))
	}
}

// describeFirstDifference bisects the stored digests, up to a known mismatch, and describes the
// first entry at which this node and the member id differ.
func (a *Agreement) describeFirstDifference(ctx context.Context, id string, mismatch state.EntryDigest) string {
	isExact := mismatch.Index < state.RetainedDigests // otherwise a match must be found first
	for low := uint64(0); low+1 < mismatch.Index; {
		middle := low + (mismatch.Index-low)/2
		var remote state.EntryDigest
		local, err := a.DigestAt(middle)
		if err == nil && local.Index > low {
			ctx, cancel := context.WithTimeout(ctx, transport.PollTimeout)
			remote, err = transport.Invoke[state.EntryDigest](
				ctx,
				a.replica.endpoint,
				id,
				callDecided,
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
