// Package records stores usage records (用证记录): when and in which province a credential was verified
// or queried, at whose request, and with what result. Issuing authorities use them to see where
// their credentials were used, and holders see their own through their province's platform. A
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
// Records belong to the credential's home province. A node that verified another province's
// credential keeps the record only until a node of that province has acknowledged it. In the home
// province, a record stays on the node that received it, or moves from there to PostgreSQL if the
// province has one. A search asks all nodes. Age and size are bounded.
//
// # How records survive the loss of a disk
//
// Each node sends what it stores to the next member of its cluster, in the background (copysend.go).
// That member, the holder, keeps the copies apart from its own records, and includes them in
// searches. Once the original store is known to be gone, the holder adopts the copies as its own
// records, which are then copied in turn (copyhold.go).
//
// # How losses are reported
//
// Records can still be lost, and an empty result must not be mistaken for "never used". So every
// search result lists gaps: the periods in which records may be missing. A node that knows of a
// loss, such as a full queue, a crash or an eviction, writes a gap record, which is stored and
// delivered like any other (gaps.go). A node that has lost its disk cannot report that itself, so
// the members of a cluster keep a summary of the period that each other's store covers
// (members.go), and report the part of it for which no copies exist (loststores.go). Each node also
// counts its writes to PostgreSQL, and so notices when the database was restored from a backup
// (database.go).
//
// # Refusals
//
// The home province also counts the records of licences that were turned away for a reason that it
// can repair (refusalcounts.go). For this, a file from an unlisted signer leaves a record too, which
// names only the authority that the file points to (refusals.go).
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
	// maxPendingRecords bounds the records that wait to be written.
	maxPendingRecords = 1 << 16
	// cleanupInterval is how often the limits on age and size are enforced.
	cleanupInterval = 10 * time.Minute
	// closeTimeout bounds the wait for running writes in Close.
	closeTimeout = 3 * time.Second
	// maxClockSkew is how far another province's clock may be ahead.
	maxClockSkew = 10 * time.Minute
)

var errClosed = errors.New("the usage record store is closed")

// A Registry provides the cluster's state.
type Registry interface {
	View() *registry.View // the most recently applied view; never nil
}

// Config configures a Manager.
type Config struct {
	// Dir is used only for records. It is created with mode 0700.
	Dir string
	// LocalProvince is empty on a mirror, where all records are queued for delivery.
	LocalProvince trust.Province
	// NodeID is this node's ID in its cluster.
	NodeID string
	// JoinedExistingCluster is true if the cluster was running before this node was added.
	JoinedExistingCluster bool
	// VerdictRetention is how long the record of a verdict is kept.
	VerdictRetention time.Duration
	// QueryRetention is how long the record of a query is kept. VerdictRetention applies instead if
	// it is longer.
	QueryRetention time.Duration
	// MaxBytes limits the uncompressed size of the query records and, separately, of the verdict
	// records. Both include the copies of other nodes' records. Zero means a quarter of the disk.
	MaxBytes int64
	// SendInterval is the time between delivery attempts.
	SendInterval time.Duration
	Registry     Registry
	Members      Members         // nil if there are no other nodes
	Database     *postgres.Store // may be nil; the Manager closes it
	Logger       *slog.Logger
	Clock        func() time.Time // defaults to time.Now
	// While ClockInDoubt returns true, nothing expires and no deliveries are accepted. It may be
	// nil.
	ClockInDoubt func() bool
	FS           vfs.FS       // defaults to the operating system's file system
	StorageKeys  *atrest.Keys // if nil, the store is not encrypted
}

// FileStorage describes how the records are stored.
func (c Config) FileStorage() cryptfs.Database {
	return cryptfs.Database{BaseFS: c.FS, Keys: c.StorageKeys, Name: "records"}
}

// A Manager keeps the records of one node. Its methods are safe for concurrent use.
type Manager struct {
	cfg     Config
	store   *local.Store
	metrics *metrics

	deliveryWakeCh, maintenanceWakeCh chan struct{} // wake runDelivery and runMaintenance early

	closeCtx context.Context // canceled under mu by Close
	cancel   context.CancelFunc
	// activeOps counts the users of the store. It is incremented only under mu, before closeCtx is
	// done.
	activeOps sync.WaitGroup

	flushMu     sync.Mutex         // serialises flushes; acquired before mu
	spareBuf    []wire.UsageRecord // reused as pendingRecords by the next flush
	lastFlushAt time.Time

	mu              sync.Mutex
	pendingRecords  []wire.UsageRecord // not written yet
	pendingRefusals []wire.UsageRecord // likewise, but they do not count towards maxPendingRecords
	refusalBudget   refusalBudget
	pendingLosses   map[lossKey]period // not written as gaps yet
	summaryDirty    bool               // the next flush has a summary to save
	localSummary    storeSummary       // the latest durable summary
	memberSummaries map[string]storeSummary
	lostStores      []lostStore // their gaps are not settled yet
	accountedSince  trust.Time  // for the next summary
	awaitsSummaries bool        // the store is new, and has not yet had the summaries of all members
	gapCounts       map[gapCountKey]int
	expiredUntil    map[row.Kind]trust.Time // the last second of the expired period
	dbWriteHistory  dbWriteHistory          // replaced by runMaintenance, which reads it without mu
	dbState         databaseState
	leavingUntil    time.Time

	// Anyone can cause verdict records to be written. They have a separate quota, so that they
	// cannot prevent queries from being answered.
	verdictQuota, queryQuota quotaTracker

	refusalCounts refusalCounts
	copySender    copySender
	heldCopies    heldCopies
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
		cfg.Members = noMembers{}
	}

	*m = Manager{
		cfg:               cfg,
		store:             local.Open(cfg.FileStorage(), cfg.Dir, cfg.Logger),
		metrics:           newMetrics(),
		deliveryWakeCh:    make(chan struct{}, 1),
		maintenanceWakeCh: make(chan struct{}, 1),
		pendingLosses:     map[lossKey]period{},
		gapCounts:         map[gapCountKey]int{},
		expiredUntil:      map[row.Kind]trust.Time{},
	}
	m.closeCtx, m.cancel = context.WithCancel(context.Background())
	if cfg.MaxBytes == 0 {
		usage, _ := cfg.FS.GetDiskUsage(cfg.Dir) // zero if unknown
		m.cfg.MaxBytes = cmp.Or(int64(usage.TotalBytes/4), 4<<30)
	}

	m.loadState()
	m.loadRefusalCounts()
	m.loadCopyProgress()
	m.loadHeldCopies()
	m.flush(true)
}

// loadState loads the summaries that the previous process saved, or gives a new store its random
// identity. It also accounts for two kinds of loss.
//
// A new store in a cluster that has run before may replace one that was lost, so it claims nothing
// about the time before now (storeSummary.AccountedSince). See updateAccountedSince for how that
// claim changes.
//
// A store that was not closed cleanly has lost the records that were still queued in memory. Nobody
// knows whose they were, so every province gets a gap from the last saved summary until now.
func (m *Manager) loadState() {
	summaries := savedSummaries{Members: map[string]storeSummary{}}
	err := errors.Join(
		m.store.LoadMetadata(summariesKey, &summaries),
		m.store.LoadMetadata(lostStoresKey, &m.lostStores),
		m.store.LoadMetadata(dbWriteHistoryKey, &m.dbWriteHistory),
		m.store.LoadMetadata(expiredUntilKey, &m.expiredUntil),
	)
	if err != nil && m.store.Err() == nil { // The store is then treated as new, and its past becomes a gap.
		m.cfg.Logger.Error("cannot read the summaries of the record store", "error", err)
		summaries = savedSummaries{Members: map[string]storeSummary{}}
	}

	m.localSummary = summaries.Local
	m.memberSummaries = summaries.Members
	if m.localSummary.Seq == 0 {
		m.localSummary.StoreID = rand.Int64()
		// The cluster may have given verdicts before.
		if m.cfg.JoinedExistingCluster || m.cfg.Registry.View().National != nil {
			m.localSummary.AccountedSince = m.now()
			m.awaitsSummaries = true
		}
	} else if !m.store.WasClosedCleanly() {
		for _, home := range m.homeProvinces() {
			m.pendingLosses[lossKey{home, gapCrash}] = period{
				min(m.localSummary.CreatedAt, m.now()).Add(-maxVerdictDelay),
				m.now(),
			}
		}
	}

	m.localSummary.NodeID = m.cfg.NodeID
	m.localSummary.RunID = rand.Int64()
	m.localSummary.ResumedSeq = m.localSummary.Seq
	m.accountedSince = m.localSummary.AccountedSince
}

func (m *Manager) now() trust.Time { return trust.TimeOf(m.cfg.Clock()) }

// retention returns how long records of a kind are kept. A gap may stand for records of either
// other kind.
func (m *Manager) retention(kind row.Kind) time.Duration {
	if kind == row.KindVerdict {
		return m.cfg.VerdictRetention
	}

	return max(m.cfg.VerdictRetention, m.cfg.QueryRetention)
}

// retentionStart returns the start of a kind's retention period.
func (m *Manager) retentionStart(kind row.Kind) trust.Time { return m.now().Add(-m.retention(kind)) }

// beginOp registers an operation on the store, which Close waits for until done is called. Close
// cancels the returned context, so that it does not have to wait for a node or a database that
// hangs.
func (m *Manager) beginOp(ctx context.Context) (_ context.Context, done func(), _ error) {
	m.mu.Lock()
	defer m.mu.Unlock()

	if m.closeCtx.Err() != nil {
		return nil, nil, errClosed
	}

	m.activeOps.Add(1)
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(m.closeCtx, cancel)
	return ctx, func() {
		stop()
		cancel()
		m.activeOps.Done()
	}, nil
}

// Run writes and copies queued records, delivers those of other provinces, moves the rest to the
// database and enforces the limits, until ctx is done or the Manager is closed.
func (m *Manager) Run(ctx context.Context, deliverer Deliverer) error {
	ctx, done, err := m.beginOp(ctx)
	if err == nil {
		defer done()

		var wg sync.WaitGroup
		wg.Go(func() { m.runDelivery(ctx, deliverer) })
		wg.Go(func() { m.runMaintenance(ctx) })
		wg.Go(func() { m.runCopying(ctx) })
		wg.Go(func() { runEvery(ctx, flushInterval, nil, func() { m.settleLostStores(ctx) }) })
		wg.Go(func() {
			runEvery(ctx, flushInterval, nil, func() {
				m.handleRemovedMembers()
				m.flush(false)
			})
		})

		_ = feature.Poll(ctx, summaryExchangeInterval, func(ctx context.Context) bool { // Poll always returns nil
			responses, missingIDs := m.exchangeWithMembers(ctx, nil)
			return len(responses) > 0 && len(missingIDs) == 0
		})

		wg.Wait()
	}

	return nil
}

// runEvery calls f after each interval and whenever wakeCh is signalled, until ctx is done. wakeCh
// may be nil.
func runEvery(ctx context.Context, interval time.Duration, wakeCh <-chan struct{}, f func()) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-wakeCh:
		case <-ctx.Done():
			return
		}

		f()
	}
}

func wake(wakeCh chan<- struct{}) {
	select {
	case wakeCh <- struct{}{}:
	default:
	}
}

// Close cancels the running operations, writes the queue and closes the store. Rows that wait for
// the database stay on the disk for the next run. Close waits at most three seconds for the disk,
// and one second for the database's connections. It is idempotent.
func (m *Manager) Close() error {
	m.mu.Lock()
	closedErr := m.closeCtx.Err()
	m.cancel()
	m.mu.Unlock()
	if closedErr != nil {
		return nil
	}

	if m.cfg.Database != nil {
		defer m.cfg.Database.Close()
	}

	flushedCh := make(chan bool, 1)
	go func() {
		m.activeOps.Wait()
		flushedCh <- m.flush(true)
	}()

	timeout := time.NewTimer(closeTimeout)
	defer timeout.Stop()

	select {
	case isFlushed := <-flushedCh:
		return m.store.Close(isFlushed)
	case <-timeout.C:
		return errors.New("closing the usage record store: records are still being written")
	}
}
