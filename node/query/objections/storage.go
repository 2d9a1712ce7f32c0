package objections

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/consensus/transport"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm4"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

var errUnreadable = trust.Refuse(trust.NotReady, "none of this node's cluster secrets can decrypt the objection")

// A record is a stored objection. Its content is empty until storage.decrypt has been called.
type record struct {
	id             trust.Digest
	revision       uint64 // 0 until it is stored
	filingProvince trust.Province
	filer          string
	isRefused      bool // as stored; known without decryption
	envelope
	content
}

// An envelope is the value stored in the registry. Its unencrypted fields contain only offices and
// times, and reveal nothing about a credential or a person.
type envelope struct {
	_                    struct{} `cbor:",toarray"`
	Home                 trust.Province
	Issuer               string
	CreatedAt, ChangedAt trust.Time
	Active               bool     // the objection is open, or its flag is pending
	WrappedKeys          [][]byte // the content's key, encrypted under each key of the writing node
	Ciphertext           []byte
}

type content struct {
	Filing          filing              `json:"filing"`
	Steps           []api.ObjectionStep `json:"steps"`                    // never empty
	Due             trust.Time          `json:"due,omitzero"`             // in a copy, as stated by the home province
	HolidaysUnknown bool                `json:"holidaysUnknown,omitzero"` // likewise
	Reason          string              `json:"reason,omitzero"`
	FlagPending     bool                `json:"flagPending,omitzero"`
}

func (c *content) state() api.ObjectionState { return c.Steps[len(c.Steps)-1].State }

// storage reads and writes records.
type storage struct {
	raftState    RaftState
	wrappingKeys []*sm4.Cipher
	quota        func() int
}

func decodeRecord(o state.Objection) (*record, error) {
	r := &record{id: o.ID, revision: o.Revision, filingProvince: o.FilerProvince, filer: o.Filer, isRefused: o.Refused}
	return r, transport.Unmarshal(o.Value, &r.envelope)
}

// loadLatest returns the cluster's latest revision of a record, or ErrNotFound.
func (s *storage) loadLatest(ctx context.Context, id trust.Digest) (*record, error) {
	if err := s.raftState.Linearize(ctx); err != nil {
		return nil, err
	}

	return s.loadLocal(id)
}

// loadLocal is like loadLatest but does not consult the leader.
func (s *storage) loadLocal(id trust.Digest) (r *record, _ error) {
	err := s.raftState.ReadStore(func(db store.Reader) error {
		o, err := state.LoadObjection(db, id)
		if err != nil {
			return err
		}

		if o.Revision == 0 {
			return ErrNotFound
		}

		if r, err = decodeRecord(o); err != nil {
			return err
		}

		return s.decrypt(r)
	})

	return r, err
}

// forEach calls f with every record, still encrypted.
func (s *storage) forEach(ctx context.Context, f func(*record)) error {
	if err := s.raftState.Linearize(ctx); err != nil {
		return err
	}

	return s.raftState.ReadStore(func(db store.Reader) error {
		return state.EachObjection(db, func(o state.Objection) error {
			r, err := decodeRecord(o)
			if err != nil {
				return err
			}

			f(r)
			return ctx.Err()
		})
	})
}

// unwrapContentKey returns the record's content key, or nil if the record is not encrypted for key.
func (r *record) unwrapContentKey(key *sm4.Cipher) []byte {
	for _, wrapped := range r.WrappedKeys {
		if contentKey, err := key.Decrypt(wrapped, r.id[:]); err == nil && len(contentKey) == sm4.KeySize {
			return contentKey
		}
	}

	return nil
}

func (s *storage) decrypt(r *record) error {
	for _, key := range s.wrappingKeys {
		if contentKey := r.unwrapContentKey(key); contentKey != nil {
			plaintext, err := sm4.New([sm4.KeySize]byte(contentKey)).Decrypt(r.Ciphertext, r.id[:])
			if err == nil && strictjson.Unmarshal(plaintext, &r.content) == nil {
				return nil
			}
		}
	}

	return errUnreadable
}

// needsReencryption reports whether this node has a key that cannot decrypt r.
func (s *storage) needsReencryption(r *record) bool {
	return slices.ContainsFunc(s.wrappingKeys, func(key *sm4.Cipher) bool { return r.unwrapContentKey(key) == nil })
}

// save stores the next revision. It fails with state.Conflict if another writer stored that
// revision first.
func (s *storage) save(ctx context.Context, r *record) error {
	var contentKey [sm4.KeySize]byte
	_, _ = rand.Read(contentKey[:]) // never fails
	plaintext, err := strictjson.Marshal(r.content)
	if err != nil {
		return err
	}

	r.Active = isOpen(r.state()) || r.FlagPending
	r.WrappedKeys = nil
	r.Ciphertext = sm4.New(contentKey).Encrypt(plaintext, r.id[:])
	for _, key := range s.wrappingKeys {
		r.WrappedKeys = append(r.WrappedKeys, key.Encrypt(contentKey[:], r.id[:]))
	}

	value, err := transport.Marshal(r.envelope)
	if err != nil {
		return err
	}

	return s.putNextRevision(ctx, r, value)
}

// createOrLoad stores r unless its ID exists, and returns the stored record.
func (s *storage) createOrLoad(ctx context.Context, r *record) (*record, error) {
	if err := s.save(ctx, r); !hasRefusalCode(err, state.Conflict) {
		return r, err
	}

	return s.loadLatest(ctx, r.id)
}

func (s *storage) remove(ctx context.Context, r *record) error { return s.putNextRevision(ctx, r, nil) }

func (s *storage) putNextRevision(ctx context.Context, r *record, value []byte) error {
	o := state.Objection{
		ID:            r.id,
		Revision:      r.revision + 1,
		FilerProvince: r.filingProvince,
		Filer:         r.filer,
		Refused:       value != nil && r.state() == api.ObjectionRefused,
		Value:         value,
	}
	err := s.raftState.PutObjection(ctx, &state.PutObjection{Objection: o, Quota: s.quota()})
	if err == nil {
		r.revision++
	}

	return err
}

func hasRefusalCode(err error, code trust.RefusalCode) bool {
	r, ok := errors.AsType[*trust.Refusal](err)
	return ok && r.Code == code
}
