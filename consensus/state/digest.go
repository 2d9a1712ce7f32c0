package state

import (
	"crypto/sha256"
	"fmt"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
)

// The digest of an entry covers the previous digest, the command, its outcome and the resulting
// state. Two nodes have the same digest exactly when all their decisions were the same. It depends
// neither on the storage layout nor on messages.

const (
	// digestVersion is the version of the canonical form. It may change only with the cluster
	// version, so all nodes switch together.
	digestVersion = 1
	// RetainedDigestCount is the number of recent entries whose digests are kept. It exceeds the
	// Raft log that is retained for a lagging node.
	RetainedDigestCount = 1 << 15
)

// An EntryDigest records the digest after one entry of the Raft log.
type EntryDigest struct {
	_      struct{}    `cbor:",toarray"`
	Index  uint64      // of the entry
	Kind   CommandKind // of the entry's command, or 0 for a Raft configuration change
	Digest Digest      // of all decisions up to and including this entry
}

// DigestAt returns the last digest at or before index. ok is false if it is no longer kept. All
// nodes that applied index return the same entry.
func DigestAt(r store.Reader, index uint64) (d EntryDigest, ok bool, err error) {
	for i := index; i > 0 && index-i < RetainedDigestCount; i-- {
		found, err := loadOptional(r, store.EntryDigestKey(i%RetainedDigestCount), &d)
		if err != nil {
			return d, false, fmt.Errorf("reading the digest of entry %d: %w", i, err)
		}

		if found && d.Index == i {
			return d, true, nil
		}
	}

	return EntryDigest{}, false, nil
}

// A digestCoverage describes how the digest covers a table of the database.
type digestCoverage uint8

const (
	notCovered        digestCoverage = iota
	coveredBySummary                 // through the summary of the state, with every entry
	coveredByMembers                 // likewise, through the summary of nodes and join tokens
	coveredByCommand                 // through the command and its outcome
	coveredByDecision                // through digestChain.extraDecisions
)

// coverageByTable lists the tables by the first byte of their keys (see
// consensus/storage/store/keys.go). A write to an unlisted table stops the node, so the first test
// of a new command reveals missing coverage.
var coverageByTable = [256]digestCoverage{
	'm': coveredBySummary,
	'n': coveredBySummary,
	'r': coveredBySummary,
	'p': coveredBySummary,
	'l': coveredBySummary,
	'x': coveredBySummary,
	// 'g': each proof is in the summary during its epoch
	'h': coveredBySummary,
	'w': coveredBySummary,
	'q': coveredBySummary,
	'f': coveredBySummary,
	'g': coveredBySummary,
	// the root of the log, and which leaves do not count
	'b': coveredBySummary,
	's': coveredBySummary,
	'i': coveredBySummary,
	'I': coveredBySummary,
	'd': coveredBySummary,
	'H': coveredBySummary, // each earlier head was in the summary
	'a': coveredBySummary, // each digest includes the previous one
	'c': coveredByMembers,
	't': coveredByMembers,
	'y': coveredByMembers,
	'N': coveredByCommand, // short-lived values and counters
	'O': coveredByCommand, // objections
	'S': coveredByCommand, // province settings
	'j': coveredByCommand, // fragments of a command that has no effect yet
	'u': coveredByCommand, // leaves that are saved as unpublished
	'C': coveredByCommand, // events that a new epoch removed
	'W': coveredByCommand, // who submitted a batch
	'K': coveredByCommand, // blocks of trust lists
	'L': coveredByCommand, // manifests of trust lists
	'A': coveredByCommand,
	'E': coveredByCommand, // proposals
	'e': coveredByDecision,
	'k': coveredByDecision,
	'o': coveredByDecision,
}

// A digestChain computes the digest of each entry from the previous one.
type digestChain struct {
	lastDigest     Digest       // of the last applied entry
	membersDigest  Digest       // of the records of nodes and join tokens
	extraDecisions canonicalBuf // decisions of the current entry that the summary does not contain
	buffer         canonicalBuf
}

func (c *digestChain) load(v *store.View, appliedIndex uint64) error {
	if appliedIndex > 0 {
		d, ok, err := DigestAt(v, appliedIndex)
		if err != nil {
			return err
		}

		if !ok || d.Index != appliedIndex {
			return fmt.Errorf("the digest of entry %d is missing from the database", appliedIndex)
		}

		c.lastDigest = d.Digest
	}

	return c.updateMembersDigest(v)
}

// append computes and stores the digest of an applied entry. appendSummary appends the state after
// the entry.
func (c *digestChain) append(
	b *store.Batch,
	entry EntryDigest,
	command []byte,
	reply *Reply,
	appendSummary func(canonicalBuf) canonicalBuf,
) error {
	for _, table := range b.TakeWrittenTables() {
		switch coverageByTable[table] {
		case notCovered:
			return fmt.Errorf("%s writes to table %q, which the digest of decisions does not cover", entry.Kind, table)
		case coveredByMembers:
			if err := c.updateMembersDigest(b); err != nil {
				return err
			}
		}
	}

	buf := c.buffer[:0].number(digestVersion).digest(c.lastDigest)
	buf = buf.number(entry.Index).number(uint64(entry.Kind)).digest(sha256.Sum256(command)).reply(reply)
	buf = append(buf.number(uint64(len(c.extraDecisions))), c.extraDecisions...)
	buf = appendSummary(buf)
	entry.Digest = buf.sum()
	c.buffer = buf
	c.extraDecisions = c.extraDecisions[:0]
	c.lastDigest = entry.Digest
	b.Set(store.EntryDigestKey(entry.Index%RetainedDigestCount), encode(entry))
	return nil
}

// Digest returns the digest of all decisions up to AppliedIndex.
func (m *Machine) Digest() Digest { return m.digestChain.lastDigest }

// appendSummary appends and resets the digests of the events that this entry stored. It then
// appends the state of the whole registry.
func (m *Machine) appendSummary(buf canonicalBuf) canonicalBuf {
	for _, p := range m.sortedProvinces {
		if p.log.eventsDigest != (Digest{}) {
			buf = buf.text(string(p.code)).digest(p.log.eventsDigest)
			p.log.eventsDigest = Digest{}
		}
	}

	buf = buf.time(m.latestTime).flag(m.nationalChain.isContested()).flag(m.nationalChain.list != nil)
	for _, f := range m.nationalChain.forks {
		buf = buf.digest(f.Rival)
	}

	if m.nationalChain.list != nil {
		buf = buf.digest(m.nationalChain.list.Digest)
	}

	if status := m.recovery.status; status == nil {
		buf = buf.flag(false)
	} else {
		buf = buf.flag(true).time(status.StartedAt).flag(status.NoOtherProvince).flag(status.NeedsNewEpoch)
		for _, code := range status.SkippedProvinces {
			buf = buf.text(string(code))
		}
	}

	buf = buf.digest(m.digestChain.membersDigest).number(uint64(len(m.sortedProvinces)))
	for _, p := range m.sortedProvinces {
		buf = buf.digest(p.digest)
	}

	if m.clusterVersion > 1 {
		buf = buf.number(m.clusterVersion)
	}

	return buf
}

// appendSummary appends the state of the province.
func (p *province) appendSummary(buf canonicalBuf) canonicalBuf {
	if p.list == nil { // Match the state after a restart, even if a rollback has dropped the list.
		p.findingsDigest = findingsDigestCache{}
	} else if p.findingsDigest.list != p.list {
		p.findingsDigest.list = p.list
		p.findingsDigest.sum = canonicalBuf(nil).findings(p.list).sum()
	}

	buf = buf.text(string(p.code)).
		flag(p.nationalEntry != nil).
		number(p.epoch).
		number(p.log.reservedEndPosition).
		flag(p.log.diverged)
	buf = buf.log(p.log.tree, p.log.end).digest(p.log.counting.ignoredDigest)
	buf = buf.log(p.log.stagedTree, p.log.stagedEnd).digest(p.log.stagedListDigest)
	buf = buf.digest(p.findingsDigest.sum).
		flag(p.omissions != "").
		flag(p.subjectKeyDropped).
		digest(p.lastCompleteListDigest)
	buf = buf.digest(sha256.Sum256(p.pendingHead))

	var documentDigests [5]trust.Digest // zero for a document that is absent
	if p.list != nil {
		documentDigests[0] = p.list.Digest
	}

	if p.head != nil {
		documentDigests[1] = p.head.Digest
	}

	if p.minHead != nil {
		documentDigests[2] = p.minHead.Digest
	}

	if p.equivocation != nil {
		documentDigests[3] = p.equivocation.A.Digest
		documentDigests[4] = p.equivocation.B.Digest
	}

	for _, d := range documentDigests {
		buf = buf.digest(d)
	}

	return buf
}

// updateDigest recomputes the province's digest after a change.
func (p *province) updateDigest() {
	p.dirty = false
	p.log.dirty = false
	p.viewStale = true
	p.digest = p.appendSummary(make(canonicalBuf, 0, 1024)).sum()
}

// findingsDigestCache caches the digest of a list's findings, because a list may have thousands of
// anchors.
type findingsDigestCache struct {
	list *storedList
	sum  Digest
}

// updateMembersDigest hashes the few records of nodes and join tokens.
func (c *digestChain) updateMembersDigest(r store.Reader) error {
	members, err := Members(r)
	if err != nil {
		return err
	}

	registrations, err := Registrations(r)
	if err != nil {
		return err
	}

	var buf canonicalBuf
	buf = buf.number(uint64(len(members)))
	for i := range members {
		buf = buf.member(&members[i])
	}

	buf = buf.number(uint64(len(registrations)))
	for _, registration := range registrations {
		buf = append(buf.text(registration.ID), registration.Incarnation[:]...).flag(registration.IsReader)
	}

	lower, upper := store.JoinTokenRange()
	err = scanRecords(r, lower, upper, func(key []byte, t *joinToken) error {
		buf = append(buf, key[1:]...).time(t.ExpiresAt).flag(t.UsedBy != nil)
		if t.UsedBy != nil {
			buf = buf.member(t.UsedBy)
		}

		return nil
	})

	c.membersDigest = buf.sum()
	return err
}
