// Package queries implements both ends of a query about a credential: for its status, its fields or
// a copy, a comparison of fields, a search, or an identity check. The package comment of node/query
// describes the whole path, and docs/formats/query.md the messages.
//
// A Sender works for the requester, an office of this province. It sends each query to exactly one
// province, the credential's home, so that no other province sees the personal data in it. It
// verifies a copy that comes back before it hands it on.
//
// A Home answers for this province's credentials. It decides whether the requester may have the
// answer, limits failed guesses, calls the licence store, and checks the store's answer against the
// status log. It stores a record of use before it responds, so the holder can see who has asked.
// Neither end stores or logs a query in clear.
package queries

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"log/slog"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/registry"
)

// An Answerer answers queries. It reports failures as outcomes.
type Answerer interface {
	Ask(context.Context, query.Query) query.Answer
}

// A Registry provides the trust lists and status logs.
type Registry interface {
	View() *registry.View // never nil
	// Read calls f with one consistent state.
	Read(f func(*registry.View, registry.StatusReader))
}

// A RaftState stores short-lived notes for all nodes of a province. A write is durable, and visible
// on this node, when it returns.
type RaftState interface {
	// ClaimNote is refused with state.Conflict if the note has expired or has another value.
	ClaimNote(ctx context.Context, key state.NoteKey, value []byte) error
	CountNotes(ctx context.Context, keys []state.NoteKey) error
	// Linearize makes the writes of other nodes visible.
	Linearize(ctx context.Context) error
	// ReadNotes calls f with the local database and returns its error.
	ReadNotes(f func(store.Reader) error) error
}

// Records stores records of use durably, and returns how many it stored.
type Records interface {
	StoreQuery([]wire.UsageRecord) (int, error)
}

// Config configures a Sender and a Home.
type Config struct {
	Own         trust.Province
	Registry    Registry
	SubjectKeys registry.SubjectKeys
	Now         func() trust.Time
	Logger      *slog.Logger
	Settings    func() *config.Services // those in force

	// Only a Home uses the rest.
	Key        [32]byte // secret, and the same on all nodes
	RaftState  RaftState
	Records    Records  // if nil, queries about credentials are not provided
	Stores     []Store  // in the order of the configuration
	Objections Answerer // may be nil
}

// Long names of GB/T 36903.
const (
	fieldIdentifier = "certificateIdentifier"
	fieldType       = "certificateTypeCode"
	fieldName       = "certificateHolderName"
	fieldNumber     = "certificateHolderCode"
)

// digest returns a keyed digest of a list of texts. The first text separates the uses of the key.
func (c *Config) digest(texts ...string) [32]byte {
	var all []byte
	for _, text := range texts {
		all = append(binary.BigEndian.AppendUint32(all, uint32(len(text))), text...)
	}

	return sm3.HMAC(c.Key[:], all)
}

func (c *Config) noteKey(space state.NoteSpace, expires trust.Time, texts ...string) state.NoteKey {
	sum := c.digest(texts...)
	return state.NoteKey{Space: space, ExpiresAt: expires, Name: [16]byte(sum[:])}
}

func (c *Config) note(key state.NoteKey) (value []byte, err error) {
	err = c.RaftState.ReadNotes(func(r store.Reader) error {
		value, err = state.LoadNote(r, key)
		return err
	})

	return value, err
}

// conclude returns a, or the answer that stands for err. An error other than a refusal means "try
// later".
func (c *Config) conclude(q *query.Query, a query.Answer, err error) query.Answer {
	if err != nil {
		r, ok := errors.AsType[*refusal](err)
		if !ok {
			c.Logger.Warn("cannot answer a query", "operation", q.Operation, "error", err)
			r = errUnavailable
		}

		a = query.Answer{Outcome: r.outcome, Reason: r.reason}
	}

	a.ID = q.ID
	return a
}

func isConflict(err error) bool {
	r, ok := trust.AsRefusal(err)
	return ok && r.Code == state.Conflict
}

func random() (b [16]byte) {
	_, _ = rand.Read(b[:]) // never fails
	return b
}
