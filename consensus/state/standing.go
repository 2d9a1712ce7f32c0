package state

import (
	"encoding/hex"
	"fmt"

	"github.com/hutong-project/hutong/consensus/store"
	"github.com/hutong-project/hutong/trust"
)

// An Incarnation tells one data directory of a node from every other: a random value, made with the directory.
type Incarnation [16]byte

// IsZero reports whether it names no directory.
func (i Incarnation) IsZero() bool { return i == Incarnation{} }

// MarshalText returns lower-case hexadecimal digits.
func (i Incarnation) MarshalText() ([]byte, error) { return []byte(hex.EncodeToString(i[:])), nil }

// UnmarshalText reads what MarshalText wrote.
func (i *Incarnation) UnmarshalText(text []byte) error {
	b, err := hex.DecodeString(string(text))
	if err != nil || len(b) != len(i) || hex.EncodeToString(b) != string(text) {
		return fmt.Errorf("reading an incarnation: %.40q, want %d lower-case hexadecimal digits", text, 2*len(i))
	}
	copy(i[:], b)
	return nil
}

// A Standing is what the cluster keeps of a node beside Raft's configuration.
type Registration struct {
	_           struct{} `cbor:",toarray"`
	ID          string
	Incarnation Incarnation // of its data directory; zero: not registered yet
	Reader      bool        // it is meant to stay without a vote
}

// Register records the data directory with which a node takes part. Another one under the same id is refused from then
// on: it would have forgotten whom the node voted for.
type Register struct {
	_           struct{} `cbor:",toarray"`
	Now         trust.Time
	ID          string
	Incarnation Incarnation
}

// SetReader records whether a node is meant to stay without a vote.
type SetReader struct {
	_      struct{} `cbor:",toarray"`
	Now    trust.Time
	ID     string
	Reader bool
}

// Standings returns what is kept of all nodes, in the order of their ids.
func Registrations(v store.Reader) ([]Registration, error) {
	var all []Registration
	lower, upper := store.AllStandings()
	err := v.Scan(lower, upper, func(_, value []byte) error {
		var s Registration
		err := decode(value, &s)
		all = append(all, s)
		return err
	})
	return all, err
}

func standing(b *store.Batch, id string) (Registration, error) {
	s := Registration{ID: id}
	raw, err := b.Load(store.StandingKey(id))
	if err == nil && raw != nil {
		err = decode(raw, &s)
	}
	return s, err
}

func setStanding(b *store.Batch, s Registration) { b.Set(store.StandingKey(s.ID), encode(s)) }

func (m *Machine) register(b *store.Batch, c *Register) error {
	if err := checkStays(b, c.ID); err != nil {
		return err
	}
	s, err := standing(b, c.ID)
	if err != nil {
		return err
	}
	if !s.Incarnation.IsZero() && s.Incarnation != c.Incarnation {
		return trust.Refuse(trust.MemberExists, "%s took part with another data directory", c.ID)
	}
	s.Incarnation = c.Incarnation
	setStanding(b, s)
	return nil
}

func (m *Machine) setReader(b *store.Batch, c *SetReader) error {
	if err := checkStays(b, c.ID); err != nil {
		return err
	}
	s, err := standing(b, c.ID)
	if err != nil {
		return err
	}
	s.Reader = c.Reader
	setStanding(b, s)
	return nil
}

// checkStays refuses the id of a node that was removed.
func checkStays(b *store.Batch, id string) error {
	raw, err := b.Load(store.MemberKey(id))
	if err != nil || raw == nil {
		return err
	}
	var m Member
	if err := decode(raw, &m); err != nil {
		return err
	}
	if m.Removed {
		return trust.Refuse(trust.UnknownMember, "%s was removed", id)
	}
	return nil
}

// ForgetIncarnations takes the incarnations out of a database that was brought back from a copy, before its cluster
// starts: the data directories are all new.
func ForgetIncarnations(b *store.Batch) error {
	all, err := Registrations(b)
	for _, s := range all {
		s.Incarnation = Incarnation{}
		setStanding(b, s)
	}
	return err
}

// MarkAlone records that a node goes on without others, in a database that is brought back before its cluster starts:
// they count as removed, and the node is meant to have a vote.
func MarkAlone(b *store.Batch, id string, gone []string) error {
	s, err := standing(b, id)
	if err != nil {
		return err
	}
	s.Reader = false
	setStanding(b, s)
	return MarkGone(b, gone)
}

// MarkGone records that nodes do not come back, in a database that is brought back before its cluster starts.
func MarkGone(b *store.Batch, gone []string) error {
	for _, id := range gone {
		if err := retire(b, &Retire{ID: id}); err != nil {
			return err
		}
	}
	return nil
}
