// Package audit re-verifies a node's stored registry in the background. It is unrelated to the
// audit log of operators' actions.
//
// Only the leader that proposes a command verifies its signatures; the followers store what was
// committed. A dishonest leader or a corrupt disk could thus leave data in the state that nobody
// signed. An Auditor therefore checks, pass after pass, the chain of national lists from the
// configured first one on, all trust lists, the heads, the status batches and the data derived from
// them. It returns a Fault for what does not verify.
//
// It reads the local database in rate-limited chunks and never modifies it. It saves its progress
// in a file and resumes there after a restart, so restarting does not hide a fault: it is the first
// thing found again.
package audit

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/time/rate"

	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A Fault says which entry of the state does not verify.
type Fault struct {
	Entry string
	Err   error
}

// Error names the entry first.
func (f *Fault) Error() string { return f.Entry + ": " + f.Err.Error() }

// Unwrap returns the cause.
func (f *Fault) Unwrap() error { return f.Err }

func faulty(err error, entry string, args ...any) error {
	return &Fault{Entry: fmt.Sprintf(entry, args...), Err: err}
}

// Config configures an Auditor. Share is optional, and Check needs only View, Pin and Rate.
type Config struct {
	View   func() (*store.View, error) // returns the current state; the audit closes it
	Pin    trust.Digest                // of the first national list
	FS     vfs.FS
	Dir    string        // directory of the progress file
	Rate   int           // maximum signatures per second
	Share  float64       // maximum fraction of time spent working; 0: unlimited
	Every  time.Duration // pause between passes
	Logger *slog.Logger
}

// An Auditor audits one state. Run is called once; the counts may be read by any goroutine.
type Auditor struct {
	cfg   Config
	limit *rate.Limiter

	at     progress
	saved  time.Time
	logged time.Time
	owed   time.Duration // pause earned by past work and not yet taken

	signatures, passes atomic.Uint64
}

// New returns an auditor. Run starts it.
func New(cfg Config) *Auditor {
	return &Auditor{cfg: cfg, limit: rate.NewLimiter(rate.Limit(cfg.Rate), max(cfg.Rate/10, 64))}
}

// Signatures returns how many signatures were verified since the start.
func (a *Auditor) Signatures() uint64 { return a.signatures.Load() }

// Passes returns how many passes over everything were completed since the start.
func (a *Auditor) Passes() uint64 { return a.passes.Load() }

// Run audits until ctx is done (nil) or it finds a *Fault. The first pass starts after a minute, or
// after Every if that is shorter.
func (a *Auditor) Run(ctx context.Context) error {
	a.at = a.load()
	a.logged = time.Now()
	defer a.save()

	pause := time.NewTimer(min(a.cfg.Every, time.Minute))
	defer pause.Stop()

	for {
		select {
		case <-pause.C:
		case <-ctx.Done():
			return nil
		}

		err := a.pass(ctx)
		if ctx.Err() != nil || errors.Is(err, store.ErrClosed) {
			return nil
		}

		if err != nil {
			return err
		}

		a.passes.Add(1)
		a.cfg.Logger.Info("the state was audited", "signatures", a.Signatures())
		a.at = progress{}
		a.save()
		pause.Reset(a.cfg.Every)
	}
}

// Check audits all documents and the log of one province, and leaves the saved progress alone. It
// calls report, which may be nil, with numbers of leaves. It returns a *Fault, a read error or nil.
func (a *Auditor) Check(ctx context.Context, code trust.Province, report func(done, total uint64)) error {
	if _, err := a.documents(ctx); err != nil {
		return err
	}

	a.at = progress{Province: code}
	return a.log(ctx, code, report)
}

// pass audits the documents and then the logs, resuming from the saved progress.
func (a *Auditor) pass(ctx context.Context) error {
	codes, err := a.documents(ctx)
	if err != nil {
		return err
	}

	for _, code := range codes {
		if code < a.at.Province {
			continue
		}

		if code != a.at.Province {
			a.at = progress{Province: code}
		}

		if err := a.log(ctx, code, a.record); err != nil {
			return err
		}
	}

	return nil
}

// verified counts n signatures and waits for the rate limit.
func (a *Auditor) verified(ctx context.Context, n int) error {
	a.signatures.Add(uint64(n))
	return a.wait(ctx, n)
}

func (a *Auditor) wait(ctx context.Context, n int) error {
	for n > 0 {
		step := min(n, a.limit.Burst())
		if err := a.limit.WaitN(ctx, step); err != nil {
			return err
		}

		n -= step
	}

	return nil
}

// throttle pauses after work to stay within Share. It uses measured time, because comparing an
// event takes 2 µs if it is cached and 100 µs otherwise.
func (a *Auditor) throttle(ctx context.Context, worked time.Duration) error {
	if a.cfg.Share <= 0 || a.cfg.Share >= 1 {
		return nil
	}

	a.owed += time.Duration(float64(worked) * (1 - a.cfg.Share) / a.cfg.Share)
	if a.owed < minPause {
		return nil
	}

	pause := time.NewTimer(a.owed)
	defer pause.Stop()

	a.owed = 0
	select {
	case <-pause.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// minPause avoids many short timers.
const minPause = 10 * time.Millisecond

// documents verifies everything but the logs and returns the provinces that have a log.
func (a *Auditor) documents(ctx context.Context) ([]trust.Province, error) {
	v, err := a.cfg.View()
	if err != nil {
		return nil, err
	}
	defer v.Close()

	entries, national, err := a.nationalChain(ctx, v)
	if err != nil {
		return nil, err
	}

	var codes []trust.Province
	lower, upper := store.AllProvinces()
	err = v.Scan(lower, upper, func(key, _ []byte) error {
		codes = append(codes, store.ProvinceOf(key))
		return nil
	})
	if err != nil {
		return nil, faulty(err, "the records of the provinces")
	}

	for _, code := range codes {
		if err := a.lists(ctx, v, code, entries[code]); err != nil {
			return nil, err
		}

		if err := a.findings(ctx, v, code, national); err != nil {
			return nil, err
		}

		if err := a.heads(ctx, v, code, entries[code]); err != nil {
			return nil, err
		}
	}

	return codes, nil
}

// nationalChain verifies the national lists from the pin on. It returns each province's entries
// with distinct epochs or keys, newest first, because older documents were signed under older
// entries. It also returns the list in force, or nil.
func (a *Auditor) nationalChain(
	ctx context.Context,
	v *store.View,
) (map[trust.Province][]*national.Province, *national.Document, error) {
	entries := map[trust.Province][]*national.Province{}
	var last *national.Document
	err := v.Scan(store.NationalKey(0), store.NationalEnd(), func(key, raw []byte) error {
		d, err := national.Read(raw)
		if err != nil {
			return faulty(err, "the national list after number %d", numberOf(last))
		}

		if last == nil {
			err = d.CheckPinned(a.cfg.Pin)
		} else {
			err = d.CheckFollows(last)
		}

		if err == nil && string(key) != string(store.NationalKey(d.Sequence)) {
			err = errors.New("it is stored under another number")
		}

		if err != nil {
			return faulty(err, "national list %d", d.Sequence)
		}

		last = d
		for i := range d.Provinces {
			p := &d.Provinces[i]
			if held := entries[p.Code]; len(held) == 0 || !sameKeys(held[len(held)-1], p) {
				entries[p.Code] = append(held, p)
			}
		}

		return a.verified(ctx, 2*d.Threshold)
	})

	var fault *Fault
	if err != nil && !errors.As(err, &fault) && ctx.Err() == nil {
		err = faulty(err, "the national lists")
	}

	for _, held := range entries {
		slices.Reverse(held)
	}

	return entries, last, err
}

func numberOf(d *national.Document) uint64 {
	if d == nil {
		return 0
	}

	return d.Sequence
}

func sameKeys(a, b *national.Province) bool {
	same := func(x, y national.Key) bool { return x.Key.Equal(y.Key) }
	return a.Epoch == b.Epoch && a.ListThreshold == b.ListThreshold &&
		slices.EqualFunc(a.ListKeys, b.ListKeys, same) && slices.EqualFunc(a.HeadKeys, b.HeadKeys, same)
}
