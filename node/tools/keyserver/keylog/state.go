package keylog

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/tools/keyserver/policy"
	"github.com/hutong-project/hutong/trust"
)

// Limits on what a client can add to the key inventory.
const (
	maxKeys   = 4096
	maxSeries = 1024
)

// Operations that the state interprets. Any other operation with a Key counts as a use.
const (
	OpCreate  = "create"                // this key server generated, imported or wrapped the key
	OpEnrol   = "enrol"                 // another key server with the same master key did
	OpDestroy = "destroy"               // the key is refused from now on
	OpReset   = "reset-high-water-mark" // HighWaterMark is forgotten
)

// An Entry is one line of the usage log. It contains no message and no secret.
type Entry struct {
	Time trust.Time     `json:"time"`
	Op   string         `json:"op"`
	By   string         `json:"by,omitzero"`
	Key  trust.KeyID    `json:"key,omitzero"`
	Role keyclient.Role `json:"role,omitzero"`
	// of the statement
	Kind string `json:"kind,omitzero"`
	// SM3 of the message, ciphertext or purpose
	Input trust.Digest `json:"input,omitzero"`
	// of equal uses that Count merged
	Count uint64 `json:"count,omitzero"`
	// a failed operation changes only the key's count of failures
	Failure string `json:"failure,omitzero"`
	// as an operator gave it
	Reason        string                   `json:"reason,omitzero"`
	HighWaterMark *keyclient.HighWaterMark `json:"highWaterMark,omitzero"`
	Origin        *keyclient.Origin        `json:"origin,omitzero"` // with OpCreate and OpEnrol
	Start         *start                   `json:"start,omitzero"`
}

// A start is the first line of a file. It makes the earlier files unnecessary for the state.
type start struct {
	Previous       trust.Digest              `json:"previous,omitzero"` // check value of the line before
	Since          trust.Time                `json:"since"`
	Keys           []keyclient.Key           `json:"keys"`
	HighWaterMarks []keyclient.HighWaterMark `json:"highWaterMarks"`
}

// A Refusal is an error that the key server's rules cause.
type Refusal struct{ Err error }

// Error implements error.
func (r Refusal) Error() string { return r.Err.Error() }

// Unwrap returns Err.
func (r Refusal) Unwrap() error { return r.Err }

var errFull = errors.New("its key inventory is full")

// state is the result of all entries.
type state struct {
	since trust.Time
	keys  map[trust.KeyID]keyclient.Key
	marks map[string]keyclient.HighWaterMark
}

// admit returns an error if e contradicts earlier entries.
func (s *state) admit(e *Entry) error {
	key, known := s.keys[e.Key]
	switch {
	case e.Failure != "" || e.Op == OpReset:
		return nil
	case key.Destroyed != 0:
		return fmt.Errorf("key %s was destroyed at %s", e.Key.Short(), key.Destroyed)
	case known && key.Role != e.Role:
		return fmt.Errorf("key %s already has the role %s", e.Key.Short(), key.Role)
	case e.Op == OpCreate && len(s.keys) >= maxKeys:
		return errFull
	case e.HighWaterMark == nil:
		return nil
	}

	if last, found := s.marks[e.HighWaterMark.Series]; found {
		return policy.Follows(last, *e.HighWaterMark)
	}

	if len(s.marks) >= maxSeries {
		return errFull
	}

	return nil
}

func (s *state) apply(e *Entry) {
	switch {
	case e.Start != nil:
		s.since = e.Start.Since
		for _, k := range e.Start.Keys {
			s.keys[k.ID] = k
		}

		for _, m := range e.Start.HighWaterMarks {
			s.marks[m.Series] = m
		}
	case e.HighWaterMark == nil || e.Failure != "":
	case e.Op == OpReset:
		delete(s.marks, e.HighWaterMark.Series)
	default:
		s.marks[e.HighWaterMark.Series] = *e.HighWaterMark
	}

	key, known := s.keys[e.Key]
	switch {
	case !known && e.Origin != nil && e.Failure == "":
		key = keyclient.Key{ID: e.Key, Role: e.Role, Origin: *e.Origin}
	case !known || e.Origin != nil:
		return
	case e.Failure != "":
		key.Failures += max(e.Count, 1)
	case e.Op == OpDestroy:
		key.Destroyed = e.Time
		key.DestroyedBy = e.By
	default:
		key.Uses = key.Uses + max(e.Count, 1)
		key.LastUsed = e.Time
	}

	s.keys[e.Key] = key
}

func (s *state) sorted() ([]keyclient.Key, []keyclient.HighWaterMark) {
	keys := slices.AppendSeq([]keyclient.Key{}, maps.Values(s.keys))
	slices.SortFunc(keys, func(a, b keyclient.Key) int {
		return cmp.Or(
			cmp.Compare(a.Origin.Made, b.Origin.Made),
			cmp.Compare(a.Origin.Label, b.Origin.Label),
			slices.Compare(a.ID[:], b.ID[:]),
		)
	})

	marks := slices.AppendSeq([]keyclient.HighWaterMark{}, maps.Values(s.marks))
	slices.SortFunc(marks, func(a, b keyclient.HighWaterMark) int { return cmp.Compare(a.Series, b.Series) })
	return keys, marks
}
