// Package records stores records of use: when and in which province a credential was verified, at whose request, and with what result.
// Issuing authorities use them to see where their credentials were used. Holders see their own through their home platform.
//
// A verdict never waits for a record or fails because of one. A record identifies the credential only by its subject and says nothing
// about the presenter. Records are stored in the credential's home province, and elsewhere only until delivery. Every node of a
// cluster copies the records of the others, and the leader moves them to PostgreSQL if there is one. Age and size are bounded. An answer
// names the periods in which records may be missing.
//
// See docs/integrate/records.md for access, docs/formats/records.md for the stores, and docs/decisions/0009-records-of-use.md for the
// reasons.
package records

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/storage/cryptfs"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/records/local"
	"github.com/hutong-project/hutong/node/records/postgres"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm4/atrest"
	"github.com/hutong-project/hutong/trust/registry"
)

const (
	// flushInterval bounds how long a record stays in memory, and thus the loss in a crash.
	flushInterval = time.Second
	// maxPending bounds the records that wait to be written.
	maxPending = 1 << 16
	// cleanupInterval is how often the limits on age and size are enforced.
	cleanupInterval = 10 * time.Minute
	// closeWithin bounds the wait for running writes in Close.
	closeWithin = 5 * time.Second
	// maxSkew is how far another province's clock may be ahead.
	maxSkew = 10 * time.Minute
)

var errClosed = errors.New("the records of use are closed")

// A Registry provides the cluster's state.
type Registry interface {
	View() *registry.View // the newest applied one; never nil
}

// Config configures a Keeper.
type Config struct {
	Dir          string         // used only for records; created with mode 0700
	Own          trust.Province // empty at a mirror, where all records wait for delivery
	Node         string         // this node's id in its cluster
	Joined       bool           // the cluster ran before this node
	Keep         time.Duration  // how long a record is kept
	MaxBytes     int64          // approximate limit on disk, for the records of questions and for all others; 0: a quarter of the disk
	SendEvery    time.Duration  // interval between delivery attempts
	Registry     Registry
	Members      Members         // nil: there are no other nodes
	Database     *postgres.Store // may be nil; the Keeper closes it
	Logger       *slog.Logger
	Clock        func() time.Time // nil: time.Now
	ClockInDoubt func() bool      // while it is true, nothing expires and no delivery is taken; may be nil
	FS           vfs.FS           // nil: the system's
	Keys         *atrest.Keys     // encrypt the store; nil: plain
}

// Files describes how the records are stored.
func (c Config) Files() cryptfs.Database {
	return cryptfs.Database{Disk: c.FS, Keys: c.Keys, Name: "records"}
}

// A Keeper keeps the records of one node. Its methods are safe for concurrent use.
type Keeper struct {
	cfg     Config
	store   *local.Store
	metrics *metrics
	opened  time.Time // by the system's clock
	stopped period    // from the last sign of life on this disk until Open
	setBack sync.Once

	flushing sync.Mutex // orders the flushes; taken before mu
	spare    []wire.Use // the next queue
	lastBeat time.Time
	securing chan struct{} // held during a push, so that the waiting writers share the next one

	mu           sync.Mutex
	pending      []wire.Use      // not written yet
	losses       map[loss]period // likewise
	gapCounts    map[gapSource]int
	peers        map[string]*peer
	database     databaseState
	leavingUntil time.Time // zero unless the node refuses verdicts
	stayBeat     uint64    // the first sign of life that took a handover back

	closed  bool
	running sync.WaitGroup // users of the store; grows only while !closed

	oldest sync.Map // outgoing ledger.Shelf → trust.Time of its oldest waiting record

	// Anyone can cause records of verdicts. They have their own quota, so that they cannot stop the answers to questions.
	verdicts, questions intake
}

// Open opens the store in cfg.Dir. If that fails, it logs the error and returns a Keeper that stores nothing, so the node can run.
func Open(cfg Config) *Keeper {
	k := new(Keeper)
	k.open(cfg)
	return k
}

func (k *Keeper) open(cfg Config) {
	if cfg.FS == nil {
		cfg.FS = vfs.Default
	}
	if cfg.Clock == nil {
		cfg.Clock = time.Now
	}
	if cfg.ClockInDoubt == nil {
		cfg.ClockInDoubt = func() bool { return false }
	}
	if cfg.Members == nil {
		cfg.Members = alone{}
	}
	*k = Keeper{
		cfg: cfg, store: local.Open(cfg.Files(), cfg.Dir, cfg.Logger), metrics: newMetrics(), opened: time.Now(), securing: make(chan struct{}, 1),
		losses: map[loss]period{}, gapCounts: map[gapSource]int{}, peers: map[string]*peer{},
	}
	if cfg.MaxBytes == 0 {
		usage, _ := cfg.FS.GetDiskUsage(cfg.Dir) // zero if unknown
		k.cfg.MaxBytes = cmp.Or(int64(usage.TotalBytes/4), 4<<30)
	}
	disks, own := k.store.Disks()
	if k.stopped = (period{cmp.Or(disks[own].Seen, k.now()), k.now()}); !k.store.Clean() && disks[own].Beat > 0 {
		k.loseAfter(disks[own], gapCrash)
	}
	k.flush(true)
}

func (k *Keeper) now() trust.Time { return trust.TimeOf(k.cfg.Clock()) }

// begin registers a use of the store that Close waits for. If it returns true, the caller must call k.running.Done.
func (k *Keeper) begin() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.closed {
		return false
	}
	k.running.Add(1)
	return true
}

// Run writes queued records, copies those of the other nodes, delivers those of other provinces and enforces the limits, until ctx ends.
func (k *Keeper) Run(ctx context.Context, to Provinces) error {
	if !k.begin() {
		return nil
	}
	defer k.running.Done()
	var group sync.WaitGroup
	defer group.Wait()
	group.Go(func() { k.sendAll(ctx, to) })
	group.Go(func() { k.followAll(ctx) })
	group.Go(func() { k.maintain(ctx) })
	if k.cfg.Database != nil {
		group.Go(func() { k.feedDatabase(ctx) })
	}
	every(ctx, flushInterval, func() { k.flush(false) })
	return nil
}

// every calls f after each interval, until ctx ends.
func every(ctx context.Context, interval time.Duration, f func()) {
	pace := time.NewTicker(interval)
	defer pace.Stop()
	for {
		select {
		case <-pace.C:
			f()
		case <-ctx.Done():
			return
		}
	}
}

// tasks runs at most one goroutine for each key.
type tasks struct {
	sync.WaitGroup
	running sync.Map
}

func (t *tasks) start(key any, f func()) {
	if _, busy := t.running.LoadOrStore(key, true); !busy {
		t.Go(func() { defer t.running.Delete(key); f() })
	}
}

// Since returns the start of the retention period.
func (k *Keeper) Since() trust.Time { return k.now().Add(-k.cfg.Keep) }

// Close waits up to five seconds for running operations, writes the queue and closes the store. It is idempotent.
func (k *Keeper) Close() error {
	k.mu.Lock()
	was := k.closed
	k.closed = true
	k.mu.Unlock()
	if was {
		return nil
	}
	idle := make(chan bool, 1)
	go func() { k.running.Wait(); idle <- k.flush(true) }()
	late := time.NewTimer(closeWithin)
	defer late.Stop()
	select {
	case clean := <-idle:
		if k.cfg.Database != nil {
			k.cfg.Database.Close()
		}
		return k.store.Close(clean)
	case <-late.C:
		return errors.New("closing the records of use: they are still being written")
	}
}
