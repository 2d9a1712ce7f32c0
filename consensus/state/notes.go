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
	NoteLifetime    = 600      // seconds from making a code, a link or a request for consent until it expires
	maxNoteLifetime = 2 * 3600 // seconds
	maxCounters     = 8        // in one command
)

// A NoteSpace separates the kinds of notes.
type NoteSpace uint8

// The spaces. CountNotes writes to the first and ClaimNote to the others.
const (
	Counters NoteSpace = iota
	SpentCodes
	ConsentRequests
	ConsentDecisions
	noteSpaces
)

// notesSweptKey stores the minute in which expired notes were last deleted.
var notesSweptKey = store.MetaKey("notes-swept")

// A NoteKey names a note: a short-lived value that all nodes must agree on. Names and values are
// opaque to the registry.
type NoteKey struct {
	_       struct{} `cbor:",toarray"`
	Space   NoteSpace
	Expires trust.Time // the last second of the note
	Name    [16]byte
}

func (k NoteKey) bytes() []byte { return store.NoteKey(byte(k.Space), k.Expires, k.Name) }

// MayBeLost reports whether k was made before the end of the recovery that l reports. l may be nil.
func (k NoteKey) MayBeLost(l *registry.Loss) bool {
	return l != nil && k.Expires-NoteLifetime <= l.Finished
}

// ClaimNote stores a note. The first value wins, and repeating it has no effect. An expired key is
// refused, so a deleted note cannot be claimed again. So is one that was made before the last
// recovery ended, which may have lost its note.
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

func claimNote(m *Machine, b *store.Batch, c *ClaimNote) error {
	claimable := c.Key.Space != Counters && c.Key.Space < noteSpaces
	shortLived := c.Key.Expires <= m.newest+maxNoteLifetime
	valueFits := len(c.Value) > 0 && len(c.Value) <= MaxNoteBytes
	if !claimable || !shortLived || !valueFits {
		return trust.Refuse(trust.Malformed, "a note needs a known space, a lifetime of at most %d s and 1 to %d bytes",
			maxNoteLifetime, MaxNoteBytes)
	}

	held, err := Note(b, c.Key)
	if err != nil {
		return err
	}

	expired := c.Key.Expires < m.newest
	hasOtherValue := held != nil && !bytes.Equal(held, c.Value)
	if expired || hasOtherValue || c.Key.MayBeLost(m.recovery.loss) {
		return trust.Refuse(Conflict, "the note has expired or has another value")
	}

	b.Set(c.Key.bytes(), c.Value)
	return sweepNotes(b, m.newest)
}

func countNotes(m *Machine, b *store.Batch, c *CountNotes) error {
	for i, key := range c.Keys {
		expiryFits := key.Expires >= 0 && key.Expires <= m.newest+maxNoteLifetime
		if i == maxCounters || key.Space != Counters || !expiryFits {
			return trust.Refuse(trust.Malformed, "want at most %d counters with a lifetime of at most %d s",
				maxCounters, maxNoteLifetime)
		}
	}

	for _, key := range c.Keys {
		n, err := Counter(b, key)
		if err != nil {
			return err
		}

		b.Set(key.bytes(), encode(n+1))
	}

	return sweepNotes(b, m.newest)
}

// sweepNotes deletes the expired notes, at most once a minute.
func sweepNotes(b *store.Batch, now trust.Time) error {
	var swept int64
	minute := int64(now) / 60
	if _, err := loadOptional(b, notesSweptKey, &swept); err != nil || swept == minute {
		return err
	}

	for space := range noteSpaces {
		b.DeleteRange(NoteKey{Space: space}.bytes(), NoteKey{Space: space, Expires: now}.bytes())
	}

	b.Set(notesSweptKey, encode(minute))
	return nil
}

// Note returns the value of a note, or nil.
func Note(r store.Reader, key NoteKey) ([]byte, error) { return r.Load(key.bytes()) }

// Counter returns the value of a counter.
func Counter(r store.Reader, key NoteKey) (n int, err error) {
	_, err = loadOptional(r, key.bytes(), &n)
	return n, err
}

// NotesAfter calls f with the values that follow key in its space, in order of expiry, until f
// returns false.
func NotesAfter(r store.Reader, key NoteKey, f func(value []byte) bool) error {
	err := r.Scan(append(key.bytes(), 0), NoteKey{Space: key.Space + 1}.bytes(), func(_, value []byte) error {
		if !f(value) {
			return errEnough
		}

		return nil
	})
	if errors.Is(err, errEnough) {
		return nil
	}

	return err
}
