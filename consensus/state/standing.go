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
func Registrations(r store.Reader) ([]Registration, error) {
	lower, upper := store.AllStandings()
	return loadAll[Registration](r, lower, upper)
}

func standing(b *store.Batch, id string) (Registration, error) {
	s := Registration{ID: id}
	_, err := loadOptional(b, store.StandingKey(id), &s)
	return s, err
}

func setStanding(b *store.Batch, s Registration) { b.Set(store.StandingKey(s.ID), encode(s)) }

func (r roster) register(c *Register) error {
	s, err := standing(r.batch, c.ID)
	if err != nil {
		return err
	}
	if !s.Incarnation.IsZero() && s.Incarnation != c.Incarnation {
		return trust.Refuse(trust.MemberExists, "%s took part with another data directory", c.ID)
	}
	s.Incarnation = c.Incarnation
	setStanding(r.batch, s)
	return nil
}

func (r roster) setReader(c *SetReader) error {
	s, err := standing(r.batch, c.ID)
	if err != nil {
		return err
	}
	s.Reader = c.Reader
	setStanding(r.batch, s)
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
	if err := (roster{batch: b}).setReader(&SetReader{ID: id}); err != nil {
		return err
	}
	return MarkGone(b, gone)
}

// MarkGone records that nodes do not come back, in a database that is brought back before its cluster starts.
func MarkGone(b *store.Batch, gone []string) error {
	for _, id := range gone {
		if err := (roster{batch: b}).retire(&Retire{ID: id}); err != nil {
			return err
		}
	}
	return nil
}
