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

// The prices of a scan.
const (
	readBatch = 4 * budget.Element // without its events
	readEvent = budget.Element / 4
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

// An issuer is an authority with events about credentials.
type issuer struct {
	firstLeaf uint64 // no leaf with a lower index has such an event
	codes     bool   // see issuesCodes
}

// A scan follows the status log of one province. It reads the batches in order, looks up the whole
// history of each subject that they name, and replaces what it knew of that subject. Reading a batch
// twice is therefore harmless, and each step may use a newer snapshot than the last: if old batches
// have changed their meaning, the scan only has to go back to the first of them.
type scan struct {
	// The state that the last step saw.
	log              registry.LogInfo
	ignoredLeaves    registry.IgnoredLeaves
	list             trust.Digest // the published trust list
	issuers          map[string]*issuer
	truncatedVersion state.TruncatedVersion
	truncated        []historyKey

	// The remaining work.
	next    uint64                    // index of the next leaf
	queue   []historyKey              // to look up before that leaf
	pending map[historyKey]trust.Time // to look up again when an event takes effect

	// The result.
	tables  map[setKey]*changeTable
	crls    map[trust.Subject]pack.CRL
	sets    *sets // as last built, or nil
	changed bool  // since sets was built
}

func newScan() *scan {
	return &scan{
		issuers: map[string]*issuer{},
		pending: map[historyKey]trust.Time{},
		tables:  map[setKey]*changeTable{},
		crls:    map[trust.Subject]pack.CRL{},
	}
}

// A step advances a scan within one snapshot and one budget.
type step struct {
	*scan
	tx        *state.ReadTx
	applied   *registry.Province // its log is never behind the published head
	published *list.Indexed      // the trust list that a device gets
	now       trust.Time
	budget    *budget.Budget
}

// advance returns nil once the scan covers the applied log. After any error, including
// budget.ErrSpent, a later step can continue. Work is charged after it is done, so that every step
// with some budget advances.
func (s *step) advance() error {
	for _, follow := range []func() error{s.followLog, s.followList, s.followTruncated} {
		if err := follow(); err != nil {
			return err
		}
	}

	for key, effective := range s.pending {
		if effective <= s.now {
			s.queue = append(s.queue, key)
			delete(s.pending, key)
		}
	}

	if err := s.lookUpQueue(); err != nil {
		return err
	}

	return state.EachBatchFrom(s.tx.Store(), s.applied, s.next, s.read)
}

// followLog goes back to the first leaf that has begun or ceased to count. If a new epoch or a
// restore has removed leaves, their subjects are no longer known, and the scan starts anew.
func (s *step) followLog() error {
	extends, err := state.LogExtends(s.tx.Store(), s.applied, s.log)
	if err != nil {
		return err
	}

	if !extends {
		*s.scan = *newScan()
	}

	if position := firstDifference(s.ignoredLeaves, s.applied.IgnoredLeaves); position < s.log.NextPosition {
		index, _, err := state.LeafAtPosition(s.tx.Store(), s.applied, position)
		if err != nil {
			return err
		}

		s.next = min(s.next, index)
	}

	s.log = s.applied.Log
	s.ignoredLeaves = s.applied.IgnoredLeaves
	return nil
}

// firstDifference returns the lowest position on which a and b differ, or math.MaxUint64.
func firstDifference(a, b registry.IgnoredLeaves) uint64 {
	same := 0
	for same < min(len(a), len(b)) && a[same] == b[same] {
		same++
	}

	position := uint64(math.MaxUint64)
	for _, rest := range []registry.IgnoredLeaves{a[same:], b[same:]} {
		if len(rest) > 0 {
			position = min(position, rest[0].Position)
		}
	}

	return position
}

// followList goes back to the skipped events of authorities that may now issue codes.
func (s *step) followList() error {
	if s.list == s.published.Digest {
		return nil
	}

	if err := s.budget.Err(); err != nil {
		return err
	}

	s.list = trust.Digest{} // after an error, the issuers match neither list
	for authority, known := range s.issuers {
		codes, err := s.issuesCodes(authority)
		if err != nil {
			return err
		}

		if codes && !known.codes {
			s.next = min(s.next, known.firstLeaf)
		}

		s.changed = s.changed || codes != known.codes
		known.codes = codes
	}

	s.list = s.published.Digest
	return nil
}

// issuesCodes reports whether a device needs an authority's set of credentials. It has no subject
// keys, so it can look up only a handle. Only HT1 codes have one, and a code is never valid under an
// anchor without that format. The anchor's status is ignored, because its earlier codes may be valid.
func (s *step) issuesCodes(authority string) (bool, error) {
	_ = s.budget.Charge(1, budget.Signature)
	anchor := list.FindFirst(s.published.Select(list.ByAuthority(authority)).Entries(), func(a *list.Anchor) bool {
		return a.Authority == authority && a.AllowsFormat(qrcode.FormatHT1)
	})

	return anchor != nil, s.published.CorruptionErr()
}

// followTruncated queues the subjects that have or had truncated events, which no leaf may name.
func (s *step) followTruncated() error {
	version, err := s.tx.TruncatedVersion(s.applied.Code)
	if err != nil || version == s.truncatedVersion {
		return err
	}

	var keys []historyKey
	err = state.EachTruncatedEvent(s.tx.Store(), s.applied, 0, func(e *statuslog.Entry) error {
		if !slices.Contains(pack.SetKinds, e.Kind) {
			return nil
		}

		key := setKey{e.Authority, e.Kind}
		keys = append(keys, historyKey{key, e.Subject})
		return s.noteIssuer(key)
	})
	if err != nil {
		return err
	}

	s.queue = slices.Concat(s.queue, s.truncated, keys)
	s.truncated = keys
	s.truncatedVersion = version
	return nil
}

// noteIssuer adds the authority of a set of credentials to s.issuers.
func (s *step) noteIssuer(key setKey) error {
	if key.kind != statuslog.KindCredential || s.issuers[key.authority] != nil {
		return nil
	}

	codes, err := s.issuesCodes(key.authority)
	if err != nil {
		return err
	}

	s.issuers[key.authority] = &issuer{firstLeaf: s.next, codes: codes}
	return nil
}

// packed reports whether a pack covers such events. Their issuer must have been noted.
func (s *scan) packed(key setKey) bool {
	if key.kind == statuslog.KindCredential {
		return s.issuers[key.authority].codes
	}

	return key.kind == statuslog.KindCRL || slices.Contains(pack.SetKinds, key.kind)
}

// read handles the batch of the leaf s.next.
func (s *step) read(batch *statuslog.SignedBatch) error {
	if err := s.budget.Err(); err != nil {
		return err
	}

	for i := range batch.Events {
		key := setKey{batch.Authority, batch.Events[i].Kind}
		if err := s.noteIssuer(key); err != nil {
			return err
		}

		if s.packed(key) {
			s.queue = append(s.queue, historyKey{key, batch.Events[i].Subject})
		}
	}

	s.next++
	_ = s.budget.Charge(1, readBatch)
	_ = s.budget.Charge(len(batch.Events), readEvent)
	return s.lookUpQueue()
}

func (s *step) lookUpQueue() error {
	database, err := s.tx.Database()
	if err != nil {
		return err
	}

	for ; len(s.queue) > 0; s.queue = s.queue[1:] {
		if err := s.budget.Err(); err != nil {
			return err
		}

		key := s.queue[0]
		entries, err := state.Events(database, s.applied, key.authority, key.kind, key.subject)
		if err != nil {
			return err
		}

		_ = s.budget.Charge(1+len(entries), budget.Lookup)
		if key.kind == statuslog.KindCRL {
			s.replaceCRL(key.subject, entries)
		} else {
			s.replaceHistory(key, entries)
		}
	}

	s.queue = nil // frees the array
	return nil
}

// replaceCRL sets the dates of a series of CRLs. last has its last event, if any counts.
func (s *step) replaceCRL(subject trust.Subject, last []statuslog.Entry) {
	s.changed = true
	delete(s.crls, subject)
	if len(last) > 0 {
		s.crls[subject] = pack.CRL{Subject: subject, ThisUpdate: last[0].Effective, NextUpdate: last[0].Expires}
	}
}

func (s *step) replaceHistory(key historyKey, entries []statuslog.Entry) {
	delete(s.pending, key)
	for i := range entries {
		if effective := entries[i].Effective; effective > s.now {
			s.pending[key] = min(cmp.Or(s.pending[key], effective), effective)
		}
	}

	if s.tables[key.setKey] == nil {
		s.tables[key.setKey] = new(changeTable)
	}

	id := idOf(key.subject)
	differs := s.tables[key.setKey].replace(id, changesOf(id, entries, s.now))
	s.changed = s.changed || differs
}
