package packs

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/offline/pack"
	"github.com/hutong-project/hutong/trust/registry"
)

// Encoding the sets does not read the log, but takes time for each change that they hold. Encoded
// sets are therefore reused for reuseTimePerChange times the number of changes, but for at most
// maxReuseTime. That is well within the default age limit of a fresh head.
const (
	encodeChangeCost   = budget.CostPerElement / 5
	reuseTimePerChange = 50 * time.Microsecond
	maxReuseTime       = 2 * time.Minute
)

// encodedSets are the encoded result of a scan.
type encodedSets struct {
	layers          [][]pack.Set
	crls            []pack.CRL
	unfilteredParts statusParts // for all authorities

	packLifetime trust.Time // seconds for which a pack can make a credential valid
	// Throughout [validFrom, validUntil), the same expiry dates fall within packLifetime.
	validFrom, validUntil trust.Time
	changeCount           int

	rawHead     []byte          // the newest head whose log they cover
	listDigests [3]trust.Digest // at that head: national list, applied trust list, published trust list
	reuseUntil  time.Time       // the sets are not encoded again before this time
}

// prepareSets returns current or recent sets of a province, or state.ErrBusy.
func (m *Maker) prepareSets(tx *state.ReadTx, publishedState *registry.Province, now trust.Time) (*encodedSets, error) {
	scan, err := m.advanceScan(tx, publishedState, m.requestBudget)
	isScanUnfinished := errors.Is(err, budget.ErrExhausted)
	if err != nil && !isScanUnfinished {
		return nil, err
	}

	appliedState := tx.View.Provinces[publishedState.Code]
	listDigests := [3]trust.Digest{tx.View.National.Digest, appliedState.List.Digest, publishedState.List.Digest}
	clocks := appliedState.Entry.EffectiveClocks(tx.View.National.Policy)
	packLifetime := trust.Time(clocks.MaxHeadAge+clocks.Grace) + trust.Time(maxReuseTime/time.Second)

	cachedSets := scan.cachedSets
	isCurrent := cachedSets != nil && !isScanUnfinished && !scan.hasChanged &&
		cachedSets.packLifetime == packLifetime &&
		cachedSets.validFrom <= now &&
		now < cachedSets.validUntil
	isReusable := cachedSets != nil && cachedSets.listDigests == listDigests
	isBudgetSpent := m.requestBudget.Err() != nil
	switch {
	case isCurrent:
	case isReusable && m.cfg.Clock().Before(cachedSets.reuseUntil):
		return cachedSets, nil
	case isReusable && isBudgetSpent && m.cfg.Clock().Before(cachedSets.reuseUntil.Add(maxReuseTime)):
		return cachedSets, nil // Otherwise a pack of many changing provinces might never fit into one request.
	case isBudgetSpent:
		return nil, fmt.Errorf("%w: the status log is long; repeat the request to continue", state.ErrBusy)
	default:
		encoded, err := scan.encodeSets(now, packLifetime)
		if err != nil {
			return nil, err
		}

		_ = m.requestBudget.Charge(encoded.changeCount, encodeChangeCost) // an exhausted budget stops the next province
		encoded.reuseUntil = m.cfg.Clock().Add(min(time.Duration(encoded.changeCount)*reuseTimePerChange, maxReuseTime))
		scan.cachedSets = encoded
		scan.hasChanged = false
	}

	scan.cachedSets.rawHead = publishedState.Head.Raw
	scan.cachedSets.listDigests = listDigests
	return scan.cachedSets, nil
}

// encodeSets returns the sets of a finished scan, without a head.
func (s *logScan) encodeSets(now, packLifetime trust.Time) (*encodedSets, error) {
	out := &encodedSets{packLifetime: packLifetime, validUntil: math.MaxInt64}
	var history pack.History
	for key, table := range s.changeTables {
		if s.belongsInPack(key) {
			table.merge()
			out.recordChanges(&history, key, table.sortedChanges, now)
		}
	}

	out.layers = history.Layers()
	out.crls = slices.SortedFunc(maps.Values(s.crls), func(a, b pack.CRL) int {
		return bytes.Compare(a.Subject[:], b.Subject[:])
	})

	var err error
	out.unfilteredParts, err = buildStatusParts(out.layers, out.crls, nil)
	return out, err
}

// recordChanges adds the sorted changes of one set to history, except the expiries that are still
// far away.
func (s *encodedSets) recordChanges(history *pack.History, key setKey, changes []membershipChange, now trust.Time) {
	s.changeCount += len(changes)
	isJoin := false
	for i, c := range changes {
		firstOfSubject := i == 0 || c.id != changes[i-1].id
		isJoin = firstOfSubject || !isJoin
		changedAt := trust.Time(c.recordedAt)

		// Sets have no dates, so a credential must be in the set of every pack that may still be in
		// use when the credential expires.
		if c.expiresAt != 0 {
			joinAt := trust.Time(c.expiresAt) - s.packLifetime
			if now < joinAt {
				s.validUntil = min(s.validUntil, joinAt)
				continue
			}

			s.validFrom = max(s.validFrom, joinAt)
			changedAt = max(changedAt, joinAt)
		}

		var subject trust.Subject // a pack has only the prefix
		binary.BigEndian.PutUint64(subject[:], c.id.prefix)
		history.Record(key.authority, key.kind, subject, isJoin, changedAt)
	}
}
