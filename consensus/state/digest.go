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
	// digestForm is the version of the canonical form. It may change only with the cluster version,
	// so all nodes switch together.
	digestForm = 1
	// DigestsKept is the number of recent entries whose digests are kept. It exceeds the Raft log
	// that is retained for a lagging node.
	DigestsKept = 1 << 15
)

// A Decided records the digest after one entry.
type Decided struct {
	_      struct{} `cbor:",toarray"`
	Index  uint64   // of the entry
	Kind   Kind     // of its command; 0: a change of Raft's configuration
	Digest Digest   // of all decisions up to and including this entry
}

// DecidedAt returns the last digest at or before index. ok is false if it is no longer kept. All
// nodes that applied index return the same entry.
func DecidedAt(r store.Reader, index uint64) (d Decided, ok bool, err error) {
	for at := index; at > 0 && index-at < DigestsKept; at-- {
		found, err := loadOptional(r, store.DecidedKey(at%DigestsKept), &d)
		if err != nil {
			return d, false, fmt.Errorf("reading the digest of entry %d: %w", at, err)
		}

		if found && d.Index == at {
			return d, true, nil
		}
	}

	return Decided{}, false, nil
}

// A covering describes how the digest covers a table of the database.
type covering uint8

const (
	byNothing  covering = iota
	bySummary           // through the summary of the state, with every entry
	byMembers           // likewise, through the summary of nodes and join tokens
	byCommand           // through the command and its outcome
	byDecision          // through a note in the entry's digest
)

// covered lists the tables by the first byte of their keys (see consensus/storage/store/keys.go). A
// write to an unlisted table stops the node, so the first test of a new command reveals missing
// coverage.
var covered = [256]covering{
	'm': bySummary,
	'n': bySummary,
	'r': bySummary,
	'p': bySummary,
	'l': bySummary,
	'x': bySummary,
	// 'g': each proof is in the summary during its epoch
	'h': bySummary,
	'w': bySummary,
	'q': bySummary,
	'f': bySummary,
	'g': bySummary,
	// the root of the log, and which leaves do not count
	'b': bySummary,
	's': bySummary,
	'i': bySummary,
	'I': bySummary,
	'd': bySummary,
	'H': bySummary, // each earlier head was in the summary
	'a': bySummary, // each digest includes the previous one
	'c': byMembers,
	't': byMembers,
	'y': byMembers,
	'N': byCommand, // notes
	'O': byCommand, // objections
	'S': byCommand, // province settings
	'j': byCommand, // pieces of a command that has no effect yet
	'u': byCommand, // leaves that are saved as unpublished
	'C': byCommand, // events that a new epoch removed
	'A': byCommand,
	'E': byCommand, // proposals
	'e': byDecision,
	'k': byDecision,
	'o': byDecision,
}

// A digestChain computes the digest of each entry from the previous one.
type digestChain struct {
	last    Digest // of the last applied entry
	members Digest // of the records of nodes and join tokens
	noted   canon  // decisions of the current entry that the summary does not contain
	buffer  canon
}

func (f *digestChain) load(v *store.View, applied uint64) error {
	if applied > 0 {
		d, ok, err := DecidedAt(v, applied)
		if err != nil {
			return err
		}

		if !ok || d.Index != applied {
			return fmt.Errorf("the database lacks the digest of entry %d", applied)
		}

		f.last = d.Digest
	}

	return f.summarizeMembers(v)
}

// append computes and stores the digest of an applied entry. summary appends the state after the entry.
func (f *digestChain) append(
	b *store.Batch,
	entry Decided,
	command []byte,
	reply *Reply,
	summary func(canon) canon,
) error {
	for _, table := range b.Tables() {
		switch covered[table] {
		case byNothing:
			return fmt.Errorf("%s writes to table %q, which the digest of decisions does not cover", entry.Kind, table)
		case byMembers:
			if err := f.summarizeMembers(b); err != nil {
				return err
			}
		}
	}

	c := f.buffer[:0].number(digestForm).digest(f.last)
	c = c.number(entry.Index).number(uint64(entry.Kind)).digest(sha256.Sum256(command)).reply(reply)
	c = append(c.number(uint64(len(f.noted))), f.noted...)
	c = summary(c)
	entry.Digest = c.sum()
	f.buffer = c
	f.noted = f.noted[:0]
	f.last = entry.Digest
	b.Set(store.DecidedKey(entry.Index%DigestsKept), encode(entry))
	return nil
}

// Digest returns the digest of all decisions up to AppliedIndex.
func (m *Machine) Digest() Digest { return m.digests.last }

// summary appends and resets the digests of the events that this entry stored. It then appends the
// state of the whole registry.
func (m *Machine) summary(c canon) canon {
	for _, p := range m.order {
		if p.log.eventsSum != (Digest{}) {
			c = c.text(string(p.code)).digest(p.log.eventsSum)
			p.log.eventsSum = Digest{}
		}
	}

	c = c.time(m.newest).flag(m.national.contested()).flag(m.national.list != nil)
	for _, f := range m.national.forks {
		c = c.digest(f.Rival)
	}

	if m.national.list != nil {
		c = c.digest(m.national.list.Digest)
	}

	if u := m.recovery.status; u == nil {
		c = c.flag(false)
	} else {
		c = c.flag(true).time(u.StartedAt).flag(u.NoOtherProvince).flag(u.NeedsNewEpoch)
		for _, code := range u.SkippedProvinces {
			c = c.text(string(code))
		}
	}

	c = c.digest(m.digests.members).number(uint64(len(m.order)))
	for _, p := range m.order {
		c = c.digest(p.sum)
	}

	if m.version > 1 {
		c = c.number(m.version)
	}

	return c
}

// summary appends the state of the province.
func (p *province) summary(c canon) canon {
	if p.list == nil { // as after a start, also if a rollback has dropped the list
		p.anchors = anchorsCache{}
	} else if p.anchors.of != p.list {
		p.anchors.of = p.list
		p.anchors.sum = canon(nil).anchors(p.list).sum()
	}

	c = c.text(string(p.code)).flag(p.entry != nil).number(p.epoch).number(p.log.given).flag(p.log.diverged)
	c = c.log(p.log.tree, p.log.end).digest(p.log.leafCount.sum)
	c = c.log(p.log.staged, p.log.stagedEnd).digest(p.log.stagedList)
	c = c.digest(p.anchors.sum).flag(p.shrunk != "").flag(p.keyDropped).digest(p.lastComplete)
	c = c.digest(sha256.Sum256(p.pending))

	var documents [5]trust.Digest // zero: there is none
	if p.list != nil {
		documents[0] = p.list.Digest
	}

	if p.head != nil {
		documents[1] = p.head.Digest
	}

	if p.minHead != nil {
		documents[2] = p.minHead.Digest
	}

	if p.evidence != nil {
		documents[3] = p.evidence.A.Digest
		documents[4] = p.evidence.B.Digest
	}

	for _, d := range documents {
		c = c.digest(d)
	}

	return c
}

// summarize updates sum after a change.
func (p *province) summarize() {
	p.dirty = false
	p.log.dirty = false
	p.viewStale = true
	p.sum = p.summary(make(canon, 0, 1024)).sum()
}

// anchorsCache caches the digest of a list's findings, because a list may have thousands of anchors.
type anchorsCache struct {
	of  *storedList
	sum Digest
}

// summarizeMembers hashes the few records of nodes and join tokens.
func (f *digestChain) summarizeMembers(r store.Reader) error {
	members, err := Members(r)
	if err != nil {
		return err
	}

	registrations, err := Registrations(r)
	if err != nil {
		return err
	}

	var c canon
	c = c.number(uint64(len(members)))
	for i := range members {
		c = c.member(&members[i])
	}

	c = c.number(uint64(len(registrations)))
	for _, s := range registrations {
		c = append(c.text(s.ID), s.Incarnation[:]...).flag(s.Reader)
	}

	lower, upper := store.AllTokens()
	err = scan(r, lower, upper, func(key []byte, t *token) error {
		c = append(c, key[1:]...).time(t.Expires).flag(t.UsedBy != nil)
		if t.UsedBy != nil {
			c = c.member(t.UsedBy)
		}

		return nil
	})

	f.members = c.sum()
	return err
}
