package auditlog

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/hutong-project/hutong/node/base/atomicfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

// ErrUnavailable is returned when an entry is not known to be durable. It may still be written later.
var ErrUnavailable = errors.New("the audit log cannot be written")

const (
	maxQueuedBytes      = 16 << 20 // for lookups; anonymous lookups get half as much, and changes twice as much
	queuedEntryOverhead = 240      // bytes of memory that a queued entry needs beyond its size
	flushOverhead       = 750      // bytes for a signature line and a block's framing, rounded up
	commitTimeout       = 5 * time.Second
)

// Config holds the settings and dependencies of a Log. Only HighWaterMark and IsSecret are
// optional.
type Config struct {
	Dir            string // one process at a time may use it
	LogName        string // province/node
	CheckpointFile string // file outside Dir that receives the latest signature
	HighWaterMark  Witness
	SigningKey     *sm2sig.PrivateKey
	ReaderKeys     []*sm2sig.PublicKey

	Retention            time.Duration // at least MinRetention
	AnonymousBytesPerDay int64         // the quota for entries from anonymous clients
	MinFreeBytes         uint64        // disk space that lookups leave free; anonymous entries leave twice as much

	FreeBytes    func() uint64 // returns the free disk space
	Now          func() trust.Time
	ClockInDoubt func() bool // suspends expiry
	Logger       *slog.Logger
	// IsSecret reports whether an item of Entry.About holds a bearer secret that a client put into
	// the wrong field. Only its kind is kept.
	IsSecret func(kind, value string) bool

	syncFile func(*os.File) error // tests replace it
}

// A Log writes a node's audit log. It is safe for concurrent use.
type Log struct {
	cfg Config
	// These limit the bytes of anonymous entries. They are separate, so that a busy service counter
	// cannot hide a failed sign-in.
	anonymousLookupQuota, anonymousRefusalQuota *rate.Limiter
	wakeCh, done                                chan struct{}
	stop                                        context.CancelFunc

	mu                   sync.Mutex
	pendingBatch         *entryBatch
	omittedCounts        map[omittedKey]uint64 // since the last summary
	freeBytes            uint64
	lastDurableSignature []byte
	state                State
}

// An entryBatch holds the entries that share one write and one signature.
type entryBatch struct {
	entries               []Entry
	byteCount             int
	hasAuthenticatedEntry bool // at least one entry is not anonymous
	done                  chan struct{}
	err                   error // set before done is closed
}

type omittedKey struct{ action, principal string }

// Open continues or creates a log. It does not fail for tampering, a full disk or an unavailable
// key: it records and reports them.
func Open(cfg Config) (*Log, error) {
	if cfg.Retention < MinRetention || len(cfg.ReaderKeys) == 0 {
		return nil, errors.New("an audit log requires at least one reader and a retention of at least 180 days")
	}

	if cfg.syncFile == nil {
		cfg.syncFile = (*os.File).Sync
	}

	if err := os.MkdirAll(cfg.Dir, 0o700); err != nil {
		return nil, err
	}

	if err := atomicfile.SyncDir(filepath.Dir(cfg.Dir)); err != nil {
		return nil, err
	}

	newDailyQuota := func(bytes int64) *rate.Limiter {
		return rate.NewLimiter(rate.Limit(bytes)/(24*3600), int(bytes/2))
	}

	l := &Log{
		cfg:                   cfg,
		anonymousLookupQuota:  newDailyQuota(cfg.AnonymousBytesPerDay * 3 / 4),
		anonymousRefusalQuota: newDailyQuota(cfg.AnonymousBytesPerDay / 4),
		freeBytes:             cfg.FreeBytes(),
		wakeCh:                make(chan struct{}, 1),
		done:                  make(chan struct{}),
		pendingBatch:          &entryBatch{done: make(chan struct{})},
		omittedCounts:         map[omittedKey]uint64{},
	}
	f := &flusher{Log: l, writer: writer{cfg: &l.cfg}}
	report, err := f.writer.resume()
	if err != nil {
		return nil, err
	}

	if l.state.Tampered = report.Err() != nil; l.state.Tampered {
		cfg.Logger.Error("the audit log was tampered with", "error", report.Err())
	}

	f.flush()
	f.saveCheckpoint()
	var ctx context.Context
	ctx, l.stop = context.WithCancel(context.Background())
	go f.run(ctx)
	return l, nil
}

// Add records a lookup or a refusal. It neither blocks nor fails. If a quota, the queue or the disk
// has no room, the log only counts the entry. The caller must not change e.About afterwards.
func (l *Log) Add(e Entry) {
	e.redactSecrets(l.cfg.IsSecret)
	e.Time = l.cfg.Now()
	size := e.estimateSize()
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.admitOrOmit(&e, size) {
		l.enqueue(&e, size)
		if l.pendingBatch.byteCount > maxQueuedBytes/16 && !l.state.Unwritable {
			l.requestFlush()
		}
	}
}

// BeginChange records that a change is about to happen, so that a crash cannot hide it. The caller
// must not make the change if BeginChange fails. Anonymous entries count against the quota of
// refusals.
func (l *Log) BeginChange(e Entry) error {
	e.Outcome = OutcomeBegun
	l.mu.Lock()
	unwritable := l.state.Unwritable
	isOmitted := !unwritable && e.Who == "" && !l.admitOrOmit(&e, e.estimateSize()+flushOverhead)
	l.mu.Unlock()
	switch {
	case unwritable:
		return ErrUnavailable
	case isOmitted:
		return nil
	}

	return l.Commit(e)
}

// Commit returns when e is durable, and signed unless the key is unavailable or slow. It ignores
// quotas, so the action must have been authorized. It returns ErrUnavailable if the disk fails or
// takes over five seconds.
func (l *Log) Commit(e Entry) error {
	batch, writable := l.enqueueForCommit(&e)
	if !writable {
		return ErrUnavailable
	}

	select {
	case <-batch.done:
		if batch.err != nil {
			return fmt.Errorf("%w: %w", ErrUnavailable, batch.err)
		}

		return nil
	case <-time.After(commitTimeout):
		return ErrUnavailable
	}
}

// CommitAsync is like Commit, but does not wait.
func (l *Log) CommitAsync(e Entry) { l.enqueueForCommit(&e) }

func (l *Log) enqueueForCommit(e *Entry) (batch *entryBatch, writable bool) {
	e.redactSecrets(l.cfg.IsSecret)
	e.Time = l.cfg.Now()
	size := e.estimateSize()
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.pendingBatch.byteCount >= 2*maxQueuedBytes {
		l.countOmitted(e)
		return nil, false
	}

	l.enqueue(e, size)
	if l.state.Unwritable {
		return nil, false
	}

	l.requestFlush()
	return l.pendingBatch, true
}

// admitOrOmit reports whether e is within the limits, and counts it as omitted if not. The caller
// must hold mu, as it must for countOmitted and enqueue.
func (l *Log) admitOrOmit(e *Entry, size int) bool {
	ok := l.pendingBatch.byteCount < maxQueuedBytes && l.freeBytes >= l.cfg.MinFreeBytes
	if e.Who == "" {
		quota := l.anonymousLookupQuota
		if e.Refused || e.Outcome == OutcomeBegun {
			quota = l.anonymousRefusalQuota
		}

		ok = l.pendingBatch.byteCount < maxQueuedBytes/2 && l.freeBytes >= 2*l.cfg.MinFreeBytes &&
			quota.AllowN(time.Now(), size)
	}

	if !ok {
		l.countOmitted(e)
	}

	return ok
}

func (l *Log) countOmitted(e *Entry) {
	l.omittedCounts[omittedKey{e.Action, e.Who}]++
	if e.Who == "" {
		l.state.OmittedAnonymous++
	} else {
		l.state.OmittedAuthenticated++
	}
}

func (l *Log) enqueue(e *Entry, size int) {
	batch := l.pendingBatch
	batch.entries = append(batch.entries, *e)
	batch.byteCount = batch.byteCount + size + queuedEntryOverhead
	batch.hasAuthenticatedEntry = batch.hasAuthenticatedEntry || e.Who != ""
}

func (l *Log) requestFlush() {
	select {
	case l.wakeCh <- struct{}{}:
	default:
	}
}

// Checkpoint returns the latest signature, for an auditor to keep. It returns nil if this process
// has none yet.
func (l *Log) Checkpoint() []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lastDurableSignature
}

// Close writes the waiting entries and a signed stop line. It logs failures, waits at most ten
// seconds, and is idempotent.
func (l *Log) Close() {
	l.stop()
	select {
	case <-l.done:
	case <-time.After(2 * commitTimeout):
	}
}
