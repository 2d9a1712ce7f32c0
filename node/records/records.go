// Package records keeps records of use: that a credential was judged, when, in which province, on whose question and how.
// Issuing authorities see by them where their credentials were used, and holders, through their home platform, every check
// of their own.
//
// It promises that no verdict waits for a record or fails for one; that a record names the credential by its subject alone
// and says nothing about who showed it; that a credential's records lie with its home province, and elsewhere only until
// that has them; that what was handed over is kept once and durably; and that age and size are bounded. It does not promise
// that every record arrives: a full queue, a full disk or a crash within a second loses some, and a metric counts them.
//
// docs/records.md says who learns what, docs/formats/federation.md how records travel, docs/decisions/0009-records-of-use.md why.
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

	"github.com/hutong-project/hutong/federation/wire"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/verdict"
)

const (
	// behind is how long a record waits at most before it is written, and so what a crash loses.
	behind = time.Second
	// maxPending bounds the records that wait to be written.
	maxPending = 1 << 16
	// tidyEvery is how often what is too old or too much is removed.
	tidyEvery = 10 * time.Minute
	// closeWithin bounds the wait for a write under way when the node stops.
	closeWithin = 5 * time.Second
	// ahead is how far the clock of another province may be ahead.
	ahead = 10 * time.Minute
)

var errClosed = errors.New("the records of use are closed")

// Beliefs is what the cluster believes.
type Beliefs interface {
	View() *registry.View // the newest applied one; never nil
}

// Config is what a Keeper is made of.
type Config struct {
	Dir      string // for the records alone; made when absent, mode 0700
	Own      trust.Province
	Node     string        // this node's id in its cluster
	Keep     time.Duration // how long a record is kept
	MaxBytes int64         // on the disk, about
	HandOver time.Duration // between two attempts to hand records over
	Beliefs  Beliefs
	Logger   *slog.Logger
	Clock    func() time.Time // nil: time.Now
	FS       vfs.FS           // nil: the system's
}

// A Keeper keeps the records of one node. Its methods are safe for concurrent use.
type Keeper struct {
	cfg     Config
	store   *store
	metrics *metrics

	mu      sync.Mutex
	pending []wire.Use // not written yet
	lost    int        // for which there was no room, since the last write

	closed  bool
	running sync.WaitGroup // what uses the store; grows only while !closed

	waiting waitingBook
	intake  intake
}

// Open opens the records in cfg.Dir. Where that fails the log says why, and the node does all else that it is there for.
func Open(cfg Config) *Keeper {
	if cfg.FS == nil {
		cfg.FS = vfs.Default
	}
	if cfg.Clock == nil {
		cfg.Clock = time.Now
	}
	return &Keeper{cfg: cfg, store: openStore(cfg.FS, cfg.Dir, cfg.Logger), metrics: newMetrics()}
}

func (k *Keeper) now() trust.Time { return trust.TimeOf(k.cfg.Clock()) }

// begin announces the use of the store, which Close waits for; each true is followed by one k.running.Done.
func (k *Keeper) begin() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.closed {
		return false
	}
	k.running.Add(1)
	return true
}

// Judged leaves a record of a verdict; asker is the authority whose access token came with the question, or "". It never
// waits. There is no record where the signature did not tell whose credential it is: anybody can write a name on a forgery.
func (k *Keeper) Judged(v *verdict.Verdict, asker string) {
	if v.Issuer == nil || v.Subject.IsZero() {
		return
	}
	u := wire.Use{
		Time: v.EvaluatedAt, Verifier: k.cfg.Own, Asker: asker, Home: v.Issuer.Province, Authority: v.Issuer.Authority,
		Subject: v.Subject, Result: results[v.Result],
	}
	if n := min(len(v.Reasons), wire.MaxUseReasons); n > 0 {
		u.Reasons = make([]string, n)
		for i := range u.Reasons {
			u.Reasons[i] = string(v.Reasons[i].Code)
		}
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.pending) >= maxPending {
		k.lost++
		return
	}
	k.pending = append(k.pending, u)
}

var results = map[verdict.Result]wire.UseResult{
	verdict.Valid: wire.UseValid, verdict.Invalid: wire.UseInvalid, verdict.Indeterminate: wire.UseIndeterminate,
}

// Run writes records behind, hands those of other provinces' credentials over and removes what is too old or too much,
// until ctx ends. What was noted until then is written.
func (k *Keeper) Run(ctx context.Context, to Provinces) error {
	if !k.begin() {
		return nil
	}
	defer k.running.Done()
	var group sync.WaitGroup
	defer group.Wait()
	group.Go(func() { k.handOverAll(ctx, to) })
	group.Go(func() { k.tidyAll(ctx) })
	pace := time.NewTicker(behind)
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

// write writes what is pending as one group. Meanwhile spare, which is empty, takes what comes; the slice returned is the
// next one to spare.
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
		view := k.cfg.Beliefs.View()
		err := k.store.add(group, func(home trust.Province) bool { return signer(view, home) == k.cfg.Own })
		if err != nil {
			lost += len(group)
			k.metrics.lose(lostDisk, len(group))
			k.cfg.Logger.Debug("writing records of use", "error", err)
		} else {
			k.metrics.events.WithLabelValues(eventWritten).Add(float64(len(group)))
		}
	}
	if lost > 0 {
		k.cfg.Logger.Warn("records of use are lost; no verdict is affected", "records", lost)
	}
	clear(group)
	return group[:0]
}

// wellFormed leaves out records that nobody would take: one of them would hold up all others of its home.
func (k *Keeper) wellFormed(group []wire.Use) []wire.Use {
	good := slices.DeleteFunc(group, func(u wire.Use) bool { return u.Check() != nil })
	k.metrics.lose(lostRefused, len(group)-len(good))
	return good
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

// Take is federation.Records.
func (k *Keeper) Receive(_ context.Context, told []wire.Use) (int, error) {
	if !k.begin() {
		return 0, errClosed
	}
	defer k.running.Done()
	now := k.now()
	good := make([]wire.Use, 0, len(told))
	for _, u := range told {
		if u.Time >= now.Add(-k.cfg.Keep) && u.Time <= now.Add(ahead) {
			good = append(good, u)
		}
	}
	if !k.intake.admit(good, k.cfg.MaxBytes/intakeShare) {
		return 0, fmt.Errorf("%w: the province has handed over too many records of use for now", wire.ErrBusy)
	}
	if err := k.store.add(good, func(trust.Province) bool { return true }); err != nil {
		return 0, errors.Join(wire.ErrBusy, err)
	}
	k.metrics.events.WithLabelValues(eventReceived).Add(float64(len(good)))
	return len(good), nil
}

// Held is federation.Records.
func (k *Keeper) Held(ctx context.Context, q wire.UseQuery) ([]wire.Use, error) {
	if !k.begin() {
		return nil, errClosed
	}
	defer k.running.Done()
	q.From = max(q.From, k.Since())
	return k.store.held(ctx, q, k.now())
}

// Since returns the time of the oldest records that are still shown.
func (k *Keeper) Since() trust.Time { return k.now().Add(-k.cfg.Keep) }

// Close closes the store once what uses it has ended. It waits for a disk that does not answer a few seconds at most.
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
