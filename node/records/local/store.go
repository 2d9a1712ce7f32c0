// Package local stores records of use on a node's disk, with their ledger.
//
// New records go to Pebble twice: as batches in a log, from which other stores copy them, and as sorted rows, which queries read. Rewrite
// moves a shelf's rows into a day file. The package makes no decisions about time, size or other nodes. See docs/formats/records.md.
package local

import (
	"cmp"
	"encoding/binary"
	"errors"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/fxamacker/cbor/v2"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/storage/cryptfs"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/node/records/ledger"
)

// The key spaces of Pebble.
const (
	spaceDisks = 'd' // → disks
	spaceFiles = 'f' // shelf → the generation of its day file
	spaceLog   = 'l' // shelf run number → records
	spaceMarks = 'm' // shelf run → an Entry
	spaceRows  = 'r' // shelf generation key → texts
)

func shelfKey(space byte, s ledger.Shelf) []byte {
	return ledger.AppendText(binary.BigEndian.AppendUint32([]byte{space, byte(s.Kind)}, uint32(s.Day)), string(s.Home))
}

func streamKey(space byte, s ledger.Stream) []byte {
	return binary.BigEndian.AppendUint64(shelfKey(space, s.Shelf), uint64(s.Run))
}

func logKey(s ledger.Stream, number uint64) []byte {
	return binary.BigEndian.AppendUint64(streamKey(spaceLog, s), number)
}

func rowsKey(s ledger.Shelf, generation uint64) []byte {
	return binary.BigEndian.AppendUint64(shelfKey(spaceRows, s), generation)
}

func put(b *pebble.Batch, key []byte, v any) error {
	value, err := cbor.Marshal(v)
	return cmp.Or(err, b.Set(key, value, nil))
}

// An Entry is one line of the ledger.
type Entry struct {
	_        struct{} `cbor:",toarray"`
	Stream   ledger.Stream
	Mark     ledger.Mark
	revision uint64 // of the last change in this run
}

type disks struct {
	_   struct{} `cbor:",toarray"`
	Own ledger.Run
	All ledger.Disks
}

// A Store is safe for concurrent use, but only one goroutine may call Rewrite, Drop and Forget.
type Store struct {
	*database
	run   ledger.Run
	clean bool // the last run had written everything when it ended

	reading sync.RWMutex // keeps day files open and rows in place; taken before mu

	mu       sync.Mutex // orders the commits; a sync happens outside
	entries  map[ledger.Stream]Entry
	revision uint64
	disks    disks // All is replaced, never changed
	shelves  map[ledger.Shelf]*shelf

	added atomic.Int64
}

// Open opens or creates the store in dir. It moves a damaged one aside. After other errors it logs them and returns a store that fails.
func Open(files cryptfs.Database, dir string, log *slog.Logger) *Store {
	s := &Store{run: ledger.Run(rand.Uint64() | 1), entries: map[ledger.Stream]Entry{}, shelves: map[ledger.Shelf]*shelf{}}
	s.database, s.disks = openDatabase(files, dir, log), disks{Own: s.run, All: ledger.Disks{}}
	// This also works on a full disk, so that a run without a store counts as a crash.
	s.clean = s.fs.Remove(s.fs.PathJoin(dir, cleanFile)) == nil && store.SyncDir(s.fs, dir) == nil
	if err := s.load(); err != nil && s.failure() == nil {
		log.Error("cannot read the record store; no records of use are kept until a restart", "error", errors.Join(err, s.db.Close()))
		s.broken.Store(&err)
	}
	return s
}

func (s *Store) load() error {
	var malformed error
	err := s.scan([]byte{spaceMarks}, []byte{spaceMarks + 1}, func(_, value []byte) bool {
		var e Entry
		malformed = cbor.Unmarshal(value, &e)
		s.remember(e.Stream, e.Mark)
		return malformed == nil
	})
	if err := cmp.Or(err, malformed); err != nil {
		return err
	}
	if err := cmp.Or(s.get([]byte{spaceDisks}, &s.disks), s.adoptFiles()); err != nil {
		return err
	}
	return s.loadShelves()
}

// get leaves v alone if the key is absent.
func (s *Store) get(key []byte, v any) error {
	value, closer, err := s.db.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil
	} else if err != nil {
		return err
	}
	return cmp.Or(cbor.Unmarshal(value, v), closer.Close())
}

// cleanFile exists while a store is closed and lacks nothing.
const cleanFile = "CLEAN"

// Close must follow all other calls. clean says that the run has written every record or a gap for it.
func (s *Store) Close(clean bool) error {
	for _, sh := range s.shelves {
		sh.file.close()
	}
	if err := s.close(); err != nil || !clean {
		return err
	}
	if f, err := s.fs.Create(s.fs.PathJoin(s.dir, cleanFile), vfs.WriteCategoryUnspecified); err == nil { // or else the next run names a gap
		return cmp.Or(f.Close(), store.SyncDir(s.fs, s.dir))
	}
	return nil
}

// Clean returns what the last run told Close, or false if it did not get there.
func (s *Store) Clean() bool { return s.clean }

// Run returns the run whose batches Write numbers.
func (s *Store) Run() ledger.Run { return s.run }

// Sync makes all changes durable.
func (s *Store) Sync() error { return s.sync() }

func (s *Store) remember(stream ledger.Stream, m ledger.Mark) {
	s.revision++
	s.entries[stream] = Entry{Stream: stream, Mark: m, revision: s.revision}
}

// update commits what fill writes together with the marks that it sets. The caller holds mu.
func (s *Store) update(fill func(b *pebble.Batch, changed ledger.Marks) error) error {
	changed := ledger.Marks{}
	err := s.commit(pebble.NoSync, func(b *pebble.Batch) error {
		err := fill(b, changed)
		for stream, m := range changed {
			if was := s.entries[stream].Mark; m == was {
				delete(changed, stream)
				continue
			} else if m.Dropped > was.Dropped {
				err = cmp.Or(err, b.DeleteRange(logKey(stream, was.Dropped+1), logKey(stream, m.Dropped+1), nil))
			}
			err = cmp.Or(err, put(b, streamKey(spaceMarks, stream), Entry{Stream: stream, Mark: m}))
		}
		return err
	})
	if err != nil {
		return err
	}
	for stream, m := range changed {
		s.remember(stream, m)
	}
	return nil
}

// Mark returns one mark of the ledger, or zero.
func (s *Store) Mark(stream ledger.Stream) ledger.Mark {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.entries[stream].Mark
}

// Marks returns a copy of the ledger.
func (s *Store) Marks() ledger.Marks {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := make(ledger.Marks, len(s.entries))
	for stream, e := range s.entries {
		all[stream] = e.Mark
	}
	return all
}

// Disks returns all known disks, which the caller must not change, and the key of this one.
func (s *Store) Disks() (all ledger.Disks, own ledger.Run) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.disks.All, s.disks.Own
}

// Beat records a sign of life of this store. Created and Late count only in the first.
func (s *Store) Beat(d ledger.Disk) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if was, ok := s.disks.All[s.disks.Own]; ok {
		d.Beat, d.Created, d.Late = was.Beat, was.Created, was.Late
	}
	d.Beat++
	return s.learnDisks(ledger.Disks{s.disks.Own: d})
}

func (s *Store) learnDisks(news ledger.Disks) error {
	all := maps.Clone(s.disks.All)
	for id, d := range news {
		if d.Beat > all[id].Beat {
			all[id] = d
		}
	}
	if maps.Equal(all, s.disks.All) {
		return nil
	}
	s.disks.All = all
	return s.commit(pebble.NoSync, func(b *pebble.Batch) error { return put(b, []byte{spaceDisks}, s.disks) })
}

// A Version is a moment in the history of a store's ledger.
type Version struct {
	_        struct{} `cbor:",toarray"`
	Run      ledger.Run
	Revision uint64
}

// Changes bring another node's copy of a ledger up to Version.
type Changes struct {
	_       struct{} `cbor:",toarray"`
	Version Version
	Entries []Entry
	More    bool         // later changes did not fit
	Disks   ledger.Disks // empty with More
	Disk    ledger.Run   // of the sender
}

const maxChanges = 10_000

// Changes returns the durable changes after a version, or everything if the version is of another run.
func (s *Store) Changes(after Version) (Changes, error) {
	s.mu.Lock()
	c := Changes{Version: Version{Run: s.run, Revision: s.revision}, Disks: s.disks.All, Disk: s.disks.Own}
	for _, e := range s.entries {
		if after.Run != s.run || e.revision > after.Revision {
			c.Entries = append(c.Entries, e)
		}
	}
	s.mu.Unlock()
	if len(c.Entries) == 0 {
		return c, s.failure()
	}
	if c.More = len(c.Entries) > maxChanges; c.More {
		slices.SortFunc(c.Entries, func(a, b Entry) int { return cmp.Compare(a.revision, b.revision) })
		c.Entries, c.Version.Revision, c.Disks = c.Entries[:maxChanges], c.Entries[maxChanges-1].revision, nil
	}
	return c, s.sync()
}

// Learn takes over what another store knows: which batches exist, which outgoing ones were dropped, and signs of life.
func (s *Store) Learn(marks ledger.Marks, news ledger.Disks) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.update(func(_ *pebble.Batch, changed ledger.Marks) error {
		for stream, other := range marks {
			m := s.entries[stream].Mark.Knowing(other)
			if stream.Shelf.Outgoing() {
				m.Dropped, m.Held = max(m.Dropped, other.Dropped), max(m.Held, other.Dropped)
			}
			changed[stream] = m
		}
		return nil
	})
	if err != nil {
		return err
	}
	return s.learnDisks(news)
}

// Forget removes a stream of an earlier run from the ledger, unless the store holds some of it.
func (s *Store) Forget(stream ledger.Stream) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if m := s.entries[stream].Mark; stream.Run == s.run || m.Held > m.Dropped {
		return nil
	}
	delete(s.entries, stream)
	return s.commit(pebble.NoSync, func(b *pebble.Batch) error { return b.Delete(streamKey(spaceMarks, stream), nil) })
}
