package state

import (
	"encoding/hex"
	"fmt"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
)

// An Incarnation is a random value that identifies one data directory of a node.
type Incarnation [16]byte

// IsZero reports whether i is the zero value, which identifies no directory.
func (i Incarnation) IsZero() bool { return i == Incarnation{} }

// MarshalText returns lower-case hexadecimal digits.
func (i Incarnation) MarshalText() ([]byte, error) { return []byte(hex.EncodeToString(i[:])), nil }

// UnmarshalText reverses MarshalText.
func (i *Incarnation) UnmarshalText(text []byte) error {
	b, err := hex.DecodeString(string(text))
	if err != nil || len(b) != len(i) || hex.EncodeToString(b) != string(text) {
		return fmt.Errorf("invalid incarnation %.40q, must be %d lower-case hexadecimal digits", text, 2*len(i))
	}

	copy(i[:], b)
	return nil
}

// A Registration is the cluster's record of a node, in addition to Raft's configuration.
type Registration struct {
	_           struct{} `cbor:",toarray"`
	ID          string
	Incarnation Incarnation // of the node's data directory, or zero if it is not registered yet
	IsReader    bool        // the node stays a non-voter
}

// RegisterDataDir records a node's data directory. Another directory with the same node id is then
// rejected, because it would lack the node's votes.
type RegisterDataDir struct {
	_           struct{} `cbor:",toarray"`
	Now         trust.Time
	ID          string
	Incarnation Incarnation
}

// SetReadOnly records whether a node stays a non-voter.
type SetReadOnly struct {
	_        struct{} `cbor:",toarray"`
	Now      trust.Time
	ID       string
	IsReader bool
}

// Registrations returns the registrations of all nodes, ordered by id.
func Registrations(r store.Reader) ([]Registration, error) {
	lower, upper := store.RegistrationRange()
	return loadAll[Registration](r, lower, upper)
}

func loadRegistration(b *store.Batch, id string) (Registration, error) {
	registration := Registration{ID: id}
	_, err := loadOptional(b, store.RegistrationKey(id), &registration)
	return registration, err
}

func saveRegistration(b *store.Batch, r Registration) { b.Set(store.RegistrationKey(r.ID), encode(r)) }

func (s memberStore) registerDataDir(c *RegisterDataDir) error {
	registration, err := loadRegistration(s.batch, c.ID)
	if err != nil {
		return err
	}

	if !registration.Incarnation.IsZero() && registration.Incarnation != c.Incarnation {
		return trust.Refuse(trust.MemberExists, "%s is already registered with a different data directory", c.ID)
	}

	registration.Incarnation = c.Incarnation
	saveRegistration(s.batch, registration)
	return nil
}

func (s memberStore) setReadOnly(c *SetReadOnly) error {
	registration, err := loadRegistration(s.batch, c.ID)
	if err != nil {
		return err
	}

	registration.IsReader = c.IsReader
	saveRegistration(s.batch, registration)
	return nil
}

// ClearIncarnations clears all incarnations in a restored database before its cluster starts,
// because all data directories are new.
func ClearIncarnations(b *store.Batch) error {
	registrations, err := Registrations(b)
	for _, registration := range registrations {
		registration.Incarnation = Incarnation{}
		saveRegistration(b, registration)
	}

	return err
}

// MarkSoleSurvivor is like MarkMembersRemoved and also makes the remaining node id a voter.
func MarkSoleSurvivor(b *store.Batch, id string, removedIDs []string) error {
	if err := (memberStore{batch: b}).setReadOnly(&SetReadOnly{ID: id}); err != nil {
		return err
	}

	return MarkMembersRemoved(b, removedIDs)
}

// MarkMembersRemoved marks nodes as removed in a restored database, before its cluster starts.
func MarkMembersRemoved(b *store.Batch, removedIDs []string) error {
	for _, id := range removedIDs {
		if err := (memberStore{batch: b}).markRemoved(&RemoveMember{ID: id}); err != nil {
			return err
		}
	}

	return nil
}
