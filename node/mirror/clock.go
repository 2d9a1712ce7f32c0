package mirror

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/consensus/standalone"
	"github.com/hutong-project/hutong/federation/files"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
)

// maxHeadDelay is the age at which a head that has just arrived puts the clock in doubt, unless an
// upstream's clock agrees with it. No working one-way gate is that slow, and a wrong time zone is
// off by more.
const maxHeadDelay = 55 * time.Minute

// A clockWatch decides whether the mirror's clock is in doubt. A verdict compares the clock with
// validity periods and with the age of heads, so a clock that is behind would make expired
// credentials and old data look current. While the clock is in doubt, verdicts are indeterminate.
//
// A node compares its clock with those of its cluster's voters. A mirror has no cluster, so it uses
// the times in signed heads, and the unsigned clocks that its upstreams report. These are only
// evidence against the local clock: neither ever sets the time of a verdict. A clockWatch is safe
// for concurrent use.
type clockWatch struct {
	now            func() time.Time
	view           func() *registry.View
	upstreamStatus func() files.Status

	cachedFinding atomic.Pointer[clockFinding] // nil if it must be recomputed; written under mu

	mu sync.Mutex
	// issue time of the last head that was validly signed but dated in the future
	futureHeadTimes map[trust.Province]trust.Time
	// when the newest signed time last advanced, by the system's monotonic clock
	lastHeadArrivedAt time.Time
}

// A clockFinding is the result of checking the clock. It is valid for one second.
type clockFinding struct {
	checkedAt   trust.Time
	doubtReason string
}

func newClockWatch(now func() time.Time, view func() *registry.View, upstreamStatus func() files.Status) *clockWatch {
	return &clockWatch{
		now:             now,
		view:            view,
		upstreamStatus:  upstreamStatus,
		futureHeadTimes: map[trust.Province]trust.Time{},
	}
}

// ClockInDoubt implements verify.ClockHealth.
func (w *clockWatch) ClockInDoubt() bool { return w.doubtReason() != "" }

// doubtReason returns why the clock is in doubt, or "".
func (w *clockWatch) doubtReason() string {
	now := w.now()
	if f := w.cachedFinding.Load(); f != nil && f.checkedAt == trust.TimeOf(now) {
		return f.doubtReason
	}

	status := w.upstreamStatus()
	w.mu.Lock()
	defer w.mu.Unlock()

	contradiction, suspicion := w.findEvidence(now, w.view(), status)
	f := &clockFinding{trust.TimeOf(now), cmp.Or(contradiction, suspicion)}
	w.cachedFinding.Store(f)
	return f.doubtReason
}

// contradictionReason is like doubtReason, but ignores the suspicion that arises only from old
// files.
func (w *clockWatch) contradictionReason() string {
	status := w.upstreamStatus()
	w.mu.Lock()
	defer w.mu.Unlock()

	contradiction, _ := w.findEvidence(w.now(), w.view(), status)
	return contradiction
}

// findEvidence looks for evidence that the clock is wrong, the strongest first. The caller holds
// mu.
//
// Signed heads from the future show that the clock is behind. Otherwise the upstreams' clocks
// decide. They are unsigned, so one that the heads refute is ignored, and one that agrees with ours
// is enough. Both findings are a contradiction. If no upstream has a usable clock, as with a
// directory, a head that has just arrived but looks very old is only a suspicion: the clock may be
// ahead, or the files may have been delayed.
func (w *clockWatch) findEvidence(
	now time.Time,
	view *registry.View,
	status files.Status,
) (contradiction, suspicion string) {
	// These defaults apply until a national list is accepted.
	skew := time.Minute
	maxHeadAge := time.Duration(0)
	if n := view.National; n != nil {
		skew = time.Duration(n.Policy.Skew) * time.Second
		maxHeadAge = time.Duration(n.Policy.Clocks.MaxHeadAge) * time.Second
	}

	wallTime := now.Round(0)
	latestSignedAt := max(view.LatestCommandTime, w.majorityFutureTime(trust.TimeOf(now), view, maxHeadAge))
	if latestSignedAt.Std().Sub(wallTime) > skew || latestSignedAt > view.LatestCommandTime {
		return fmt.Sprintf("this mirror's clock is behind: it shows %s, but provinces have signed heads at %s",
			trust.TimeOf(now), latestSignedAt), ""
	}

	for _, u := range status.Upstreams {
		// now.Sub uses the monotonic clock, so a step of this machine's clock since the contact
		// shows as a difference.
		switch upstreamTime := u.RemoteTime.Add(now.Sub(u.ObservedAt)); {
		case u.RemoteTime.IsZero() || view.LatestCommandTime.Std().Sub(upstreamTime) > skew:
			// unknown, or the heads refute it
		case upstreamTime.Sub(wallTime).Abs() <= skew:
			// One upstream that agrees is enough; otherwise any upstream could stop the mirror.
			return "", ""
		default:
			contradiction = fmt.Sprintf("this mirror's clock shows %s, but its upstream's clock shows %s; correct whichever is wrong",
				trust.TimeOf(now), trust.TimeOf(upstreamTime))
		}
	}

	if contradiction != "" {
		return contradiction, ""
	}

	if time.Since(w.lastHeadArrivedAt) < maxHeadAge &&
		wallTime.Sub(view.LatestCommandTime.Std()) > max(maxHeadDelay, maxHeadAge) {
		return "", fmt.Sprintf("this mirror's clock shows %s, but the head that has just arrived is from %s: either the clock is ahead or the files were delayed",
			trust.TimeOf(now), view.LatestCommandTime)
	}

	return "", ""
}

// majorityFutureTime decides whose clock is wrong when heads are refused for being dated in the
// future. The registry does not store such heads, so its newest time cannot show that the local
// clock is behind. The provinces therefore vote: a province whose refused head is still in the
// future votes against the local clock, and a province that had a fresh head when data last arrived
// votes for it. If the votes against are in the majority, the result is the latest refused time;
// otherwise it is zero. A single province with a wrong clock thus cannot stop a mirror that follows
// others, even after the mirror has lost its upstream. The caller holds mu.
func (w *clockWatch) majorityFutureTime(
	now trust.Time,
	view *registry.View,
	maxHeadAge time.Duration,
) (latestIssuedAt trust.Time) {
	netVotesAgainst := 0
	for _, province := range view.ProvinceCodes() {
		if w.futureHeadTimes[province] > now {
			netVotesAgainst++
			latestIssuedAt = max(latestIssuedAt, w.futureHeadTimes[province])
			continue
		}

		h := view.Provinces[province].Head
		if h != nil && min(now, view.LatestCommandTime) <= h.Issued.Add(maxHeadAge) {
			netVotesAgainst--
		}
	}

	if netVotesAgainst <= 0 {
		return 0
	}

	return latestIssuedAt
}

// observeUpdate calls write to store an update, and records what the outcome says about the clock.
// The registry verifies a head's signature before it checks the head's time.
func (w *clockWatch) observeUpdate(update registry.Update, write func() error) error {
	prevCommandTime := w.view().LatestCommandTime
	err := write()
	w.mu.Lock()
	defer w.mu.Unlock()

	if w.view().LatestCommandTime > prevCommandTime {
		w.lastHeadArrivedAt = time.Now()
	}

	if r, refused := trust.AsRefusal(err); refused && r.Code == trust.FromFuture {
		if h, err := update.ReadHead(); err == nil {
			w.futureHeadTimes[update.Province] = max(w.futureHeadTimes[update.Province], h.Issued)
		}
	}

	w.cachedFinding.Store(nil)
	return err
}

// An observedRegistry reports its updates to a clockWatch, and calls beforeUpdate first.
type observedRegistry struct {
	*standalone.Registry
	clockWatch   *clockWatch
	beforeUpdate func()
}

// AcceptUpdate implements files.Registry.
func (r observedRegistry) AcceptUpdate(ctx context.Context, u registry.Update) error {
	r.beforeUpdate()
	return r.clockWatch.observeUpdate(u, func() error { return r.Registry.AcceptUpdate(ctx, u) })
}

// StageLeaves implements files.Registry.
func (r observedRegistry) StageLeaves(ctx context.Context, u registry.Update) error {
	return r.clockWatch.observeUpdate(u, func() error { return r.Registry.StageLeaves(ctx, u) })
}
