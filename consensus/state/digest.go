package state

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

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

// String returns the name of the command.
func (k Kind) String() string {
	body := bodyOf(k)
	if body == nil {
		return "configuration"
	}
	return strings.TrimPrefix(fmt.Sprintf("%T", body), "*state.")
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

// inForce is what the machine keeps to make the next digest.
type inForce struct {
	last    Digest // of the entry applied last
	members Digest
	order   []trust.Province // the provinces, sorted
	buffer  canon
	noted   canon // what the entry being applied decided and does not keep in force
}

// loadDigest brings the machine to where the database stands.
func (m *Machine) loadDigest(v *store.View) error {
	if m.applied > 0 {
		d, ok, err := DecidedAt(v, m.applied)
		if err != nil {
			return err
		}
		if !ok || d.Index != m.applied {
			return fmt.Errorf("the database lacks the digest of entry %d", m.applied)
		}
		m.inForce.last = d.Digest
	}
	m.summarize()
	return m.summarizeMembers(v)
}

// Digest returns the digest of all that was decided up to AppliedIndex.
func (m *Machine) Digest() Digest { return m.inForce.last }

// conclude makes the digest of an entry that has been applied and stores it.
func (m *Machine) conclude(b *store.Batch, index uint64, kind Kind, command []byte, reply *Reply) error {
	for _, table := range b.Tables() {
		switch covered[table] {
		case byNothing:
			return fmt.Errorf("%s writes to table %q, which the digest of decisions does not cover", kind, table)
		case byMembers:
			if err := m.summarizeMembers(b); err != nil {
				return err
			}
		}
	}
	f, codes := &m.inForce, m.summarize()
	c := f.buffer[:0].number(digestForm).digest(f.last).number(index).number(uint64(kind)).digest(sha256.Sum256(command)).reply(reply)
	c = c.number(uint64(len(f.noted)))
	c = append(c, f.noted...)
	f.noted = f.noted[:0]
	for _, code := range codes {
		p := m.provinces[code]
		if p.read != (Digest{}) {
			c = c.text(string(code)).digest(p.read)
			p.read = Digest{}
		}
	}
	c = m.summary(c)
	f.buffer, f.last = c, c.sum()
	b.Set(store.DecidedKey(index%DigestsKept), encode(Decided{Index: index, Kind: kind, Digest: f.last}))
	return nil
}

// summarize brings the summaries of all provinces up to date and returns their codes in ascending order.
func (m *Machine) summarize() []trust.Province {
	f := &m.inForce
	if len(f.order) != len(m.provinces) { // none ever vanishes
		f.order = m.codes()
	}
	for _, code := range f.order {
		if p := m.provinces[code]; p.dirty {
			p.dirty, p.unseen = false, true
			f.buffer = p.summary(f.buffer[:0])
			p.sum = f.buffer.sum()
		}
	}
	return f.order
}

// summary appends what is in force in the whole registry.
func (m *Machine) summary(c canon) canon {
	c = c.time(m.newest).flag(m.contested).flag(m.national != nil)
	if m.national != nil {
		c = c.digest(m.national.Digest)
	}
	if u := m.unsettled; u == nil {
		c = c.flag(false)
	} else {
		c = c.flag(true).time(u.Since).flag(u.NoOtherProvince).flag(u.Stuck)
	}
	c = c.digest(m.inForce.members).number(uint64(len(m.inForce.order)))
	for _, code := range m.inForce.order {
		c = c.digest(m.provinces[code].sum)
	}
	return c
}

// summary appends what is in force of the province.
func (p *province) summary(c canon) canon {
	if p.anchors.of != p.list {
		p.anchors.of, p.anchors.sum = p.list, canon(nil).anchors(p.list).sum()
	}
	c = c.text(string(p.code)).flag(p.entry != nil).number(p.session).number(p.generation).number(p.given).flag(p.diverged)
	c = c.log(p.tree, p.end).digest(p.uncounted).log(p.staged, p.stagedEnd).digest(p.stagedList)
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
	if p.compaction != nil {
		documents[3] = p.compaction.Digest
	}
	if p.evidence != nil {
		documents[4], documents[5] = p.evidence.A.Digest, p.evidence.B.Digest
	}
	for _, d := range documents {
		c = c.digest(d)
	}
	return c.next(p.next)
}

// anchorsOf remembers the sum of which anchors count: a list may have thousands.
type anchorsOf struct {
	of  *heldList
	sum Digest
}

// summarizeMembers sums up the records of nodes and join tokens, which are few.
func (m *Machine) summarizeMembers(r store.Reader) error {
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
	err = r.Scan(lower, upper, func(key, value []byte) error {
		var t token
		if err := decode(value, &t); err != nil {
			return err
		}
		c = append(c, key[1:]...).time(t.Expires).flag(t.UsedBy != nil)
		if t.UsedBy != nil {
			c = c.member(t.UsedBy)
		}
		return nil
	})
	m.inForce.members = c.sum()
	return err
}

// note adds a decision to the digest of the entry being applied.
func (m *Machine) note(c canon) { m.inForce.noted = append(m.inForce.noted, slices.Clip(c)...) }
