// Package audit re-verifies a node's stored registry in the background. It is unrelated to the
// audit log of operators' actions.
//
// Only the leader that proposes a command verifies its signatures; the followers store what was
// committed. A dishonest leader or a corrupt disk could thus leave data in the state that nobody
// signed. An Auditor therefore checks, pass after pass, the chain of national lists from the
// configured first one on, the trust lists in force, the heads, the status batches and the data
// derived from them. It returns a VerificationError for data that does not verify. No verdict
// depends on the replaced trust lists, so those are checked only when they are read.
//
// Intact findings about a trust list that this build would compute differently are not an error,
// because a different release may have committed them. The audit only marks the anchors concerned.
//
// It reads the local database in rate-limited chunks and never modifies it. It saves its progress
// in a file and resumes there after a restart, so restarting does not hide a problem: that problem
// is the first thing found again.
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

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A VerificationError says which item of the state does not verify.
type VerificationError struct {
	Item string
	Err  error
}

// Error names the item first.
func (e *VerificationError) Error() string { return e.Item + ": " + e.Err.Error() }

// Unwrap returns the cause.
func (e *VerificationError) Unwrap() error { return e.Err }

func newVerificationError(err error, itemFormat string, args ...any) error {
	return &VerificationError{Item: fmt.Sprintf(itemFormat, args...), Err: err}
}

// Config configures an Auditor. MaxDutyCycle is optional, and AuditOnce needs only OpenView, Pin
// and SignatureRate.
type Config struct {
	OpenView      func() (*store.View, error) // returns the current state; the audit closes it
	ServedView    func() *registry.View       // returns the state that verdicts use
	Pin           trust.Digest                // of the first national list
	FS            vfs.FS
	Dir           string           // directory of the progress file
	SignatureRate int              // maximum signatures per second
	MaxDutyCycle  float64          // maximum fraction of time spent working; 0 means no limit
	Interval      time.Duration    // pause between passes
	ListTurns     *state.ListTurns // may be nil
	Logger        *slog.Logger
}

// An Auditor audits one state. Run is called once; the counts may be read by any goroutine.
type Auditor struct {
	cfg     Config
	limiter *rate.Limiter

	progress         progress
	progressSavedAt  time.Time
	progressLoggedAt time.Time
	pendingPause     time.Duration // pause earned by past work and not yet taken
	resumedAt        time.Time     // when the last pause ended

	listsWithKnownKeys map[listID]bool
	statusKeys         map[statusKeyID]*sm2sig.PublicKey // those of listsWithKnownKeys

	signatureCount, passCount atomic.Uint64
}

// New returns an auditor. Run starts it.
func New(cfg Config) *Auditor {
	return &Auditor{
		cfg:                cfg,
		limiter:            rate.NewLimiter(rate.Limit(cfg.SignatureRate), max(cfg.SignatureRate/10, 64)),
		listsWithKnownKeys: map[listID]bool{},
		statusKeys:         map[statusKeyID]*sm2sig.PublicKey{},
	}
}

// SignatureCount returns how many signatures were verified since the start.
func (a *Auditor) SignatureCount() uint64 { return a.signatureCount.Load() }

// PassCount returns how many passes over everything were completed since the start.
func (a *Auditor) PassCount() uint64 { return a.passCount.Load() }

// Run audits until ctx is done, in which case it returns nil, or until it finds a
// *VerificationError. The first pass starts after a minute, or after Interval if that is shorter.
func (a *Auditor) Run(ctx context.Context) error {
	a.progress = a.loadProgress()
	a.progressLoggedAt = time.Now()
	defer a.saveProgress()

	pauseTimer := time.NewTimer(min(a.cfg.Interval, time.Minute))
	defer pauseTimer.Stop()

	for {
		select {
		case <-pauseTimer.C:
		case <-ctx.Done():
			return nil
		}

		err := a.runPass(ctx)
		if ctx.Err() != nil || errors.Is(err, store.ErrClosed) {
			return nil
		}

		if err != nil {
			return err
		}

		a.passCount.Add(1)
		a.cfg.Logger.Info("state audit completed", "signatures", a.SignatureCount())
		a.progress = progress{}
		a.saveProgress()
		pauseTimer.Reset(a.cfg.Interval)
	}
}

// AuditOnce audits all documents and the log of one province, and does not change the saved
// progress. It calls onProgress, which may be nil, with the number of leaves audited and the total.
// It returns a *VerificationError, a read error or nil.
func (a *Auditor) AuditOnce(ctx context.Context, province trust.Province, onProgress func(done, total uint64)) error {
	if _, err := a.auditDocuments(ctx); err != nil {
		return err
	}

	a.progress = progress{Province: province}
	return a.auditLog(ctx, province, onProgress)
}

// runPass audits the documents and then the logs, resuming from the saved progress.
func (a *Auditor) runPass(ctx context.Context) error {
	provinces, err := a.auditDocuments(ctx)
	if err != nil {
		return err
	}

	for _, province := range provinces {
		if province < a.progress.Province {
			continue
		}

		if province != a.progress.Province {
			a.progress = progress{Province: province}
		}

		if err := a.auditLog(ctx, province, a.recordProgress); err != nil {
			return err
		}
	}

	return nil
}

// chargeSignatures counts n signatures and waits for the rate limit.
func (a *Auditor) chargeSignatures(ctx context.Context, n int) error {
	a.signatureCount.Add(uint64(n))
	return a.waitForRateLimit(ctx, n)
}

func (a *Auditor) waitForRateLimit(ctx context.Context, n int) error {
	for n > 0 {
		step := min(n, a.limiter.Burst())
		if err := a.limiter.WaitN(ctx, step); err != nil {
			return err
		}

		n -= step
	}

	return nil
}

// limitDutyCycle pauses after work to stay within MaxDutyCycle. It uses measured time, because
// comparing an event takes 2 µs if it is cached and 100 µs otherwise.
func (a *Auditor) limitDutyCycle(ctx context.Context, workTime time.Duration) error {
	if a.cfg.MaxDutyCycle <= 0 || a.cfg.MaxDutyCycle >= 1 {
		return nil
	}

	workTime = min(workTime, time.Since(a.resumedAt)) // long work takes pauses of its own
	a.pendingPause += time.Duration(float64(workTime) * (1 - a.cfg.MaxDutyCycle) / a.cfg.MaxDutyCycle)
	if a.pendingPause < minPause {
		return nil
	}

	pauseTimer := time.NewTimer(a.pendingPause)
	defer pauseTimer.Stop()

	a.pendingPause = 0
	select {
	case <-pauseTimer.C:
		a.resumedAt = time.Now()
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// minPause avoids many short timers.
const minPause = 10 * time.Millisecond

// auditDocuments verifies everything but the logs and returns the provinces that have a log.
func (a *Auditor) auditDocuments(ctx context.Context) ([]trust.Province, error) {
	view, err := a.cfg.OpenView()
	if err != nil {
		return nil, err
	}
	defer view.Close()

	entriesByProvince, nationalList, err := a.auditNationalChain(ctx, view)
	if err != nil {
		return nil, err
	}

	var provinces []trust.Province
	lower, upper := store.ProvinceRange()
	err = view.Scan(lower, upper, func(key, _ []byte) error {
		provinces = append(provinces, store.ProvinceOf(key))
		return nil
	})
	if err != nil {
		return nil, newVerificationError(err, "the records of the provinces")
	}

	for _, province := range provinces {
		if err := a.auditFindings(ctx, view, province, entriesByProvince[province], nationalList); err != nil {
			return nil, err
		}

		if err := a.auditHeads(ctx, view, province, entriesByProvince[province]); err != nil {
			return nil, err
		}
	}

	return provinces, nil
}

// auditNationalChain verifies the national lists from the pin on. It returns each province's
// entries with distinct epochs or keys, newest first, because older documents were signed under
// older entries. It also returns the list in force, or nil.
func (a *Auditor) auditNationalChain(
	ctx context.Context,
	v *store.View,
) (map[trust.Province][]*national.Province, *national.Document, error) {
	entriesByProvince := map[trust.Province][]*national.Province{}
	var latestList *national.Document
	err := v.Scan(store.NationalListKey(0), store.NationalListEndKey(), func(key, raw []byte) error {
		doc, err := national.Read(raw)
		if err != nil {
			return newVerificationError(err, "the national list after number %d", sequenceOf(latestList))
		}

		if err := a.checkNationalList(key, doc, latestList); err != nil {
			return newVerificationError(err, "national list %d", doc.Sequence)
		}

		latestList = doc
		for i := range doc.Provinces {
			p := &doc.Provinces[i]
			if history := entriesByProvince[p.Code]; len(history) == 0 || !sameKeys(history[len(history)-1], p) {
				entriesByProvince[p.Code] = append(history, p)
			}
		}

		return a.chargeSignatures(ctx, 2*doc.Threshold)
	})

	var verificationErr *VerificationError
	if err != nil && !errors.As(err, &verificationErr) && ctx.Err() == nil {
		err = newVerificationError(err, "the national lists")
	}

	for _, history := range entriesByProvince {
		slices.Reverse(history)
	}

	return entriesByProvince, latestList, err
}

// checkNationalList verifies the list that is stored under key. prev is nil for the first list.
func (a *Auditor) checkNationalList(key []byte, doc, prev *national.Document) error {
	var err error
	if prev == nil {
		err = doc.CheckPinned(a.cfg.Pin)
	} else {
		err = doc.CheckFollows(prev)
	}

	if err != nil {
		return err
	}

	if string(key) != string(store.NationalListKey(doc.Sequence)) {
		return errors.New("the list is stored under the wrong number")
	}

	return nil
}

func sequenceOf(d *national.Document) uint64 {
	if d == nil {
		return 0
	}

	return d.Sequence
}

func sameKeys(a, b *national.Province) bool {
	sameKey := func(x, y national.Key) bool { return x.Key.Equal(y.Key) }
	return a.Epoch == b.Epoch && a.ListThreshold == b.ListThreshold &&
		slices.EqualFunc(a.ListKeys, b.ListKeys, sameKey) && slices.EqualFunc(a.HeadKeys, b.HeadKeys, sameKey)
}
