package state

import (
	"crypto/sha256"
	"fmt"

	"github.com/hutong-project/hutong/consensus/store"
	"github.com/hutong-project/hutong/trust"
)

// Each entry has a digest: of the digest before it, the command, its outcome, and everything that is in force afterwards. Two
// nodes have the same one exactly when they have decided alike up to there. It is made of values, never of stored bytes or
// of wording, so it does not depend on the storage layout. docs/decisions/0018 says why.

const (
	// digestForm is the version of the canonical form. Like the payload of heads the form belongs to Version, the version of
	// commands: a new one begins with the first command of a new version, which is the same entry on all nodes.
	digestForm = 1
	// DigestsKept is how many entries back digests are kept: more than the Raft log holds for a node that is behind.
	DigestsKept = 1 << 15
)

// A Decided is what a node had decided when it had applied an entry.
type Decided struct {
	_      struct{} `cbor:",toarray"`
	Index  uint64   // of the entry
	Kind   Kind     // of its command; 0: a change of Raft's configuration
	Digest Digest   // of all decisions up to and including this entry
}

// DecidedAt returns the digest of the last entry up to index that has one. ok is false when the node keeps none that
// old. Nodes that have applied up to index name the same entry.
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

// A covering says how the digest has what a table of the database holds.
type covering uint8

const (
	byNothing  covering = iota
	bySummary           // it is in force: in the summary of the state, and compared again with each entry
	byMembers           // the same, of the records of nodes and join tokens
	byCommand           // it follows from the command and the outcome
	byDecision          // it is noted in the entry's digest alone
)

// covered names the tables by the first byte of their keys (docs/consensus.md, "Keys"). A command that writes to a table that
// is missing here stops the node, so its first test finds that the digest does not have its effects.
var covered = [256]covering{
	'm': bySummary, 'n': bySummary, 'r': bySummary, 'p': bySummary, 'l': bySummary, 'x': bySummary, 'h': bySummary, 'w': bySummary, 'q': bySummary,
	'f': bySummary, 'z': bySummary, 'v': bySummary, 'g': bySummary, // of 'g' the proof of the present session; earlier ones were in the summary then
	'b': bySummary, 's': bySummary, 'i': bySummary, 'I': bySummary, 'd': bySummary, // the root of the log, and which leaves do not count
	'a': bySummary, // the digest before is in each digest
	'c': byMembers, 't': byMembers, 'y': byMembers,
	'L': byCommand, // copies of status lists
	'j': byCommand, // pieces of a command that has no effect yet
	'u': byCommand, // leaves that left the log with this entry or come back with it
	// The command has the places, and the outcome says whether they were given.
	'T': byCommand, 'P': byCommand, 'S': byCommand,
	'e': byDecision, 'k': byDecision, 'o': byDecision,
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
func (f *digestChain) append(b *store.Batch, entry Decided, command []byte, reply *Reply, summary func(canon) canon) error {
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
	c := f.buffer[:0].number(digestForm).digest(f.last).number(entry.Index).number(uint64(entry.Kind)).digest(sha256.Sum256(command)).reply(reply)
	c = summary(append(c.number(uint64(len(f.noted))), f.noted...))
	entry.Digest = c.sum()
	f.buffer, f.noted, f.last = c, f.noted[:0], entry.Digest
	b.Set(store.DecidedKey(entry.Index%DigestsKept), encode(entry))
	return nil
}

// Digest returns the digest of all that was decided up to AppliedIndex.
func (m *Machine) Digest() Digest { return m.digests.last }

// summary appends what is in force in the whole registry.
func (m *Machine) summary(c canon) canon {
	for _, p := range m.order {
		if p.log.read != (Digest{}) {
			c = c.text(string(p.code)).digest(p.log.read)
			p.log.read = Digest{}
		}
	}
	c = c.time(m.newest).flag(m.national.contested).flag(m.national.list != nil)
	if m.national.list != nil {
		c = c.digest(m.national.list.Digest)
	}
	if u := m.recovery.status; u == nil {
		c = c.flag(false)
	} else {
		c = c.flag(true).time(u.Since).flag(u.NoOtherProvince).flag(u.Stuck)
	}
	c = c.digest(m.digests.members).number(uint64(len(m.order)))
	for _, p := range m.order {
		c = c.digest(p.sum)
	}
	return c
}

// summary appends what is in force of the province.
func (p *province) summary(c canon) canon {
	if p.anchors.of != p.list {
		p.anchors.of, p.anchors.sum = p.list, canon(nil).anchors(p.list).sum()
	}
	c = c.text(string(p.code)).flag(p.entry != nil).number(p.session).number(p.log.generation).number(p.log.given).flag(p.log.diverged)
	c = c.log(p.log.tree, p.log.end).digest(p.log.tally.sum).log(p.log.staged, p.log.stagedEnd).digest(p.log.stagedList)
	c = c.digest(p.anchors.sum).flag(p.shrunk != "").digest(p.keeper).digest(sha256.Sum256(p.pending))
	var documents [6]trust.Digest // zero: there is none
	if p.list != nil {
		documents[0] = p.list.Digest
	}
	if p.head != nil {
		documents[1] = p.head.Digest
	}
	if p.floor != nil {
		documents[2] = p.floor.Digest
	}
	if p.log.compaction != nil {
		documents[3] = p.log.compaction.Digest
	}
	if p.evidence != nil {
		documents[4], documents[5] = p.evidence.A.Digest, p.evidence.B.Digest
	}
	for _, d := range documents {
		c = c.digest(d)
	}
	return c.next(p.log.next)
}

// summarize updates sum after a change.
func (p *province) summarize() {
	p.dirty, p.log.dirty, p.unseen = false, false, true
	p.sum = p.summary(make(canon, 0, 1024)).sum()
}

// anchorsOf remembers the sum of which anchors count: a list may have thousands.
type anchorsOf struct {
	of  *heldList
	sum Digest
}

// summarizeMembers sums up the records of nodes and join tokens, which are few.
func (f *digestChain) summarizeMembers(r store.Reader) error {
	members, err := Members(r)
	if err != nil {
		return err
	}
	standings, err := Registrations(r)
	if err != nil {
		return err
	}
	var c canon
	c = c.number(uint64(len(members)))
	for i := range members {
		c = c.member(&members[i])
	}
	c = c.number(uint64(len(standings)))
	for _, s := range standings {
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
