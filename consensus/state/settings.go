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
	MaxSettingsBytes = 16 << 20
	// MaxRemovals is twice the number of entries that a document may have.
	MaxRemovals = 100_000
	// MaxRemovalTextBytes bounds each text of a Removal, in bytes.
	MaxRemovalTextBytes = 128
	// maxSettingsSigners lets the nodes change their settings key one by one.
	maxSettingsSigners = 4
)

var (
	settingsKey           = store.SettingsKey("")
	settingsWriteCountKey = store.SettingsKey("writes")
)

// A SettingsDocument is the newest document of one signer.
type SettingsDocument struct {
	_ struct{} `cbor:",toarray"`
	// Signer is a digest of the key and the cluster. Each signer numbers its documents separately,
	// so a compromised key cannot override its successor with a higher number.
	Signer trust.Digest
	// Number is 0 if there is no document.
	Number uint64
	// Digest is the digest of the payload.
	Digest trust.Digest
	// Raw is the envelope.
	Raw []byte
}

// A Removal removes an access entry, regardless of which document lists it.
type Removal struct {
	_         struct{} `cbor:",toarray"`
	Entry     string
	Name      string
	RemovedBy string
	RemovedAt trust.Time
}

// Settings are the stored province settings.
type Settings struct {
	_         struct{}           `cbor:",toarray"`
	Documents []SettingsDocument // the one that was written last comes first
	Removals  []Removal          // see MergeRemovals
	// RestoredBackupTime is the date of a restored backup, until a node has supplied what the
	// backup may be missing.
	RestoredBackupTime trust.Time
}

// DocumentBy returns the document of a signer, or the zero value.
func (s *Settings) DocumentBy(signer trust.Digest) SettingsDocument {
	if i := slices.IndexFunc(s.Documents, func(d SettingsDocument) bool { return d.Signer == signer }); i >= 0 {
		return s.Documents[i]
	}

	return SettingsDocument{}
}

// PutSettings adds removals, and stores a document unless its signer already has a document with
// the same or a higher number. Repeating the command has no effect.
type PutSettings struct {
	_                    struct{} `cbor:",toarray"`
	Document             SettingsDocument
	Removals             []Removal
	ReconciledBackupTime trust.Time // clears Settings.RestoredBackupTime if they are equal
}

// putSettings also runs during a recovery, which is when a removal is most likely to be missing
// from the state. It does not refuse a second document with the same number, so that the
// accompanying removals take effect. The proposer can see that the state has kept the first
// document.
func putSettings(_ *Machine, b *store.Batch, cmd *PutSettings) error {
	isMalformed := func(r Removal) bool {
		return r.Entry == "" || max(len(r.Entry), len(r.Name), len(r.RemovedBy)) > MaxRemovalTextBytes
	}
	if len(cmd.Document.Raw) > MaxSettingsBytes ||
		len(cmd.Removals) > MaxRemovals ||
		slices.ContainsFunc(cmd.Removals, isMalformed) {
		return trust.Refuse(trust.Malformed, "the province settings or their removals are too large")
	}

	return updateSettings(b, func(s *Settings) {
		if d := cmd.Document; d.Number > s.DocumentBy(d.Signer).Number {
			otherDocs := slices.DeleteFunc(s.Documents, func(doc SettingsDocument) bool {
				return doc.Signer == d.Signer
			})

			s.Documents = append([]SettingsDocument{d}, otherDocs[:min(len(otherDocs), maxSettingsSigners-1)]...)
		}

		s.Removals = MergeRemovals(s.Removals, cmd.Removals)
		if s.RestoredBackupTime == cmd.ReconciledBackupTime {
			s.RestoredBackupTime = 0
		}
	})
}

// MarkSettingsRestored notes in a restored database that its province settings are those of a backup.
func MarkSettingsRestored(b *store.Batch, backupTime trust.Time) error {
	return updateSettings(b, func(s *Settings) { s.RestoredBackupTime = cmp.Or(s.RestoredBackupTime, backupTime) })
}

func updateSettings(b *store.Batch, update func(*Settings)) error {
	settings, err := LoadSettings(b)
	if err != nil {
		return err
	}

	writeCount, err := SettingsWriteCount(b)
	if err != nil {
		return err
	}

	update(&settings)
	b.Set(settingsKey, encode(settings))
	b.Set(settingsWriteCountKey, encode(writeCount+1))
	return nil
}

// MergeRemovals returns the newest MaxRemovals of a and b, ordered by time. If an entry was removed
// twice, the earlier removal is kept. The result does not depend on the order of the arguments, so
// copies that exchange their removals become equal.
func MergeRemovals(a, b []Removal) []Removal {
	removals := slices.Concat(a, b)
	slices.SortStableFunc(removals, func(x, y Removal) int {
		return cmp.Or(
			cmp.Compare(x.RemovedAt, y.RemovedAt),
			strings.Compare(x.Entry, y.Entry),
			strings.Compare(x.RemovedBy, y.RemovedBy),
			strings.Compare(x.Name, y.Name),
		)
	})

	seen := map[string]bool{}
	removals = slices.DeleteFunc(removals, func(r Removal) bool {
		isDuplicate := seen[r.Entry]
		seen[r.Entry] = true
		return isDuplicate
	})

	return removals[max(0, len(removals)-MaxRemovals):]
}

// LoadSettings returns the province settings of a stored state.
func LoadSettings(r store.Reader) (s Settings, err error) {
	_, err = loadOptional(r, settingsKey, &s)
	return s, err
}

// SettingsWriteCount returns a number that rises with every write of the province settings. It is
// much cheaper than LoadSettings.
func SettingsWriteCount(r store.Reader) (n uint64, err error) {
	_, err = loadOptional(r, settingsWriteCountKey, &n)
	return n, err
}
