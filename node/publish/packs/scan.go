package packs

import (
	"cmp"
	"math"
	"slices"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/qrcode"
	"github.com/hutong-project/hutong/trust/offline/pack"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// The costs of a scan.
const (
	readBatchCost = 4 * budget.CostPerElement // without its events
	readEventCost = budget.CostPerElement / 4
)

// A setKey names a set of a province.
type setKey struct {
	authority string
	kind      statuslog.Kind
}

// A historyKey names one authority's events about one subject.
type historyKey struct {
	setKey
	subject trust.Subject
}

// An issuerInfo describes an authority that has events about credentials.
type issuerInfo struct {
	firstLeafIndex uint64 // no leaf with a lower index has such an event
	issuesQRCodes  bool   // see scanStep.issuesQRCodes
}

// A logScan follows the status log of one province. It reads the batches in order, looks up the
// whole history of each subject that they name, and replaces what it knew of that subject. Reading
// a batch twice is therefore harmless, and each step may use a newer snapshot than the last: if old
// batches have changed their meaning, the scan only has to go back to the first of them.
type logScan struct {
	// The state that the last step saw.
	logInfo              registry.LogInfo
	ignoredLeaves        registry.IgnoredLeaves
	listDigest           trust.Digest // of the published trust list
	issuersByAuthority   map[string]*issuerInfo
	truncatedVersion     state.TruncatedEventsVersion
	truncatedHistoryKeys []historyKey

	// The remaining work.
	nextLeafIndex   uint64
	lookupQueue     []historyKey              // to look up before the next leaf
	deferredLookups map[historyKey]trust.Time // to look up again when an event takes effect

	// The result.
	changeTables map[setKey]*changeTable
	crls         map[trust.Subject]pack.CRL
	cachedSets   *encodedSets // as last built, or nil
	hasChanged   bool         // since cachedSets was built
}

func newLogScan() *logScan {
	return &logScan{
		issuersByAuthority: map[string]*issuerInfo{},
		deferredLookups:    map[historyKey]trust.Time{},
		changeTables:       map[setKey]*changeTable{},
		crls:               map[trust.Subject]pack.CRL{},
	}
}

// A scanStep advances a scan within one snapshot and one budget.
type scanStep struct {
	*logScan
	tx            *state.ReadTx
	appliedState  *registry.Province // its log is never behind the published head
	publishedList *list.Indexed      // the trust list that a device gets
	now           trust.Time
	budget        *budget.Budget
}

// advance returns nil once the scan covers the applied log. After any error, including
// budget.ErrExhausted, a later step can continue. Work is charged after it is done, so that every
// step with some budget advances.
func (s *scanStep) advance() error {
	for _, sync := range []func() error{s.syncLog, s.syncTrustList, s.syncTruncatedEvents} {
		if err := sync(); err != nil {
			return err
		}
	}

	for key, effectiveAt := range s.deferredLookups {
		if effectiveAt <= s.now {
			s.lookupQueue = append(s.lookupQueue, key)
			delete(s.deferredLookups, key)
		}
	}

	if err := s.drainLookupQueue(); err != nil {
		return err
	}

	return state.EachBatchFrom(s.tx.StoreReader(), s.appliedState, s.nextLeafIndex, s.processBatch)
}

// syncLog goes back to the first leaf that has begun or ceased to count. If a new epoch or a
// restore has removed leaves, their subjects are no longer known, and the scan starts again.
func (s *scanStep) syncLog() error {
	extends, err := state.LogExtends(s.tx.StoreReader(), s.appliedState, s.logInfo)
	if err != nil {
		return err
	}

	if !extends {
		*s.logScan = *newLogScan()
	}

	position := firstDifferingPosition(s.ignoredLeaves, s.appliedState.IgnoredLeaves)
	if position < s.logInfo.NextPosition {
		index, _, err := state.LeafAtPosition(s.tx.StoreReader(), s.appliedState, position)
		if err != nil {
			return err
		}

		s.nextLeafIndex = min(s.nextLeafIndex, index)
	}

	s.logInfo = s.appliedState.Log
	s.ignoredLeaves = s.appliedState.IgnoredLeaves
	return nil
}

// firstDifferingPosition returns the lowest position on which a and b differ, or math.MaxUint64.
func firstDifferingPosition(a, b registry.IgnoredLeaves) uint64 {
	commonLen := 0
	for commonLen < min(len(a), len(b)) && a[commonLen] == b[commonLen] {
		commonLen++
	}

	position := uint64(math.MaxUint64)
	for _, rest := range []registry.IgnoredLeaves{a[commonLen:], b[commonLen:]} {
		if len(rest) > 0 {
			position = min(position, rest[0].Position)
		}
	}

	return position
}

// syncTrustList goes back to the skipped events of authorities that may now issue codes.
func (s *scanStep) syncTrustList() error {
	if s.listDigest == s.publishedList.Digest {
		return nil
	}

	if err := s.budget.Err(); err != nil {
		return err
	}

	s.listDigest = trust.Digest{} // after an error, the issuers match neither list
	for authority, issuer := range s.issuersByAuthority {
		issuesQRCodes, err := s.issuesQRCodes(authority)
		if err != nil {
			return err
		}

		if issuesQRCodes && !issuer.issuesQRCodes {
			s.nextLeafIndex = min(s.nextLeafIndex, issuer.firstLeafIndex)
		}

		s.hasChanged = s.hasChanged || issuesQRCodes != issuer.issuesQRCodes
		issuer.issuesQRCodes = issuesQRCodes
	}

	s.listDigest = s.publishedList.Digest
	return nil
}

// issuesQRCodes reports whether a device needs an authority's set of credentials. A device has no
// subject keys, so it can look up only a handle. Only HT1 codes have a handle, and a code is never
// valid under an anchor without that format. The anchor's status is ignored, because its earlier
// codes may be valid.
func (s *scanStep) issuesQRCodes(authority string) (bool, error) {
	_ = s.budget.Charge(1, budget.CostPerSignature)
	anchor := list.FindFirst(s.publishedList.Select(list.ByAuthority(authority)).Entries(), func(a *list.Anchor) bool {
		return a.Authority == authority && a.AllowsFormat(qrcode.FormatHT1)
	})

	return anchor != nil, s.publishedList.CorruptionErr()
}

// syncTruncatedEvents queues the subjects that have or had truncated events, because there may be
// no leaf that names them.
func (s *scanStep) syncTruncatedEvents() error {
	version, err := s.tx.TruncatedEventsVersion(s.appliedState.Code)
	if err != nil || version == s.truncatedVersion {
		return err
	}

	var keys []historyKey
	err = state.EachTruncatedEvent(s.tx.StoreReader(), s.appliedState, 0, func(e *statuslog.Entry) error {
		if !slices.Contains(pack.SetKinds, e.Kind) {
			return nil
		}

		key := setKey{e.Authority, e.Kind}
		keys = append(keys, historyKey{key, e.Subject})
		return s.addIssuer(key)
	})
	if err != nil {
		return err
	}

	s.lookupQueue = slices.Concat(s.lookupQueue, s.truncatedHistoryKeys, keys)
	s.truncatedHistoryKeys = keys
	s.truncatedVersion = version
	return nil
}

// addIssuer adds the authority of a set of credentials to s.issuersByAuthority.
func (s *scanStep) addIssuer(key setKey) error {
	if key.kind != statuslog.KindCredential || s.issuersByAuthority[key.authority] != nil {
		return nil
	}

	issuesQRCodes, err := s.issuesQRCodes(key.authority)
	if err != nil {
		return err
	}

	s.issuersByAuthority[key.authority] = &issuerInfo{firstLeafIndex: s.nextLeafIndex, issuesQRCodes: issuesQRCodes}
	return nil
}

// belongsInPack reports whether a pack covers the events of a set. Their issuer must have been
// added with addIssuer.
func (s *logScan) belongsInPack(key setKey) bool {
	if key.kind == statuslog.KindCredential {
		return s.issuersByAuthority[key.authority].issuesQRCodes
	}

	return key.kind == statuslog.KindCRL || slices.Contains(pack.SetKinds, key.kind)
}

// processBatch handles the batch of the leaf s.nextLeafIndex.
func (s *scanStep) processBatch(batch *statuslog.SignedBatch) error {
	if err := s.budget.Err(); err != nil {
		return err
	}

	for i := range batch.Events {
		key := setKey{batch.Authority, batch.Events[i].Kind}
		if err := s.addIssuer(key); err != nil {
			return err
		}

		if s.belongsInPack(key) {
			s.lookupQueue = append(s.lookupQueue, historyKey{key, batch.Events[i].Subject})
		}
	}

	s.nextLeafIndex++
	_ = s.budget.Charge(1, readBatchCost)
	_ = s.budget.Charge(len(batch.Events), readEventCost)
	return s.drainLookupQueue()
}

func (s *scanStep) drainLookupQueue() error {
	database, err := s.tx.StoreView()
	if err != nil {
		return err
	}

	for ; len(s.lookupQueue) > 0; s.lookupQueue = s.lookupQueue[1:] {
		if err := s.budget.Err(); err != nil {
			return err
		}

		key := s.lookupQueue[0]
		entries, err := state.Events(database, s.appliedState, key.authority, key.kind, key.subject)
		if err != nil {
			return err
		}

		_ = s.budget.Charge(1+len(entries), budget.CostPerLookup)
		if key.kind == statuslog.KindCRL {
			s.replaceCRL(key.subject, entries)
		} else {
			s.replaceHistory(key, entries)
		}
	}

	s.lookupQueue = nil // frees the array
	return nil
}

// replaceCRL sets the dates of a series of CRLs. entries holds the last event of the series, if any
// event counts.
func (s *scanStep) replaceCRL(subject trust.Subject, entries []statuslog.Entry) {
	s.hasChanged = true
	delete(s.crls, subject)
	if len(entries) > 0 {
		s.crls[subject] = pack.CRL{Subject: subject, ThisUpdate: entries[0].Effective, NextUpdate: entries[0].Expires}
	}
}

func (s *scanStep) replaceHistory(key historyKey, entries []statuslog.Entry) {
	delete(s.deferredLookups, key)
	for i := range entries {
		if effectiveAt := entries[i].Effective; effectiveAt > s.now {
			s.deferredLookups[key] = min(cmp.Or(s.deferredLookups[key], effectiveAt), effectiveAt)
		}
	}

	if s.changeTables[key.setKey] == nil {
		s.changeTables[key.setKey] = new(changeTable)
	}

	id := subjectIDOf(key.subject)
	differs := s.changeTables[key.setKey].replaceChanges(id, membershipChangesOf(id, entries, s.now))
	s.hasChanged = s.hasChanged || differs
}
