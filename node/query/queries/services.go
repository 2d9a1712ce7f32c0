// Package queries implements both ends of a query about a credential: for its status, its fields or
// a copy, a comparison of fields, a search, or an identity check. The package comment of node/query
// describes the whole path, and docs/formats/query.md the messages.
//
// A Sender works for the requester, an office of this province. It sends each query to exactly one
// province, the credential's home, so that no other province sees the personal data in it. It
// verifies a returned copy before passing the copy on.
//
// A Home answers for this province's credentials. It decides whether the requester may have the
// answer, limits failed guesses, calls the licence store, and checks the store's response against
// the status log. It stores a usage record before it responds, so the holder can see who has asked.
// Neither end stores or logs a query in plaintext.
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

// A RaftState stores short-lived values for all nodes of a province. A write is durable, and
// visible on this node, when it returns.
type RaftState interface {
	// ClaimTTLKey is refused with state.Conflict if the key has expired or has a different value.
	ClaimTTLKey(ctx context.Context, key state.TTLKey, value []byte) error
	IncrementCounters(ctx context.Context, keys []state.TTLKey) error
	// Linearize makes the writes of other nodes visible.
	Linearize(ctx context.Context) error
	// ReadStore calls f with the local database and returns the error from f.
	ReadStore(f func(store.Reader) error) error
}

// A UsageRecorder stores usage records durably and returns how many it stored.
type UsageRecorder interface {
	StoreQueryRecords([]wire.UsageRecord) (int, error)
}

// Config configures a Sender and a Home.
type Config struct {
	LocalProvince trust.Province
	Registry      Registry
	SubjectKeys   registry.SubjectKeys
	Now           func() trust.Time
	Logger        *slog.Logger
	Settings      func() *config.Services // returns the settings in force

	// The remaining fields are used only by a Home.
	ClusterKey    [32]byte // secret, and the same on all nodes
	RaftState     RaftState
	UsageRecorder UsageRecorder // if nil, queries about credentials are not provided
	Stores        []Store       // in configuration order
	Objections    Answerer      // may be nil
}

// Long field names from GB/T 36903.
const (
	fieldIdentifier   = "certificateIdentifier"
	fieldType         = "certificateTypeCode"
	fieldHolderName   = "certificateHolderName"
	fieldHolderNumber = "certificateHolderCode"
)

// keyedDigest returns a keyed digest of a list of strings. The first string provides domain
// separation.
func (c *Config) keyedDigest(parts ...string) [32]byte {
	var buf []byte
	for _, part := range parts {
		buf = append(binary.BigEndian.AppendUint32(buf, uint32(len(part))), part...)
	}

	return sm3.HMAC(c.ClusterKey[:], buf)
}

func (c *Config) deriveTTLKey(namespace state.TTLNamespace, expiresAt trust.Time, parts ...string) state.TTLKey {
	sum := c.keyedDigest(parts...)
	return state.TTLKey{Space: namespace, ExpiresAt: expiresAt, Name: [16]byte(sum[:])}
}

func (c *Config) loadTTLValue(key state.TTLKey) (value []byte, err error) {
	err = c.RaftState.ReadStore(func(r store.Reader) error {
		value, err = state.LoadTTLValue(r, key)
		return err
	})

	return value, err
}

// finalAnswer returns answer or, if err is not nil, the answer that represents err. An error other
// than a refusal means "try later".
func (c *Config) finalAnswer(q *query.Query, answer query.Answer, err error) query.Answer {
	if err != nil {
		r, ok := errors.AsType[*refusal](err)
		if !ok {
			c.Logger.Warn("cannot answer a query", "operation", q.Operation, "error", err)
			r = errUnavailable
		}

		answer = query.Answer{Outcome: r.outcome, Reason: r.reason}
	}

	answer.ID = q.ID
	return answer
}

func isConflict(err error) bool {
	r, ok := trust.AsRefusal(err)
	return ok && r.Code == state.Conflict
}

func randomID() (b [16]byte) {
	_, _ = rand.Read(b[:]) // never fails
	return b
}
