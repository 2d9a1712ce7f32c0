// Package local stores records of use in a Pebble database on a node's own disk.
//
// Records of the own province's credentials are rows. They are partitioned by kind and time, which
// is the order in which they expire, and sorted by subject within a partition, which is how they
// are searched. If the province uses PostgreSQL, the same rows are the spool of what has not been
// moved there yet. Records of other provinces' credentials wait in queues until they are delivered.
//
// The package only stores. Package records decides what expires, what is evicted, and what is sent
// where.
//
// The file CLEAN exists while the database is closed and lacks nothing. Its keys and values are,
// with sizes in bytes:
//
//	'p', kind, the partition's first day (4), a row's key                  the row's value
//	'u', kind, day (4), sender                                             CBOR [rows, bytes, oldest time], which decides what is evicted
//	'q', home, 1 for a mirror's records or 0, oldest time (8), random (8)  up to 1,024 records that wait for delivery
//	's', a name                                                            CBOR: the summaries, what was moved, and what has expired
package local

import (
	"errors"
	"log/slog"
	"sync"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/fxamacker/cbor/v2"

	"github.com/hutong-project/hutong/consensus/storage/cryptfs"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/node/records/row"
)

// The key spaces of Pebble.
const (
	spaceRows   = 'p' // kind, first day of the partition, row.Key → the row's value
	spaceQueues = 'q' // home, from mirrors, time, random → records
	spaceValues = 's' // name → what the caller saved
	spaceUsage  = 'u' // a Share → its Usage
)

// cleanFile exists while a store is closed and lacks nothing.
const cleanFile = "CLEAN"

// A Store is safe for concurrent use, but calls of Remove and Purge must not overlap.
type Store struct {
	*database
	clean bool // the last run had written everything when it ended

	removed map[row.Partition]bool // since the last Purge

	mu     sync.Mutex // orders the commits of rows; a sync happens outside
	usage  map[Share]Usage
	recent map[Share]Usage // written since the running Remove began; nil if none runs
}

// Open opens or creates the store in dir. It moves a damaged one aside. After other errors it logs
// them and returns a store that fails.
func Open(files cryptfs.Database, dir string, log *slog.Logger) *Store {
	s := &Store{database: openDatabase(files, dir, log), removed: map[row.Partition]bool{}, usage: map[Share]Usage{}}

	// This also works on a full disk, so that a run without a store counts as a crash.
	s.clean = s.fs.Remove(s.fs.PathJoin(dir, cleanFile)) == nil && store.SyncDir(s.fs, dir) == nil
	if err := s.loadUsage(); err != nil && s.Err() == nil {
		log.Error("cannot read the record store; no records of use are kept until a restart",
			"error", errors.Join(err, s.db.Close()))
		s.broken.Store(&err)
	}

	return s
}

// Close must follow all other calls. clean says that the run has written every record or a gap for it.
func (s *Store) Close(clean bool) error {
	if err := s.close(); err != nil || !clean {
		return err
	}

	// or else the next run names a gap
	if f, err := s.fs.Create(s.fs.PathJoin(s.dir, cleanFile), vfs.WriteCategoryUnspecified); err == nil {
		return errors.Join(f.Close(), store.SyncDir(s.fs, s.dir))
	}

	return nil
}

// Clean returns what the last run told Close, or false if it did not get there.
func (s *Store) Clean() bool { return s.clean }

// Sync makes all changes durable. They become durable in the order in which they were made.
func (s *Store) Sync() error { return s.sync() }

// Save stores v as CBOR under a name. Sync must follow.
func (s *Store) Save(name string, v any) error {
	return s.commit(pebble.NoSync, func(b *pebble.Batch) error {
		return put(b, append([]byte{spaceValues}, name...), v)
	})
}

// Load reverses Save. It leaves v alone if the name is absent.
func (s *Store) Load(name string, v any) error {
	var malformed error
	key := append([]byte{spaceValues}, name...)
	err := s.scan(key, after(key), func(_, value []byte) bool {
		malformed = cbor.Unmarshal(value, v)
		return false
	})
	if err != nil {
		return err
	}

	return malformed
}

func put(b *pebble.Batch, key []byte, v any) error {
	value, err := cbor.Marshal(v)
	if err != nil {
		return err
	}

	return b.Set(key, value, nil)
}

// after returns the smallest key above key.
func after(key []byte) []byte { return append(key[:len(key):len(key)], 0) }
