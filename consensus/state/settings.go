package state

import (
	"cmp"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
)

// The registry stores the province settings (docs/formats/settings.md) and orders them by number.
// It neither parses nor verifies them: each node does so against its own pin before it uses or
// proposes one.

// Limits of the province settings.
const (
	MaxSettingsBytes = 2 << 20
	// MaxRemovals is twice the number of entries that a document may have.
	MaxRemovals = 1 << 14
	// MaxRemovalText bounds each text of a Removal, in bytes.
	MaxRemovalText = 128
	// maxSigners lets the nodes change their settings key one by one.
	maxSigners = 4
)

var (
	settingsKey       = store.SettingsKey("")
	settingsWritesKey = store.SettingsKey("writes")
)

// A SettingsDocument is the newest document of one signer.
type SettingsDocument struct {
	_ struct{} `cbor:",toarray"`
	// of the key and the cluster. Each has its own numbers, so a stolen key cannot outbid its successor
	Signer trust.Digest
	// 0: no document
	Number uint64
	// of the payload
	Digest trust.Digest
	// the envelope
	Raw []byte
}

// A Removal takes an access entry away, whichever document lists it.
type Removal struct {
	_     struct{} `cbor:",toarray"`
	Entry string
	Name  string
	By    string
	At    trust.Time
}

// Settings are the stored province settings.
type Settings struct {
	_         struct{}           `cbor:",toarray"`
	Documents []SettingsDocument // the one that was written last comes first
	Removals  []Removal          // see MergeRemovals
	Restored  trust.Time         // the date of a restored backup, until a node has supplied what the backup may lack
}

// Of returns the document of a signer, or the zero value.
func (s *Settings) Of(signer trust.Digest) SettingsDocument {
	if i := slices.IndexFunc(s.Documents, func(d SettingsDocument) bool { return d.Signer == signer }); i >= 0 {
		return s.Documents[i]
	}

	return SettingsDocument{}
}

// PutSettings adds removals, and stores a document unless its signer has one with that or a higher
// number. Repeating it has no effect.
type PutSettings struct {
	_        struct{} `cbor:",toarray"`
	Document SettingsDocument
	Removals []Removal
	Heals    trust.Time // clears Settings.Restored if they are equal
}

// putSettings also runs during a recovery, which is when the state is most likely to lack a
// removal. It does not refuse a second document with one number, so that the removals beside it
// count. The proposer sees that the state has kept the first.
func putSettings(_ *Machine, b *store.Batch, c *PutSettings) error {
	malformed := func(r Removal) bool {
		return r.Entry == "" || max(len(r.Entry), len(r.Name), len(r.By)) > MaxRemovalText
	}
	if len(c.Document.Raw) > MaxSettingsBytes ||
		len(c.Removals) > MaxRemovals ||
		slices.ContainsFunc(c.Removals, malformed) {
		return trust.Refuse(trust.Malformed, "the province settings or their removals are too large")
	}

	return changeSettings(b, func(s *Settings) {
		if d := c.Document; d.Number > s.Of(d.Signer).Number {
			others := slices.DeleteFunc(s.Documents, func(held SettingsDocument) bool {
				return held.Signer == d.Signer
			})

			s.Documents = append([]SettingsDocument{d}, others[:min(len(others), maxSigners-1)]...)
		}

		s.Removals = MergeRemovals(s.Removals, c.Removals)
		if s.Restored == c.Heals {
			s.Restored = 0
		}
	})
}

// MarkSettingsRestored notes in a restored database that its province settings are those of a backup.
func MarkSettingsRestored(b *store.Batch, backup trust.Time) error {
	return changeSettings(b, func(s *Settings) { s.Restored = cmp.Or(s.Restored, backup) })
}

func changeSettings(b *store.Batch, change func(*Settings)) error {
	s, err := LoadSettings(b)
	if err != nil {
		return err
	}

	writes, err := SettingsWrites(b)
	if err != nil {
		return err
	}

	change(&s)
	b.Set(settingsKey, encode(s))
	b.Set(settingsWritesKey, encode(writes+1))
	return nil
}

// MergeRemovals returns the newest MaxRemovals of a and b, ordered by time. Of two removals of one
// entry it keeps the earlier. The result does not depend on the order of the arguments, so copies
// that exchange their removals become equal.
func MergeRemovals(a, b []Removal) []Removal {
	all := slices.Concat(a, b)
	slices.SortStableFunc(all, func(x, y Removal) int {
		return cmp.Or(
			cmp.Compare(x.At, y.At),
			strings.Compare(x.Entry, y.Entry),
			strings.Compare(x.By, y.By),
			strings.Compare(x.Name, y.Name),
		)
	})

	seen := map[string]bool{}
	all = slices.DeleteFunc(all, func(r Removal) bool {
		repeated := seen[r.Entry]
		seen[r.Entry] = true
		return repeated
	})

	return all[max(0, len(all)-MaxRemovals):]
}

// LoadSettings returns the province settings of a stored state.
func LoadSettings(r store.Reader) (s Settings, err error) {
	_, err = loadOptional(r, settingsKey, &s)
	return s, err
}

// SettingsWrites returns a number that rises with every write of the province settings. It is much
// cheaper than LoadSettings.
func SettingsWrites(r store.Reader) (n uint64, err error) {
	_, err = loadOptional(r, settingsWritesKey, &n)
	return n, err
}
