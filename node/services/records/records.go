// Package records stores records of use: when and in which province a credential was verified, at whose request, and with what result.
// Issuing authorities use them to see where their credentials were used. Holders see their own through their home platform.
//
// A verdict never waits for a record or fails because of one. A record identifies the credential only by its subject and says nothing
// about the presenter. Records are stored in the credential's home province, and elsewhere only until delivery. Delivered records are
// durable and deduplicated. Age and size are bounded. A full queue, a full disk or a crash can lose records; a metric counts the first
// two.
//
// See docs/integrate/records.md for access, docs/formats/federation.md for the protocol, and docs/decisions/0009-records-of-use.md for the
// reasons.
package records

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/hutong-project/hutong/consensus/storage/cryptfs"
	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm4/atrest"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/verdict"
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
	Dir       string         // used only for records; created with mode 0700
	Own       trust.Province // empty at a mirror, where all records wait for delivery
	Node      string         // this node's id in its cluster
	Keep      time.Duration  // how long a record is kept
	MaxBytes  int64          // approximate limit on disk, for the records of questions and for all others
	SendEvery time.Duration  // interval between delivery attempts
	Registry  Registry
	Logger    *slog.Logger
	Clock     func() time.Time // nil: time.Now
	FS        vfs.FS           // nil: the system's
	Keys      *atrest.Keys     // encrypt the store; nil: plain
	// Stored, if set, is called concurrently with records of verdicts once they are durable here: this node's, its mirrors' and other
	// provinces'. A repeated delivery repeats them. It must not keep the slice.
	Stored func([]wire.Use)
}

// Files describes how the records are stored.
func (c Config) Files() cryptfs.Database {
	return cryptfs.Database{Disk: c.FS, Keys: c.Keys, Name: "records"}
}

// A Keeper keeps the records of one node. Its methods are safe for concurrent use.
type Keeper struct {
	cfg     Config
	store   *store
	metrics *metrics

	mu      sync.Mutex
	pending []wire.Use // not written yet
	lost    int        // dropped since the last write because pending was full

	closed  bool
	running sync.WaitGroup // users of the store; grows only while !closed

	oldest sync.Map // owner → trust.Time of its oldest waiting record

	// Anyone can cause records of verdicts. They have their own quota, so that they cannot stop the answers to questions.
	verdicts, questions intake
}

// Open opens the store in cfg.Dir. If that fails, it logs the error and returns a Keeper that stores nothing, so the node can run.
func Open(cfg Config) *Keeper {
	if cfg.FS == nil {
		cfg.FS = vfs.Default
	}
	if cfg.Clock == nil {
		cfg.Clock = time.Now
	}
	if cfg.Stored == nil {
		cfg.Stored = func([]wire.Use) {}
	}
	return &Keeper{cfg: cfg, store: openStore(cfg.Files(), cfg.Dir, cfg.Logger), metrics: newMetrics()}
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

// Judged queues a record of a verdict without blocking. asker is the authority whose access token came with the request, or "".
// Verdicts without a proven issuer leave no record, because a forgery can name anyone.
func (k *Keeper) Judged(v *verdict.Verdict, asker string) {
	if v.Issuer == nil || v.Subject.IsZero() {
		return
	}
	u := wire.Use{
		Time: v.EvaluatedAt, Verifier: k.cfg.Own, Asker: asker, Home: v.Issuer.Province, Authority: v.Issuer.Authority,
		Subject: v.Subject, Result: results[v.Result],
	}
	if u.Verifier == "" { // at a mirror: its home node sets the verifier, and would not believe an asker
		u.Verifier, u.Asker = u.Home, ""
	}
	if v.Disclosed() {
		u.Reasons = []string{disclosureMark}
	}
	for _, r := range v.Reasons[:min(len(v.Reasons), wire.MaxUseReasons-len(u.Reasons))] {
		u.Reasons = append(u.Reasons, string(r.Code))
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.pending) >= maxPending {
		k.lost++
		return
	}
	k.pending = append(k.pending, u)
}

// disclosureMark is the first reason in the record of a verdict that disclosed the credential. No verdict has this reason.
const disclosureMark = "disclosed"

var results = map[verdict.Result]wire.UseResult{
	verdict.Valid: wire.UseValid, verdict.Invalid: wire.UseInvalid, verdict.Indeterminate: wire.UseIndeterminate,
}

// Run writes queued records, delivers those of other provinces and enforces the limits. It flushes the queue when ctx ends.
func (k *Keeper) Run(ctx context.Context, to Provinces) error {
	if !k.begin() {
		return nil
	}
	defer k.running.Done()
	var group sync.WaitGroup
	defer group.Wait()
	group.Go(func() { k.sendAll(ctx, to) })
	group.Go(func() { k.cleanupLoop(ctx) })
	pace := time.NewTicker(flushInterval)
	defer pace.Stop()
	var spare []wire.Use
	for {
		select {
		case <-pace.C:
			spare = k.write(spare)
		case <-ctx.Done():
			k.write(spare)
			return nil
		}
	}
}

// write writes the pending records in one batch. The empty slice spare becomes the new queue, and the old one is returned for reuse.
func (k *Keeper) write(spare []wire.Use) []wire.Use {
	k.mu.Lock()
	group, lost := k.pending, k.lost
	k.pending, k.lost = spare, 0
	k.mu.Unlock()
	k.metrics.lose(lostQueue, lost)
	if len(group) > 0 {
		for i := range group {
			_, _ = rand.Read(group[i].ID[:]) // never fails: crypto/rand stops the program instead
		}
		group = k.wellFormed(group)
		if err := k.store.add(group, k.keptOrWaiting()); err != nil {
			lost += len(group)
			k.metrics.lose(lostDisk, len(group))
			k.cfg.Logger.Debug("writing records of use", "error", err)
		} else {
			k.metrics.events.WithLabelValues(eventWritten).Add(float64(len(group)))
			k.cfg.Stored(group)
		}
	}
	if lost > 0 {
		k.cfg.Logger.Warn("records of use are lost; no verdict is affected", "records", lost)
	}
	clear(group)
	return group[:0]
}

// wellFormed drops malformed records. A single one would block all deliveries to its province.
func (k *Keeper) wellFormed(group []wire.Use) []wire.Use {
	good := slices.DeleteFunc(group, func(u wire.Use) bool { return u.Check() != nil })
	k.metrics.lose(lostRefused, len(group)-len(good))
	return good
}

// keepsFor returns a function that reports whether this cluster now keeps the records of a province's credentials.
func (k *Keeper) keepsFor() func(home trust.Province) bool {
	view := k.cfg.Registry.View()
	return func(home trust.Province) bool { return signer(view, home) == k.cfg.Own }
}

// kept returns the key of a record that stays in this cluster.
func (k *Keeper) kept(u *wire.Use) []byte { return keptKey(u, k.cfg.Own) }

// keptOrWaiting returns a function that gives a record the key under which it stays, or waits for delivery.
func (k *Keeper) keptOrWaiting() func(*wire.Use) []byte {
	keeps := k.keepsFor()
	return func(u *wire.Use) []byte {
		if keeps(u.Home) {
			return k.kept(u)
		}
		return waitingKey(u)
	}
}

// signer returns the province whose cluster keeps the records of a province's credentials: itself, or its host.
func signer(view *registry.View, home trust.Province) trust.Province {
	if view.National != nil {
		if entry, ok := view.National.Province(home); ok {
			return entry.Signer()
		}
	}
	return home
}

// Receive implements federation.Records.
func (k *Keeper) Receive(_ context.Context, uses []wire.Use) (int, error) {
	return k.keep(uses, &k.verdicts, intakeShare, k.kept)
}

// Asked durably stores the records of a question, and returns how many it stored.
func (k *Keeper) Asked(uses []wire.Use) (int, error) {
	return k.keep(uses, &k.questions, intakeShare, questionKey)
}

func (k *Keeper) keep(uses []wire.Use, quota *intake, share int64, place func(*wire.Use) []byte) (int, error) {
	if !k.begin() {
		return 0, errClosed
	}
	defer k.running.Done()
	now := k.now()
	good := make([]wire.Use, 0, len(uses))
	for _, u := range uses {
		if u.Time >= now.Add(-k.cfg.Keep) && u.Time <= now.Add(maxSkew) {
			good = append(good, u)
		}
	}
	if !quota.admit(good, k.cfg.Own, k.cfg.MaxBytes/share) {
		return 0, fmt.Errorf("%w: the province has exceeded its quota of records of use", wire.ErrBusy)
	}
	if err := k.store.add(good, place); err != nil {
		return 0, errors.Join(wire.ErrBusy, err)
	}
	k.metrics.events.WithLabelValues(eventReceived).Add(float64(len(good)))
	if quota == &k.verdicts {
		k.cfg.Stored(good)
	}
	return len(good), nil
}

// Held returns this node's records that match q, newest first.
func (k *Keeper) Held(ctx context.Context, q wire.UseQuery) ([]wire.Use, error) {
	if !k.begin() {
		return nil, errClosed
	}
	defer k.running.Done()
	q.From = max(q.From, k.Since())
	return k.store.held(ctx, q, k.now())
}

// Since returns the start of the retention period.
func (k *Keeper) Since() trust.Time { return k.now().Add(-k.cfg.Keep) }

// Close waits up to five seconds for running operations and closes the store. It is idempotent.
func (k *Keeper) Close() error {
	k.mu.Lock()
	was := k.closed
	k.closed = true
	k.mu.Unlock()
	if was {
		return nil
	}
	idle := make(chan struct{})
	go func() { k.running.Wait(); close(idle) }()
	late := time.NewTimer(closeWithin)
	defer late.Stop()
	select {
	case <-idle:
		return k.store.close()
	case <-late.C:
		return errors.New("closing the records of use: they are still being written")
	}
}
