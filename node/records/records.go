// Package records stores records of use (用证记录): when and in which province a credential was
// verified or queried, at whose request, and with what result. Issuing authorities use them to see
// where their credentials were used, and holders see their own through their province's platform. A
// record identifies the credential only by its subject, the digest under which the status log knows
// it, and says nothing about the person who presented it.
//
// # Where records are stored
//
// Records are numerous and no verdict depends on them, so they are kept out of Raft, where each
// would cost an fsync on a quorum. The record of a verdict is queued in memory and written to the
// node's own store once a second: a verdict never waits for it or fails because of it. The record
// of a query is durable before the answer is sent.
//
// Records belong to the credential's home province. A node that verified another province's credential
// keeps the record only until a node of that province has acknowledged it. At home, a record stays on
// the node that received it, or moves from there to PostgreSQL if the province has one. Nodes do not
// replicate each other's records, so a search asks all of them. Age and size are bounded.
//
// # How losses are reported
//
// This design can lose records, and an empty result must not be mistaken for "never used". So every
// answer lists gaps: the periods in which records may be missing. A node that knows of a loss, such
// as a full queue, a crash or an eviction, writes a gap record, which is stored and delivered like
// any other (gaps.go). A node that has lost its disk cannot report that itself, so the members of a
// cluster keep a summary of the period that each other's store covers (members.go). Each node also
// counts its writes to PostgreSQL, and so notices when the database was restored from a backup
// (database.go).
package records

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/storage/cryptfs"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/node/records/local"
	"github.com/hutong-project/hutong/node/records/postgres"
	"github.com/hutong-project/hutong/node/records/row"
	"github.com/hutong-project/hutong/node/server/feature"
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
	closeWithin = 3 * time.Second
	// maxSkew is how far another province's clock may be ahead.
	maxSkew = 10 * time.Minute
)

var errClosed = errors.New("the records of use are closed")

// A Registry provides the cluster's state.
type Registry interface {
	View() *registry.View // the newest applied one; never nil
}

// Config configures a Manager.
type Config struct {
	// used only for records; created with mode 0700
	Dir string
	// empty at a mirror, where all records wait for delivery
	Own trust.Province
	// this node's id in its cluster
	Node string
	// the cluster ran before this node
	Joined bool
	// how long the record of a verdict is kept
	Keep time.Duration
	// the same for a query; Keep counts if it is longer
	KeepQueries time.Duration
	// limit before compression, for the records of queries and for those of verdicts; 0: a quarter
	// of the disk
	MaxBytes int64
	// interval between delivery attempts
	SendEvery    time.Duration
	Registry     Registry
	Members      Members         // nil: there are no other nodes
	Database     *postgres.Store // may be nil; the Manager closes it
	Logger       *slog.Logger
	Clock        func() time.Time // nil: time.Now
	ClockInDoubt func() bool      // while it is true, nothing expires and no delivery is taken; may be nil
	FS           vfs.FS           // nil: the system's
	Keys         *atrest.Keys     // encrypt the store; nil: plain
}

// Files describes how the records are stored.
func (c Config) Files() cryptfs.Database {
	return cryptfs.Database{BaseFS: c.FS, Keys: c.Keys, Name: "records"}
}

// A Manager keeps the records of one node. Its methods are safe for concurrent use.
type Manager struct {
	cfg     Config
	store   *local.Store
	metrics *metrics

	sendNow, moveNow chan struct{} // end the pauses of sendAll and maintain

	closing context.Context // canceled under mu by Close
	cancel  context.CancelFunc
	running sync.WaitGroup // users of the store; grows only under mu, before closing ends

	flushing  sync.Mutex         // orders the flushes; taken before mu
	spare     []wire.UsageRecord // the next queue
	lastFlush time.Time

	mu           sync.Mutex
	pending      []wire.UsageRecord // not written yet
	losses       map[loss]period    // likewise
	changed      bool               // the next flush has a summary to save
	own          summary            // the last that is durable
	others       map[string]summary
	since        trust.Time // summary.Since of the next one
	gapCounts    map[gapSource]int
	expired      map[row.Kind]trust.Time // the last second of what has expired
	moved        moved                   // replaced by maintain, which reads it without mu
	database     databaseState
	leavingUntil time.Time

	// Anyone can cause records of verdicts. They have their own quota, so that they cannot stop the
	// answers to queries.
	verdicts, queries intake
}

// Open opens the store in cfg.Dir. If that fails, it logs the error and returns a Manager that
// stores nothing, so the node can run.
func Open(cfg Config) *Manager {
	m := new(Manager)
	m.open(cfg)
	return m
}

func (m *Manager) open(cfg Config) {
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

	*m = Manager{
		cfg:       cfg,
		store:     local.Open(cfg.Files(), cfg.Dir, cfg.Logger),
		metrics:   newMetrics(),
		sendNow:   make(chan struct{}, 1),
		moveNow:   make(chan struct{}, 1),
		losses:    map[loss]period{},
		gapCounts: map[gapSource]int{},
		expired:   map[row.Kind]trust.Time{},
	}
	m.closing, m.cancel = context.WithCancel(context.Background())
	if cfg.MaxBytes == 0 {
		usage, _ := cfg.FS.GetDiskUsage(cfg.Dir) // zero if unknown
		m.cfg.MaxBytes = cmp.Or(int64(usage.TotalBytes/4), 4<<30)
	}

	m.resume()
	m.flush(true)
}

// resume loads the summaries that the previous process saved, or gives a new store its random
// identity. It also accounts for two kinds of loss.
//
// A new store in a cluster that has run before may replace one that was lost, so it claims nothing
// about the time before now (summary.Since). The claim is extended when a member reports an earlier
// time.
//
// A store that was not closed cleanly has lost the records that were still queued in memory. Nobody
// knows whose they were, so every province gets a gap from the last saved summary until now.
func (m *Manager) resume() {
	last := saved{Others: map[string]summary{}}
	err := errors.Join(
		m.store.Load(savedName, &last),
		m.store.Load(movedName, &m.moved),
		m.store.Load(expiredName, &m.expired),
	)
	if err != nil && m.store.Err() == nil { // it then counts as a new store, whose past is a gap
		m.cfg.Logger.Error("cannot read the summaries of the record store", "error", err)
		last = saved{Others: map[string]summary{}}
	}

	m.own = last.Own
	m.others = last.Others
	if m.own.Number == 0 {
		m.own.Store = rand.Int64()
		if m.cfg.Joined || m.cfg.Registry.View().National != nil { // the cluster may have given verdicts before
			m.own.Since = m.now()
		}
	} else if !m.store.Clean() {
		for _, home := range m.homes() {
			m.losses[loss{home, gapCrash}] = period{min(m.own.Made, m.now()).Add(-verdictTime), m.now()}
		}
	}

	m.own.Node = m.cfg.Node
	m.own.Run = rand.Int64()
	m.own.Resumed = m.own.Number
	m.since = m.own.Since
}

func (m *Manager) now() trust.Time { return trust.TimeOf(m.cfg.Clock()) }

// retention returns how long records of a kind are kept. A gap may stand for records of either
// other kind.
func (m *Manager) retention(kind row.Kind) time.Duration {
	if kind == row.Verdicts {
		return m.cfg.Keep
	}

	return max(m.cfg.Keep, m.cfg.KeepQueries)
}

// start returns the start of a kind's retention period.
func (m *Manager) start(kind row.Kind) trust.Time { return m.now().Add(-m.retention(kind)) }

// begin registers a use of the store, for which Close waits until done is called. Close ends the
// returned context, so that it need not wait for a node or a database that hangs.
func (m *Manager) begin(ctx context.Context) (_ context.Context, done func(), _ error) {
	m.mu.Lock()
	defer m.mu.Unlock()

	if m.closing.Err() != nil {
		return nil, nil, errClosed
	}

	m.running.Add(1)
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(m.closing, cancel)
	return ctx, func() {
		stop()
		cancel()
		m.running.Done()
	}, nil
}

// Run writes queued records, delivers those of other provinces, moves the rest to the database and
// enforces the limits, until ctx ends or the Manager is closed.
func (m *Manager) Run(ctx context.Context, to Provinces) error {
	ctx, done, closed := m.begin(ctx)
	if closed == nil {
		defer done()

		var group sync.WaitGroup
		group.Go(func() { m.sendAll(ctx, to) })
		group.Go(func() { m.maintain(ctx) })
		group.Go(func() {
			every(ctx, flushInterval, nil, func() {
				m.noteRemovals()
				m.flush(false)
			})
		})

		_ = feature.Poll(ctx, exchangeInterval, func(ctx context.Context) bool { // it returns nil
			responses, missing := m.exchange(ctx, nil)
			return len(responses) > 0 && len(missing) == 0
		})

		group.Wait()
	}

	return nil
}

// every calls f after each interval and after each wake of early, which may be nil, until ctx ends.
func every(ctx context.Context, interval time.Duration, early <-chan struct{}, f func()) {
	pace := time.NewTicker(interval)
	defer pace.Stop()
	for {
		select {
		case <-pace.C:
		case <-early:
		case <-ctx.Done():
			return
		}

		f()
	}
}

func wake(early chan<- struct{}) {
	select {
	case early <- struct{}{}:
	default:
	}
}

// Close cancels the running operations, writes the queue and closes the store. Rows that wait for
// the database stay on the disk for the next run. It waits at most three seconds for the disk, and
// one for the database's connections. It is idempotent.
func (m *Manager) Close() error {
	m.mu.Lock()
	was := m.closing.Err()
	m.cancel()
	m.mu.Unlock()
	if was != nil {
		return nil
	}

	if m.cfg.Database != nil {
		defer m.cfg.Database.Close()
	}

	idle := make(chan bool, 1)
	go func() {
		m.running.Wait()
		idle <- m.flush(true)
	}()

	late := time.NewTimer(closeWithin)
	defer late.Stop()

	select {
	case clean := <-idle:
		return m.store.Close(clean)
	case <-late.C:
		return errors.New("closing the records of use: they are still being written")
	}
}
