// Package memo lets a comparison skip what has not changed since the last one. Parsing a row and deciding about it
// costs twenty times as much as reading it.
//
// A comparison leaves a record for each source row, under the row's fingerprint. The record names the subjects that the
// row has given rows to or has read, and the time until which the clock cannot change the result. A key whose decision
// depends on more than that gets a record of its own. The next comparison finds a record stale
//
//   - if the table no longer has a row with its fingerprint,
//   - if it is due, as it is at once if its key needed attention, or
//   - if one of its subjects is dirty.
//
// A subject is dirty if the store's journal names it, if a stale record does, or if a row that is parsed does. The
// comparison parses the rows without a fresh record, and decides about the dirty subjects. These are closed under all
// dependencies, so the result is that of a comparison that skips nothing. Such a full comparison is merely one in which
// everything is dirty.
//
// A record states a fact about one snapshot of the store, and holds whether or not the comparison's result is stored
// later. The memo is only a cache: if it is missing, corrupt or made under different terms, everything is dirty.
package memo

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"maps"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/node/tools/connector/snapshot"
	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/node/tools/connector/state"
	"github.com/hutong-project/hutong/trust"
)

// revision must be raised if the encoding changes, or if new rules must reach every row at once. Each authority then
// needs a full comparison. Other changes of the rules reach a row within refreshPeriod.
const revision = 1

// A header describes the stored records. It is stored as JSON, after a checksum of itself and of all blocks.
type header struct {
	Revision      int
	Terms         uint64     // a hash of Config.Terms
	JournalNumber uint64     // of the view that the records are about
	ComparedAt    trust.Time // no record has been made with a later clock
	TypeCodes     []string   // a record names its type by the index here
}

const checksumBytes = 8

// Config describes one comparison.
type Config struct {
	Store *state.Store
	View  *state.View // of Store; the whole comparison must use it
	Share snapshot.Share
	Now   trust.Time
	// Terms spells out all that parsing and deciding depend on, apart from the row, the subjects and the clock.
	Terms string
	// IsDisposable is set if no later comparison could use the new records. None is then made.
	IsDisposable bool
}

// A Memo serves one comparison, which first calls ParseChanged, then decides about the keys in Scope, and then calls
// Save. It is not safe for concurrent use.
type Memo struct {
	Config
	// Trace gets all that the rules read through the view. The comparison adds the rest.
	Trace *Trace

	stored      header // TypeCodes grows with the new records
	blocksSum   uint64 // the checksum that the stored blocks must have
	dirty       dirtySet
	skipped     recordSum // of the fresh records
	staleBlocks []uint64  // the numbers of the blocks with a stale record, in ascending order
	newRecords  *recordSorter
	typeIndexes map[string]int // the inverse of stored.TypeCodes
}

// Load returns a Memo that starts from the stored records. The caller must close it.
func Load(cfg Config) *Memo {
	m := NewEmpty(cfg)
	stored, blocksSum := decodeHeader(cfg.View.MemoHeader())
	hasClockGoneBack := cfg.Now < stored.ComparedAt-rules.MaxClockSkew
	if stored.Revision != revision || stored.Terms != xxhash.Sum64String(cfg.Terms) || hasClockGoneBack {
		return m
	}

	m.dirty = newDirtySet(cfg.Share.RowCount)
	isComplete := cfg.View.ReadJournal(stored.JournalNumber, cfg.View.JournalNumber(), m.dirty.add)
	if !isComplete {
		m.dirty.addEverything()
	}

	m.stored = stored
	m.blocksSum = blocksSum
	for i, code := range stored.TypeCodes {
		m.typeIndexes[code] = i
	}

	return m
}

// NewEmpty returns a Memo that skips nothing. The caller must close it.
func NewEmpty(cfg Config) *Memo {
	m := &Memo{
		Config:      cfg,
		Trace:       NewTrace(cfg.Now),
		newRecords:  newRecordSorter(cfg.Store.NewTempFile()),
		typeIndexes: map[string]int{},
	}
	cfg.View.Reader = tracingReader{Reader: cfg.View, trace: m.Trace}
	return m
}

// Close removes the temporary file.
func (m *Memo) Close() { m.newRecords.file.Close() }

// decodeHeader returns a zero header if the value cannot be read.
func decodeHeader(value []byte) (h header, blocksSum uint64) {
	if len(value) < checksumBytes || json.Unmarshal(value[checksumBytes:], &h) != nil {
		return header{}, 0
	}

	return h, binary.BigEndian.Uint64(value) - xxhash.Sum64(value[checksumBytes:])
}

func encodeHeader(h header, blocksSum uint64) ([]byte, error) {
	text, err := json.Marshal(h)
	return append(binary.BigEndian.AppendUint64(nil, blocksSum+xxhash.Sum64(text)), text...), err
}

// A Visitor calls visit with some source rows, like snapshot.Share.Visit.
type Visitor func(ctx context.Context, visit func(*source.Row) error) error

// maxScans bounds the time for a long chain of dependencies, of which each scan may find only the next link.
const maxScans = 16

// ParseChanged calls parse with the source rows that cannot be skipped. Before it returns, parse must have called
// RecordRow for each. That may make more subjects dirty, so parse may be called again with additional rows.
func (m *Memo) ParseChanged(ctx context.Context, parse func(Visitor) error) error {
	rows := newRowIndex(m.Share)
	for scanCount := 0; ; scanCount++ {
		if scanCount == maxScans {
			m.dirty.addEverything()
		}

		prevDirtyCount := len(m.dirty.subjects)
		if err := m.scan(ctx, rows); err != nil {
			return err
		}

		if m.dirty.isEverything() { // the scan has skipped no row
			return rows.parseUnskipped(parse)
		}

		if err := rows.parseUnskipped(parse); err != nil {
			return err
		}

		// A subject that has become dirty in this round may make a skipped row stale, which takes another scan.
		hasDirtySetGrown := m.dirty.isEverything() || len(m.dirty.subjects) > prevDirtyCount
		if !hasDirtySetGrown {
			return nil
		}
	}
}

// Skipped returns the counts of all that the comparison skips.
func (m *Memo) Skipped() Totals { return m.skipped.totals(m.stored.TypeCodes) }

// Scope returns the keys that the comparison must decide about. It includes those of all parsed rows.
func (m *Memo) Scope() state.Scope {
	if m.dirty.isEverything() {
		return state.Everything
	}

	return state.Scope{Subjects: slices.Sorted(maps.Keys(m.dirty.subjects))}
}
