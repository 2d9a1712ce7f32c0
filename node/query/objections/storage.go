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

var errUnreadable = trust.Refuse(trust.NotReady, "no cluster secret of this node decrypts the objection")

// A record is a stored objection. Its content is empty until storage.open has decrypted it.
type record struct {
	id       trust.Digest
	revision uint64 // 0 until it is stored
	from     trust.Province
	filer    string
	refused  bool // as stored; known without decryption
	envelope
	content
}

// An envelope is the value in the registry. Its clear fields name offices and times, and nothing
// about a credential or a person.
type envelope struct {
	_                struct{} `cbor:",toarray"`
	Home             trust.Province
	Issuer           string
	Created, Changed trust.Time
	Active           bool     // the objection is open, or its flag is pending
	Keys             [][]byte // the content's key, encrypted under each key of the writing node
	Sealed           []byte
}

type content struct {
	Filing          filing              `json:"filing"`
	Steps           []api.ObjectionStep `json:"steps"`                    // never empty
	Due             trust.Time          `json:"due,omitzero"`             // of a copy: as the home province stated it
	HolidaysUnknown bool                `json:"holidaysUnknown,omitzero"` // likewise
	Reason          string              `json:"reason,omitzero"`
	FlagPending     bool                `json:"flagPending,omitzero"`
}

func (c *content) state() api.ObjectionState { return c.Steps[len(c.Steps)-1].State }

// storage reads and writes records.
type storage struct {
	raftState RaftState
	keys      []*sm4.Cipher
	quota     func() int
}

func recordOf(o state.Objection) (*record, error) {
	r := &record{id: o.ID, revision: o.Revision, from: o.FilerProvince, filer: o.Filer, refused: o.Refused}
	return r, transport.Unmarshal(o.Value, &r.envelope)
}

// load returns the cluster's latest revision of a record, or ErrNotFound.
func (s *storage) load(ctx context.Context, id trust.Digest) (*record, error) {
	if err := s.raftState.Linearize(ctx); err != nil {
		return nil, err
	}

	return s.local(id)
}

// local is load without asking the leader.
func (s *storage) local(id trust.Digest) (r *record, _ error) {
	err := s.raftState.ReadNotes(func(db store.Reader) error {
		o, err := state.LoadObjection(db, id)
		if err != nil {
			return err
		}

		if o.Revision == 0 {
			return ErrNotFound
		}

		if r, err = recordOf(o); err != nil {
			return err
		}

		return s.open(r)
	})

	return r, err
}

// scan calls f with every record, still encrypted.
func (s *storage) scan(ctx context.Context, f func(*record)) error {
	if err := s.raftState.Linearize(ctx); err != nil {
		return err
	}

	return s.raftState.ReadNotes(func(db store.Reader) error {
		return state.EachObjection(db, func(o state.Objection) error {
			r, err := recordOf(o)
			if err != nil {
				return err
			}

			f(r)
			return ctx.Err()
		})
	})
}

// contentKey returns nil unless the record is encrypted for key.
func (r *record) contentKey(key *sm4.Cipher) []byte {
	for _, wrapped := range r.Keys {
		if raw, err := key.Decrypt(wrapped, r.id[:]); err == nil && len(raw) == sm4.KeySize {
			return raw
		}
	}

	return nil
}

func (s *storage) open(r *record) error {
	for _, key := range s.keys {
		if raw := r.contentKey(key); raw != nil {
			plain, err := sm4.New([sm4.KeySize]byte(raw)).Decrypt(r.Sealed, r.id[:])
			if err == nil && strictjson.Unmarshal(plain, &r.content) == nil {
				return nil
			}
		}
	}

	return errUnreadable
}

// lacksKey reports whether this node has a key that cannot decrypt r.
func (s *storage) lacksKey(r *record) bool {
	return slices.ContainsFunc(s.keys, func(key *sm4.Cipher) bool { return r.contentKey(key) == nil })
}

// save stores the next revision. It fails with state.Conflict if another writer was first.
func (s *storage) save(ctx context.Context, r *record) error {
	var raw [sm4.KeySize]byte
	_, _ = rand.Read(raw[:]) // never fails
	plain, err := strictjson.Marshal(r.content)
	if err != nil {
		return err
	}

	r.Active = isOpen(r.state()) || r.FlagPending
	r.Keys = nil
	r.Sealed = sm4.New(raw).Encrypt(plain, r.id[:])
	for _, key := range s.keys {
		r.Keys = append(r.Keys, key.Encrypt(raw[:], r.id[:]))
	}

	value, err := transport.Marshal(r.envelope)
	if err != nil {
		return err
	}

	return s.put(ctx, r, value)
}

// create stores r unless its ID exists, and returns the stored record.
func (s *storage) create(ctx context.Context, r *record) (*record, error) {
	if err := s.save(ctx, r); !refusedAs(err, state.Conflict) {
		return r, err
	}

	return s.load(ctx, r.id)
}

func (s *storage) remove(ctx context.Context, r *record) error { return s.put(ctx, r, nil) }

func (s *storage) put(ctx context.Context, r *record, value []byte) error {
	o := state.Objection{
		ID:            r.id,
		Revision:      r.revision + 1,
		FilerProvince: r.from,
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

func refusedAs(err error, code trust.RefusalCode) bool {
	r, ok := errors.AsType[*trust.Refusal](err)
	return ok && r.Code == code
}
