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

// Latest is an index that selects a node's last applied entry.
const Latest = ^uint64(0)

const (
	callDecided = "decided"
	applyWait   = time.Second            // how long a called node waits to apply the requested entry
	minInterval = 200 * time.Millisecond // between comparisons while a head is withheld
)

// A digestRequest asks for a node's digest at an entry, and carries the caller's.
type digestRequest struct {
	_      struct{} `cbor:",toarray"`
	Index  uint64
	Digest state.Digest
}

func (a *Agreement) serve(ctx context.Context, from string, q digestRequest) (state.Decided, error) {
	ctx, cancel := context.WithTimeout(ctx, applyWait)
	defer cancel()

	_ = a.core.source.WaitApplied(ctx, q.Index)
	own, err := a.DecidedAt(q.Index)
	if err == nil && own.Index == q.Index && own.Digest == q.Digest {
		a.recordMatch(from, q.Index)
	}

	return own, err
}

// DecidedAt returns this node's digest at an entry, or at its last applied entry if that is
// earlier. The result's Index is 0 if the digest is no longer stored.
func (a *Agreement) DecidedAt(index uint64) (state.Decided, error) {
	tx := a.core.source.ReadTx()
	defer tx.Close()

	v, err := tx.Database()
	if err != nil {
		return state.Decided{}, err
	}

	own, _, err := state.DecidedAt(v, min(index, tx.View.AppliedIndex))
	return own, err
}

// Run compares every Config.CompareEvery, and sooner while a head is withheld. It returns nil when
// ctx is done.
func (a *Agreement) Run(ctx context.Context) error {
	var last time.Time
	for {
		changed := a.core.source.Changed()
		interval := a.core.cfg.CompareEvery
		if a.withholds() {
			interval = min(interval, minInterval)
		}

		select {
		case <-changed:
		case <-time.After(interval - min(interval, time.Since(last))):
			a.Compare(ctx, Latest)
			last = time.Now()
		case <-ctx.Done():
			return nil
		}
	}
}

// Compare asks the other voters for their digests at an entry and acts on the responses.
func (a *Agreement) Compare(ctx context.Context, index uint64) {
	voters := a.core.Voters()
	a.update(func() { a.voters = voters })
	own, err := a.DecidedAt(index)
	if err != nil || own.Index == 0 {
		return
	}

	matching := 0
	firstMismatch := Latest
	for _, theirs := range a.Poll(ctx, voters, own) {
		switch mine, err := a.DecidedAt(theirs.Index); {
		case err != nil || mine.Index != theirs.Index:
		case mine.Digest != theirs.Digest:
			firstMismatch = min(firstMismatch, theirs.Index)
		default:
			matching++
		}
	}

	if slices.Contains(voters, a.core.cfg.NodeID) {
		matching++
	}

	if firstMismatch != Latest {
		a.resolve(ctx, voters, firstMismatch)
	} else if matching >= Majority(voters) {
		a.setSplit("")
	}
}

// Poll returns the digests of the other voters at or before own.Index. It omits voters that do not
// respond or have no such digest.
func (a *Agreement) Poll(ctx context.Context, voters []string, own state.Decided) map[string]state.Decided {
	return transport.Poll(
		ctx,
		Without(voters, a.core.cfg.NodeID),
		func(ctx context.Context, id string) (state.Decided, error) {
			theirs, err := transport.Ask[state.Decided](ctx, a.core.calls, id, callDecided, digestRequest{
				Index:  own.Index,
				Digest: own.Digest,
			})
			mine := own
			switch {
			case err != nil:
			case theirs.Index == 0 || theirs.Index > own.Index:
				err = fmt.Errorf("it has no digest of entry %d", own.Index)
			case theirs.Index < own.Index:
				mine, err = a.DecidedAt(theirs.Index)
			}

			if err != nil {
				a.core.cfg.Logger.Debug("comparing digests", "member", id, "error", err)
			} else if mine.Index == theirs.Index && mine.Digest == theirs.Digest {
				a.recordMatch(id, theirs.Index) // immediately, because a head may be waiting
			}

			return theirs, err
		},
	)
}

// resolve groups the voters by their digests at an entry. This node continues if it is in the
// majority and stops if it is not. Without a majority it waits for an operator.
func (a *Agreement) resolve(ctx context.Context, voters []string, index uint64) {
	own, err := a.DecidedAt(index)
	if err != nil || own.Index != index {
		return
	}

	digests := a.Poll(ctx, voters, own)
	digests[a.core.cfg.NodeID] = own
	groups := map[state.Digest][]string{}
	opponent := ""
	for _, id := range slices.Sorted(slices.Values(voters)) {
		if d := digests[id]; d.Index == index {
			groups[d.Digest] = append(groups[d.Digest], id)
			if d.Digest != own.Digest {
				opponent = cmp.Or(opponent, id)
			}
		}
	}

	if opponent == "" {
		return // the node that differed no longer responds
	}

	bySize := slices.SortedFunc(maps.Values(groups), func(x, y []string) int {
		return cmp.Or(len(y)-len(x), slices.Compare(x, y))
	})

	var sides []string
	for _, ids := range bySize {
		sides = append(sides, strings.Join(ids, ", "))
	}

	switch largest := bySize[0]; {
	case len(groups[own.Digest]) >= Majority(voters):
		a.setSplit("")
		a.core.cfg.Logger.Error("nodes diverged from the majority and must stop",
			"sides", strings.Join(sides, " | "), "entry", index)
	case len(largest) >= Majority(voters):
		a.core.stopDiverged(fmt.Sprintf("%d of %d voters (%s) disagree with %s, %s",
			len(largest), len(voters), sides[0], a.core.cfg.NodeID, a.firstDifference(ctx, largest[0], own)))
	case a.Split() == "":
		a.setSplit(fmt.Sprintf("no majority of the %d voters agrees (%s), %s; an operator must choose: %s",
			len(voters), strings.Join(sides, " | "), a.firstDifference(ctx, opponent, own), remedyDiverged))
	}
}

// firstDifference bisects the stored digests, up to a known mismatch, for the first entry at which
// this node and id differ.
func (a *Agreement) firstDifference(ctx context.Context, id string, differs state.Decided) string {
	exact := differs.Index < state.DigestsKept // otherwise a match must be found first
	for same := uint64(0); same+1 < differs.Index; {
		middle := same + (differs.Index-same)/2
		var theirs state.Decided
		own, err := a.DecidedAt(middle)
		if err == nil && own.Index > same {
			ctx, cancel := context.WithTimeout(ctx, transport.PollTimeout)
			theirs, err = transport.Ask[state.Decided](
				ctx,
				a.core.calls,
				id,
				callDecided,
				digestRequest{Index: own.Index},
			)
			cancel()
		}

		switch {
		case err != nil:
			exact = false
			same = differs.Index
		case own.Index <= same: // no entry in between has a digest
			same = middle
		case theirs.Index != own.Index: // the other node no longer stores it
			exact = false
			same = middle
		case theirs.Digest == own.Digest:
			exact = true
			same = middle
		default:
			differs = own
		}
	}

	if !exact {
		return fmt.Sprintf("at or before entry %d", differs.Index)
	}

	return fmt.Sprintf("first about entry %d, a command %s", differs.Index, differs.Kind)
}
