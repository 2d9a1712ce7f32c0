package state

import (
	"crypto/rand"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/node/tools/connector/spill"
)

// A Table is a part of a Store. Each database key is a store's prefix, one of these bytes and a row key.
type Table byte

// The tables.
const (
	TableLog        Table = 'l' // the authority's events; the key also includes position and index
	TablePending    Table = 'p' // rows that may need an event; they are newer than those of TableReconciled
	TableReconciled Table = 's' // rows with which the log agrees, as far as the rules allow
	TableProblems   Table = 'n' // the report's lines about reconciled rows
	TableFiles      Table = 'f' // what was read at a path, by the digest of the path; see FileRecord
	TableBacklog    Table = 'b' // the keys of reconciled rows that may still need their listing

	tableJournal    Table = 'j' // by number; see journal.go
	tableMemoHeader Table = 'h' // a single value
	tableMemoBlocks Table = 'm' // by number

	tableProposed Table = 'o' // only read; see migration.go
	tableState    Table = 'z' // a single value, without a row key
)

// appendKey appends a database key to b.
func appendKey(b []byte, prefix string, table Table, rowKey []byte) []byte {
	return append(append(append(b, prefix...), byte(table)), rowKey...)
}

// numberKey returns the key of a number, in a table that has numbers in place of row keys.
func numberKey(number uint64) []byte { return binary.BigEndian.AppendUint64(nil, number) }

// A Record is stored with every change of the database, so the two stay consistent after a crash.
type Record struct {
	Authority string // the province and the authority's code
	Salt      string // makes the confirmation codes of two directories differ
	Cursor    string // after the last page of the authority's batches
	Number    uint64 // the number of the authority's last batch that counts

	JournalNumber uint64 // see journal.go

	Pass             uint64 // counts the reads that found a change
	AcceptedRows     int    `json:"Rows"`    // the size of the last accepted table; 0 before the first load
	EmptiedPass      uint64 `json:"Emptied"` // the pass since which the table is empty; 0 if it has rows
	OrphansConfirmed bool   // the first load had no valid orphans, or a person has confirmed them
	// Marks is the number of hold marks that the authority has reserved, out of those that a whole table may have.
	Marks int `json:",omitzero"`
	ChangeBudget
	Sources
	migrationState
}

// Sources is what a state directory remembers about the authority's sources.
type Sources struct {
	Source string // the source name that the directory has claimed; empty if none yet
	// HasSentHeartbeat is set once the directory has sent a heartbeat.
	HasSentHeartbeat bool     `json:"TypesChecked"`
	AllSources       []string // the authority's sources, as the cluster last listed them
	Generation       uint64   // the heartbeat generation at that time

	Instance uint64 // the instance in this directory's heartbeats; see statuslog.Heartbeat
	// HighestInstance is the highest instance that the cluster has shown for the source. A restored cluster may
	// forget it.
	HighestInstance uint64 `json:"Highest"`
	Location        string // where the directory was when it chose Instance
}

// A Store is one authority's part of the database.
type Store struct {
	Record // a change is stored by the next Commit

	db         *DB
	prefix     string // starts each of its keys
	sourceName string // the source for which views read the log; see rules.StatusCodeForHistory

	// fileLocks returns the locks that guard TableFiles, by the first byte of the digest. One is held while
	// a file is read, so authorities must not share them. Most have no files, and never allocate them.
	fileLocks func() *[256]sync.Mutex

	terms atomic.Pointer[rules.View] // never nil; it has no Reader
}

// OpenStore loads the state of the authority with the given code, which is empty in a directory of
// SingleVersion. It migrates an old state, and refuses that of a different source.
func (db *DB) OpenStore(code, sourceName string) (*Store, error) {
	s := &Store{Record: Record{Salt: rand.Text()}, db: db, sourceName: sourceName}
	if code != "" {
		s.prefix = code + "/"
	}

	s.fileLocks = sync.OnceValue(func() *[256]sync.Mutex { return new([256]sync.Mutex) })
	s.SetTerms(rules.View{})
	decode := func(value []byte) error { return json.Unmarshal(value, &s.Record) }
	if err := db.load(appendKey(nil, s.prefix, tableState, nil), decode); err != nil {
		return nil, err
	}

	if s.Source != "" && s.Source != sourceName { // all its rows would seem deleted
		return nil, fmt.Errorf("%s belongs to the source %s; specify that name with --source, or a different directory with --state",
			db.failure.dir, s.Source)
	}

	if err := s.startJournal(); err != nil {
		return nil, err
	}

	return s, s.migrate()
}

// SetTerms sets what later views know about the authority from the trust list. The Reader is ignored.
func (s *Store) SetTerms(terms rules.View) { s.terms.Store(&terms) }

// IsFirstLoad reports whether the authority has never accepted a table with rows.
func (s *Store) IsFirstLoad() bool { return s.AcceptedRows == 0 }

// SaveRecord makes the Record durable, with all earlier writes.
func (s *Store) SaveRecord() error { return s.NewBatch().Commit(true) }

// NewSorter returns an empty Sorter, which the caller must close. Any goroutine may call it.
func (s *Store) NewSorter() *Sorter { return &Sorter{spillFile: s.NewTempFile()} }

// NewTempFile returns a scratch file in the state directory, which the caller must close. Any goroutine may call it.
func (s *Store) NewTempFile() *spill.File { return spill.NewFile(s.db.dir) }
