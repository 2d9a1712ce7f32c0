package state

import (
	"bytes"
	"errors"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
)

// Limits of notes.
const (
	MaxNoteBytes    = 4096
	NoteLifetime    = 600      // seconds for which a code, a link or a consent request is valid
	maxNoteLifetime = 2 * 3600 // seconds
	maxCounters     = 8        // in one command
)

// A NoteSpace separates the kinds of notes.
type NoteSpace uint8

// The note spaces. CountNotes writes to SpaceCounters, and ClaimNote writes to the others.
const (
	SpaceCounters NoteSpace = iota
	SpaceSpentCodes
	SpaceConsentRequests
	SpaceConsentDecisions
	numNoteSpaces
)

// notesSweptKey stores the minute in which expired notes were last deleted.
var notesSweptKey = store.MetaKey("notes-swept")

// A NoteKey names a note: a short-lived value that all nodes must agree on. Names and values are
// opaque to the registry.
type NoteKey struct {
	_         struct{} `cbor:",toarray"`
	Space     NoteSpace
	ExpiresAt trust.Time // the last second in which the note is valid
	Name      [16]byte
}

func (k NoteKey) storeKey() []byte { return store.NoteKey(byte(k.Space), k.ExpiresAt, k.Name) }

// MayBeLost reports whether k was made before the end of the recovery that loss reports. loss may
// be nil.
func (k NoteKey) MayBeLost(loss *registry.Loss) bool {
	return loss != nil && k.ExpiresAt-NoteLifetime <= loss.Finished
}

// ClaimNote stores a note. The first value wins, and repeating the command has no effect. An
// expired key is refused, so a deleted note cannot be claimed again. A key that was created before
// the last recovery ended is also refused, because its note may have been lost.
type ClaimNote struct {
	_     struct{} `cbor:",toarray"`
	Now   trust.Time
	Key   NoteKey
	Value []byte
}

// CountNotes adds one to each counter.
type CountNotes struct {
	_    struct{} `cbor:",toarray"`
	Now  trust.Time
	Keys []NoteKey
}

func claimNote(m *Machine, b *store.Batch, cmd *ClaimNote) error {
	claimable := cmd.Key.Space != SpaceCounters && cmd.Key.Space < numNoteSpaces
	shortLived := cmd.Key.ExpiresAt <= m.latestTime+maxNoteLifetime
	valueFits := len(cmd.Value) > 0 && len(cmd.Value) <= MaxNoteBytes
	if !claimable || !shortLived || !valueFits {
		return trust.Refuse(
			trust.Malformed,
			"a note must have a known space, a lifetime of at most %d s and a size of 1 to %d bytes",
			maxNoteLifetime,
			MaxNoteBytes,
		)
	}

	storedValue, err := LoadNote(b, cmd.Key)
	if err != nil {
		return err
	}

	expired := cmd.Key.ExpiresAt < m.latestTime
	hasOtherValue := storedValue != nil && !bytes.Equal(storedValue, cmd.Value)
	if expired || hasOtherValue || cmd.Key.MayBeLost(m.recovery.loss) {
		return trust.Refuse(Conflict, "the note has expired or already has a different value")
	}

	b.Set(cmd.Key.storeKey(), cmd.Value)
	return sweepNotes(b, m.latestTime)
}

func countNotes(m *Machine, b *store.Batch, cmd *CountNotes) error {
	for i, key := range cmd.Keys {
		expiryFits := key.ExpiresAt >= 0 && key.ExpiresAt <= m.latestTime+maxNoteLifetime
		if i == maxCounters || key.Space != SpaceCounters || !expiryFits {
			return trust.Refuse(
				trust.Malformed,
				"a command must have at most %d counters, each with a lifetime of at most %d s",
				maxCounters,
				maxNoteLifetime,
			)
		}
	}

	for _, key := range cmd.Keys {
		n, err := LoadCounter(b, key)
		if err != nil {
			return err
		}

		b.Set(key.storeKey(), encode(n+1))
	}

	return sweepNotes(b, m.latestTime)
}

// sweepNotes deletes the expired notes, at most once a minute.
func sweepNotes(b *store.Batch, now trust.Time) error {
	var lastSweepMinute int64
	minute := int64(now) / 60
	if _, err := loadOptional(b, notesSweptKey, &lastSweepMinute); err != nil || lastSweepMinute == minute {
		return err
	}

	for space := range numNoteSpaces {
		b.DeleteRange(NoteKey{Space: space}.storeKey(), NoteKey{Space: space, ExpiresAt: now}.storeKey())
	}

	b.Set(notesSweptKey, encode(minute))
	return nil
}

// LoadNote returns the value of a note, or nil.
func LoadNote(r store.Reader, key NoteKey) ([]byte, error) { return r.Load(key.storeKey()) }

// LoadCounter returns the value of a counter.
func LoadCounter(r store.Reader, key NoteKey) (n int, err error) {
	_, err = loadOptional(r, key.storeKey(), &n)
	return n, err
}

// EachNoteAfter calls f with the values that follow key in its space, in order of expiry, until f
// returns false.
func EachNoteAfter(r store.Reader, key NoteKey, f func(value []byte) bool) error {
	err := r.Scan(append(key.storeKey(), 0), NoteKey{Space: key.Space + 1}.storeKey(), func(_, value []byte) error {
		if !f(value) {
			return errStopScan
		}

		return nil
	})
	if errors.Is(err, errStopScan) {
		return nil
	}

	return err
}
