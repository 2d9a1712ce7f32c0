// Package local stores usage records in a Pebble database on a node's own disk.
//
// Records of the local province's credentials are rows. They are partitioned by kind and time,
// which is the order in which they expire, and sorted by subject within a partition, which is how
// they are searched. If the province uses PostgreSQL, the same rows are the spool of what has not
// been moved there yet. Records of other provinces' credentials wait in queues until they are
// delivered. Copies of other nodes' rows and queues are kept apart, in a Section for each node.
//
// The package provides only storage. Package records decides what expires, what is evicted, and
// what is sent where.
//
// The file CLEAN exists while the database is closed and complete. The database's keys and values
// are, with sizes in bytes:
//
//	'p', kind, the partition's first day (4), a row's key                  the row's value
//	'u', kind, day (4), sender                                             CBOR [rows, bytes, oldest time], which decides what is evicted
//	'q', home, 1 for a mirror's records or 0, oldest time (8), random (8)  up to 1,024 records that wait for delivery
//	's', a name                                                            CBOR: the summaries, what was moved or copied, and what has expired
//	'c', a store's ID (8), one of the keys 'p', 'u' and 'q'                the same, for the copies of that store's records
package local

import (
	"encoding/binary"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/fxamacker/cbor/v2"

	"github.com/hutong-project/hutong/consensus/storage/cryptfs"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/node/records/row"
)

// The prefixes of the keys in Pebble.
const (
	prefixCopies   = 'c' // the ID of a store, a key of its rows, queues or statistics → the same value
	prefixRows     = 'p' // kind, first day of the partition, row.Key → the row's value
	prefixQueues   = 'q' // home, from mirrors, time, random → records
	prefixMetadata = 's' // name → what the caller saved
	prefixStats    = 'u' // a Bucket → its BucketStats
)

// cleanMarkerFile exists while a store is closed and complete.
const cleanMarkerFile = "CLEAN"

// A Section has the rows and queues that originate in one store. It is safe for concurrent use, but
// calls of RemoveRows and Purge must not overlap.
type Section struct {
	*database
	prefix []byte // of all keys

	partitionsToPurge map[row.Partition]bool // rows were removed from them since the last Purge
	wereRowsCleared   atomic.Bool            // since the last Purge

	mu                sync.Mutex // serialises row commits; syncing happens outside the lock
	stats             map[Bucket]BucketStats
	statsDuringRemove map[Bucket]BucketStats // rows written since the current RemoveRows began; nil if none is running
}

func newSection(db *database, prefix []byte) *Section {
	return &Section{
		database:          db,
		prefix:            prefix,
		partitionsToPurge: map[row.Partition]bool{},
		stats:             map[Bucket]BucketStats{},
	}
}

// key returns a new key in the section, with the capacity for the rest of a row's key.
func (s *Section) key(start ...byte) []byte {
	return append(append(make([]byte, 0, len(s.prefix)+6+row.KeySize), s.prefix...), start...)
}

// A Store is a node's database. The embedded Section has the node's own records.
type Store struct {
	*Section
	wasClosedCleanly bool // the last run had written everything when it ended
}

// Open opens or creates the store in dir. A corrupt store is moved aside. Any other error is
// logged, and the returned store is marked as failed.
func Open(fileStorage cryptfs.Database, dir string, log *slog.Logger) *Store {
	s := &Store{Section: newSection(openDatabase(fileStorage, dir, log), nil)}

	// This also works on a full disk, so that a run without a store counts as a crash.
	s.wasClosedCleanly = s.fs.Remove(s.fs.PathJoin(dir, cleanMarkerFile)) == nil && store.SyncDir(s.fs, dir) == nil
	if err := s.loadStats(); err != nil && s.Err() == nil {
		log.Error("cannot read the record store; no usage records will be stored until a restart",
			"error", errors.Join(err, s.db.Close()))
		s.fatalErr.Store(&err)
	}

	return s
}

// OpenCopies returns the section for copies of the records in a different node's store. It must be
// called at most once for each storeID.
func (s *Store) OpenCopies(storeID int64) (*Section, error) {
	section := newSection(s.database, binary.BigEndian.AppendUint64([]byte{prefixCopies}, uint64(storeID)))
	return section, section.loadStats()
}

// Close closes the store and must be the last call. Pass true for clean if this run has written
// either every record or a gap for it.
func (s *Store) Close(clean bool) error {
	if err := s.close(); err != nil {
		return err
	}

	if !clean {
		return nil // without the marker, the next run reports a gap
	}

	// If the marker cannot be created, the next run reports a gap.
	if f, err := s.fs.Create(s.fs.PathJoin(s.dir, cleanMarkerFile), vfs.WriteCategoryUnspecified); err == nil {
		return errors.Join(f.Close(), store.SyncDir(s.fs, s.dir))
	}

	return nil
}

// WasClosedCleanly returns the value that the previous run passed to Close, or false if that run
// never called Close.
func (s *Store) WasClosedCleanly() bool { return s.wasClosedCleanly }

// Sync makes all changes durable. They become durable in the order in which they were made.
func (s *Store) Sync() error { return s.sync() }

// SaveMetadata stores v as CBOR under a name. The caller must call Sync afterwards.
func (s *Store) SaveMetadata(name string, v any) error {
	return s.commit(pebble.NoSync, func(b *pebble.Batch) error {
		return putCBOR(b, append([]byte{prefixMetadata}, name...), v)
	})
}

// LoadMetadata reverses SaveMetadata. It leaves v alone if the name is absent.
func (s *Store) LoadMetadata(name string, v any) error {
	var decodeErr error
	key := append([]byte{prefixMetadata}, name...)
	err := s.scan(key, keySuccessor(key), func(_, value []byte) bool {
		decodeErr = cbor.Unmarshal(value, v)
		return false
	})
	if err != nil {
		return err
	}

	return decodeErr
}

func putCBOR(b *pebble.Batch, key []byte, v any) error {
	value, err := cbor.Marshal(v)
	if err != nil {
		return err
	}

	return b.Set(key, value, nil)
}

// keySuccessor returns the smallest key above key.
func keySuccessor(key []byte) []byte { return append(key[:len(key):len(key)], 0) }
