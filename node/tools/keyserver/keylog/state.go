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
	OpCreate             = "create"                // this key server generated, imported or wrapped the key
	OpEnrol              = "enrol"                 // another key server with the same master key created the key
	OpDestroy            = "destroy"               // the key is refused from now on
	OpResetHighWaterMark = "reset-high-water-mark" // HighWaterMark is forgotten
)

// An Entry is one line of the usage log. It contains no message and no secret.
type Entry struct {
	Time trust.Time     `json:"time"`
	Op   string         `json:"op"`
	By   string         `json:"by,omitzero"`
	Key  trust.KeyID    `json:"key,omitzero"`
	Role keyclient.Role `json:"role,omitzero"`
	// Kind is the kind of the signed statement.
	Kind string `json:"kind,omitzero"`
	// Input is the SM3 digest of the message, ciphertext or purpose.
	Input trust.Digest `json:"input,omitzero"`
	// Count is the number of identical uses that AppendAggregated merged into this entry.
	Count uint64 `json:"count,omitzero"`
	// Failure is the error of a failed operation, which changes only the key's failure count.
	Failure string `json:"failure,omitzero"`
	// Reason is the reason that an operator gave.
	Reason        string                   `json:"reason,omitzero"`
	HighWaterMark *keyclient.HighWaterMark `json:"highWaterMark,omitzero"`
	Origin        *keyclient.Origin        `json:"origin,omitzero"` // with OpCreate and OpEnrol
	Start         *snapshot                `json:"start,omitzero"`
}

// A snapshot is the first line of a file. With it, the state can be rebuilt without the earlier
// files.
type snapshot struct {
	Previous       trust.Digest              `json:"previous,omitzero"` // check value of the line before
	Since          trust.Time                `json:"since"`
	Keys           []keyclient.KeyInfo       `json:"keys"`
	HighWaterMarks []keyclient.HighWaterMark `json:"highWaterMarks"`
}

// A RefusalError is an error that the key server's rules cause.
type RefusalError struct{ Err error }

// Error implements error.
func (r RefusalError) Error() string { return r.Err.Error() }

// Unwrap returns Err.
func (r RefusalError) Unwrap() error { return r.Err }

var errInventoryFull = errors.New("the key inventory is full")

// state is the result of all entries.
type state struct {
	startedAt     trust.Time
	keys          map[trust.KeyID]keyclient.KeyInfo
	marksBySeries map[string]keyclient.HighWaterMark
}

// checkEntry returns an error if e contradicts earlier entries.
func (s *state) checkEntry(e *Entry) error {
	key, isKnown := s.keys[e.Key]
	switch {
	case e.Failure != "" || e.Op == OpResetHighWaterMark:
		return nil
	case key.Destroyed != 0:
		return fmt.Errorf("key %s was destroyed at %s", e.Key.Short(), key.Destroyed)
	case isKnown && key.Role != e.Role:
		return fmt.Errorf("key %s already has the role %s", e.Key.Short(), key.Role)
	case e.Op == OpCreate && len(s.keys) >= maxKeys:
		return errInventoryFull
	case e.HighWaterMark == nil:
		return nil
	}

	if mark, found := s.marksBySeries[e.HighWaterMark.Series]; found {
		return policy.CheckSequence(mark, *e.HighWaterMark)
	}

	if len(s.marksBySeries) >= maxSeries {
		return errInventoryFull
	}

	return nil
}

func (s *state) apply(e *Entry) {
	switch {
	case e.Start != nil:
		s.startedAt = e.Start.Since
		for _, k := range e.Start.Keys {
			s.keys[k.ID] = k
		}

		for _, m := range e.Start.HighWaterMarks {
			s.marksBySeries[m.Series] = m
		}
	case e.HighWaterMark == nil || e.Failure != "":
	case e.Op == OpResetHighWaterMark:
		delete(s.marksBySeries, e.HighWaterMark.Series)
	default:
		s.marksBySeries[e.HighWaterMark.Series] = *e.HighWaterMark
	}

	key, isKnown := s.keys[e.Key]
	switch {
	case !isKnown && e.Origin != nil && e.Failure == "":
		key = keyclient.KeyInfo{ID: e.Key, Role: e.Role, Origin: *e.Origin}
	case !isKnown || e.Origin != nil:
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

func (s *state) sortedInventory() ([]keyclient.KeyInfo, []keyclient.HighWaterMark) {
	keys := slices.AppendSeq([]keyclient.KeyInfo{}, maps.Values(s.keys))
	slices.SortFunc(keys, func(a, b keyclient.KeyInfo) int {
		return cmp.Or(
			cmp.Compare(a.Origin.Made, b.Origin.Made),
			cmp.Compare(a.Origin.Label, b.Origin.Label),
			slices.Compare(a.ID[:], b.ID[:]),
		)
	})

	marks := slices.AppendSeq([]keyclient.HighWaterMark{}, maps.Values(s.marksBySeries))
	slices.SortFunc(marks, func(a, b keyclient.HighWaterMark) int { return cmp.Compare(a.Series, b.Series) })
	return keys, marks
}
