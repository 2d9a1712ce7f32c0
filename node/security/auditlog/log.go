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
	maxQueued    = 16 << 20 // bytes of waiting look-ups; anonymous ones get half, and changes twice as much
	queuedBytes  = 240      // of memory that a waiting entry needs beyond its size
	flushBytes   = 750      // of a signature's line and the frame of a block, rounded up
	commitWithin = 5 * time.Second
)

// Config holds the settings and dependencies of a Log. Only HighWaterMark and Secret are optional.
type Config struct {
	Dir           string // one process at a time may use it
	Name          string // province/node
	Checkpoint    string // file outside Dir that receives the latest signature
	HighWaterMark Witness
	Key           *sm2sig.PrivateKey
	Readers       []*sm2sig.PublicKey

	Keep      time.Duration // at least MinKeep
	Anonymous int64         // bytes a day for the entries of anonymous clients
	MinFree   uint64        // bytes of the disk that look-ups leave free; anonymous entries leave twice as much

	Free         func() uint64 // returns the free bytes of the disk
	Now          func() trust.Time
	ClockInDoubt func() bool // suspends expiry
	Logger       *slog.Logger
	// Secret reports whether an item of Entry.About holds a bearer secret that a client put into
	// the wrong field. Only its kind is kept.
	Secret func(kind, value string) bool

	sync func(*os.File) error // tests replace it
}

// A Log writes a node's audit log. It is safe for concurrent use.
type Log struct {
	cfg               Config
	lookups, refusals *rate.Limiter // bytes of anonymous entries; apart, so that a busy counter hides no failed sign-in
	wake, done        chan struct{}
	stop              context.CancelFunc

	mu      sync.Mutex
	next    *group
	omitted map[source]uint64 // since the last summary
	free    uint64
	latest  []byte // the last durable signature
	state   State
}

// A group is the entries that share one write and one signature.
type group struct {
	entries []Entry
	bytes   int
	named   bool // an entry is not anonymous
	done    chan struct{}
	err     error // set before done is closed
}

type source struct{ action, who string }

// Open continues or creates a log. It does not fail for tampering, a full disk or an unavailable
// key: it records and reports them.
func Open(cfg Config) (*Log, error) {
	if cfg.Keep < MinKeep || len(cfg.Readers) == 0 {
		return nil, errors.New("an audit log needs a reader and a retention of at least 180 days")
	}

	if cfg.sync == nil {
		cfg.sync = (*os.File).Sync
	}

	if err := errors.Join(os.MkdirAll(cfg.Dir, 0o700), atomicfile.SyncDir(filepath.Dir(cfg.Dir))); err != nil {
		return nil, err
	}

	daily := func(bytes int64) *rate.Limiter { return rate.NewLimiter(rate.Limit(bytes)/(24*3600), int(bytes/2)) }
	l := &Log{
		cfg:      cfg,
		lookups:  daily(cfg.Anonymous * 3 / 4),
		refusals: daily(cfg.Anonymous / 4),
		free:     cfg.Free(),
		wake:     make(chan struct{}, 1),
		done:     make(chan struct{}),
		next:     &group{done: make(chan struct{})},
		omitted:  map[source]uint64{},
	}
	f := &flusher{Log: l, w: writer{cfg: &l.cfg}}
	found, err := f.w.resume()
	if err != nil {
		return nil, err
	}

	if l.state.Tampered = found.Err() != nil; l.state.Tampered {
		cfg.Logger.Error("the audit log was tampered with", "error", found.Err())
	}

	f.flush()
	f.saveCheckpoint()
	var ctx context.Context
	ctx, l.stop = context.WithCancel(context.Background())
	go f.run(ctx)
	return l, nil
}

// Add records a look-up or a refusal. It neither blocks nor fails. If a quota, the queue or the
// disk has no room, the log only counts the entry. The caller must not change e.About afterwards.
func (l *Log) Add(e Entry) {
	e.withhold(l.cfg.Secret)
	e.Time = l.cfg.Now()
	size := e.size()
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.admit(&e, size) {
		l.enqueue(&e, size)
		if l.next.bytes > maxQueued/16 && !l.state.Unwritable {
			l.requestFlush()
		}
	}
}

// Begin records that a change is about to happen, so that a crash cannot hide it. The caller must
// not make the change if Begin fails. Anonymous entries count against the quota of refusals.
func (l *Log) Begin(e Entry) error {
	e.Outcome = Begun
	l.mu.Lock()
	unwritable := l.state.Unwritable
	skip := !unwritable && e.Who == "" && !l.admit(&e, e.size()+flushBytes)
	l.mu.Unlock()
	switch {
	case unwritable:
		return ErrUnavailable
	case skip:
		return nil
	}

	return l.Commit(e)
}

// Commit returns when e is durable, and signed unless the key is unavailable or slow. It ignores
// quotas, so the action must have been authorized. It returns ErrUnavailable if the disk fails or
// takes over five seconds.
func (l *Log) Commit(e Entry) error {
	g, writable := l.submit(&e)
	if !writable {
		return ErrUnavailable
	}

	select {
	case <-g.done:
		if g.err != nil {
			return fmt.Errorf("%w: %w", ErrUnavailable, g.err)
		}

		return nil
	case <-time.After(commitWithin):
		return ErrUnavailable
	}
}

// Announce is Commit without waiting.
func (l *Log) Announce(e Entry) { l.submit(&e) }

func (l *Log) submit(e *Entry) (g *group, writable bool) {
	e.withhold(l.cfg.Secret)
	e.Time = l.cfg.Now()
	size := e.size()
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.next.bytes >= 2*maxQueued {
		l.omit(e)
		return nil, false
	}

	l.enqueue(e, size)
	if l.state.Unwritable {
		return nil, false
	}

	l.requestFlush()
	return l.next, true
}

// admit applies the limits, and counts an entry that exceeds one. The caller holds mu, as for omit
// and enqueue.
func (l *Log) admit(e *Entry, size int) bool {
	ok := l.next.bytes < maxQueued && l.free >= l.cfg.MinFree
	if e.Who == "" {
		quota := l.lookups
		if e.Refused || e.Outcome == Begun {
			quota = l.refusals
		}

		ok = l.next.bytes < maxQueued/2 && l.free >= 2*l.cfg.MinFree && quota.AllowN(time.Now(), size)
	}

	if !ok {
		l.omit(e)
	}

	return ok
}

func (l *Log) omit(e *Entry) {
	l.omitted[source{e.Action, e.Who}]++
	if e.Who == "" {
		l.state.OmittedAnonymous++
	} else {
		l.state.OmittedNamed++
	}
}

func (l *Log) enqueue(e *Entry, size int) {
	g := l.next
	g.entries = append(g.entries, *e)
	g.bytes = g.bytes + size + queuedBytes
	g.named = g.named || e.Who != ""
}

func (l *Log) requestFlush() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// Checkpoint returns the latest signature, for an auditor to keep. It returns nil if this process
// has none yet.
func (l *Log) Checkpoint() []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.latest
}

// Close writes the waiting entries and a signed stop line. It logs failures, waits at most ten
// seconds, and is idempotent.
func (l *Log) Close() {
	l.stop()
	select {
	case <-l.done:
	case <-time.After(2 * commitWithin):
	}
}
