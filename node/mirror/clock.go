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

// lateBy is the age at which a head that has just arrived puts the clock in doubt, unless an upstream's
// clock agrees with it. No working gate is that slow, and a wrong time zone is off by more.
const lateBy = 55 * time.Minute

// A clockWatch decides whether the mirror's clock is in doubt. A verdict compares the clock with
// validity periods and with the age of heads, so a clock that is behind would make expired
// credentials and old data look current. While the clock is in doubt, verdicts are indeterminate.
//
// A node compares its clock with those of its cluster's voters. A mirror has no cluster, so it uses
// the times in signed heads, and the unsigned clocks that its upstreams report. These are only
// evidence against the local clock: neither ever sets the time of a verdict. A clockWatch is safe
// for concurrent use.
type clockWatch struct {
	now      func() time.Time
	view     func() *registry.View
	upstream func() files.Status

	cached atomic.Pointer[finding] // nil: find again; written under mu

	mu      sync.Mutex
	ahead   map[trust.Province]trust.Time // of the last head that was well signed but from the future
	arrived time.Time                     // when the newest signed time last rose, by the system's monotonic clock
}

// A finding holds for one second of the clock.
type finding struct {
	at    trust.Time
	doubt string
}

func newClockWatch(now func() time.Time, view func() *registry.View, upstream func() files.Status) *clockWatch {
	return &clockWatch{now: now, view: view, upstream: upstream, ahead: map[trust.Province]trust.Time{}}
}

// ClockInDoubt implements verify.Health.
func (w *clockWatch) ClockInDoubt() bool { return w.doubt() != "" }

// doubt returns why the clock is in doubt, or "".
func (w *clockWatch) doubt() string {
	now := w.now()
	if f := w.cached.Load(); f != nil && f.at == trust.TimeOf(now) {
		return f.doubt
	}

	status := w.upstream()
	w.mu.Lock()
	defer w.mu.Unlock()

	contradiction, suspicion := w.find(now, w.view(), status)
	f := &finding{trust.TimeOf(now), cmp.Or(contradiction, suspicion)}
	w.cached.Store(f)
	return f.doubt
}

// contradiction is doubt without the suspicion that old files alone raise.
func (w *clockWatch) contradiction() string {
	status := w.upstream()
	w.mu.Lock()
	defer w.mu.Unlock()

	contradiction, _ := w.find(w.now(), w.view(), status)
	return contradiction
}

// find looks for evidence that the clock is wrong, the strongest first. The caller holds mu.
//
// Signed heads from the future show that the clock is behind. Otherwise the upstreams' clocks
// decide. They are unsigned, so one that the heads refute is ignored, and one that agrees with ours
// is enough. Both findings are a contradiction. If no upstream has a usable clock, as with a
// directory, a head that has just arrived but looks very old is only a suspicion: the clock may be
// ahead, or the files may have been delayed.
func (w *clockWatch) find(now time.Time, v *registry.View, status files.Status) (contradiction, suspicion string) {
	// until a national list is accepted
	skew := time.Minute
	maxHeadAge := time.Duration(0)
	if n := v.National; n != nil {
		skew = time.Duration(n.Policy.Skew) * time.Second
		maxHeadAge = time.Duration(n.Policy.Clocks.MaxHeadAge) * time.Second
	}

	wall := now.Round(0)
	signed := max(v.LatestCommandTime, w.outvoted(trust.TimeOf(now), v, maxHeadAge))
	if signed.Std().Sub(wall) > skew || signed > v.LatestCommandTime {
		return fmt.Sprintf(
			"this mirror's clock is behind: it shows %s, and provinces have signed heads at %s",
			trust.TimeOf(now), signed,
		), ""
	}

	for _, u := range status.Upstreams {
		// now.Sub uses the monotonic clock, so a step of this machine's clock since the contact
		// shows as a difference.
		switch theirs := u.RemoteTime.Add(now.Sub(u.ObservedAt)); {
		case u.RemoteTime.IsZero() || v.LatestCommandTime.Std().Sub(theirs) > skew: // unknown, or the heads refute it
		case theirs.Sub(wall).Abs() <= skew: // one that agrees is enough, or any upstream could stop the mirror
			return "", ""
		default:
			contradiction = fmt.Sprintf(
				"this mirror's clock shows %s, and that of its upstream %s: correct the wrong one",
				trust.TimeOf(now), trust.TimeOf(theirs),
			)
		}
	}

	if contradiction != "" {
		return contradiction, ""
	}

	if time.Since(w.arrived) < maxHeadAge && wall.Sub(v.LatestCommandTime.Std()) > max(lateBy, maxHeadAge) {
		return "", fmt.Sprintf(
			"this mirror's clock shows %s, and the head that has just arrived is from %s: the clock is ahead, or the files are late",
			trust.TimeOf(now),
			v.LatestCommandTime,
		)
	}

	return "", ""
}

// outvoted tells whose clock is wrong when heads are refused as from the future. The registry does not
// store such heads, so its newest time cannot show that our clock is behind. The provinces therefore
// vote: one whose refused head is still in the future votes against our clock, and one that had a fresh
// head when data last arrived votes for it. If the former are more, outvoted returns the latest refused
// time, and otherwise zero. A single province with a wrong clock thus cannot stop a mirror that follows
// others, even after the mirror has lost its upstream. The caller holds mu.
func (w *clockWatch) outvoted(now trust.Time, v *registry.View, maxHeadAge time.Duration) (latest trust.Time) {
	votes := 0
	for _, code := range v.ProvinceCodes() {
		if w.ahead[code] > now {
			votes = votes + 1
			latest = max(latest, w.ahead[code])
		} else if h := v.Provinces[code].Head; h != nil && min(now, v.LatestCommandTime) <= h.Issued.Add(maxHeadAge) {
			votes--
		}
	}

	if votes <= 0 {
		return 0
	}

	return latest
}

// observe runs a write of an update and notes what it says about the clock. The registry verifies a
// head's signature before its time.
func (w *clockWatch) observe(u registry.Update, write func() error) error {
	before := w.view().LatestCommandTime
	err := write()
	w.mu.Lock()
	defer w.mu.Unlock()

	if w.view().LatestCommandTime > before {
		w.arrived = time.Now()
	}

	if r, refused := trust.AsRefusal(err); refused && r.Code == trust.FromFuture {
		if h, err := u.ReadHead(); err == nil {
			w.ahead[u.Province] = max(w.ahead[u.Province], h.Issued)
		}
	}

	w.cached.Store(nil)
	return err
}

// An observedRegistry shows its updates to a clockWatch.
type observedRegistry struct {
	*standalone.Registry
	clock *clockWatch
}

// AcceptUpdate implements files.Registry.
func (r observedRegistry) AcceptUpdate(ctx context.Context, u registry.Update) error {
	return r.clock.observe(u, func() error { return r.Registry.AcceptUpdate(ctx, u) })
}

// StageLeaves implements files.Registry.
func (r observedRegistry) StageLeaves(ctx context.Context, u registry.Update) error {
	return r.clock.observe(u, func() error { return r.Registry.StageLeaves(ctx, u) })
}
