package files

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
)

// staleAfterSeconds is how many seconds a source's head may be older than the stored head before
// the source is considered stale.
const staleAfterSeconds = 90

// MaxConfirmationAge bounds the age of Status.ConfirmedFreshAt as long as a publisher is
// responding. It allows for one wait for a delta and for a slow link.
const MaxConfirmationAge = deltaWaitTimeout + 3*time.Second

// Status is what a Follower knows of its sources. They can lie about all of it: only the signed
// heads say how old the data is.
type Status struct {
	BestSource    string    // the first of the sources in the best condition
	LastContactAt time.Time // the latest contact with any source
	// IsInitialLoadDone is true once each province in the base of a source has been tried.
	IsInitialLoadDone bool
	// SyncedAt is the time of the last contact with a source after which the registry held
	// everything that the source offered. It is zero until that happens.
	SyncedAt time.Time
	// ConfirmedFreshAt is like SyncedAt, but ignores a source while it reports that its own data is
	// not fresh.
	ConfirmedFreshAt time.Time
	// Error is the current error of BestSource, and ErrorAt is when that source began to fail.
	Error   string
	ErrorAt time.Time
	// ProvinceErrors has an error for each province that no source could bring up to date.
	ProvinceErrors map[trust.Province]string
	Progress       []Progress // by ascending province
	Upstreams      []UpstreamStatus
}

// An UpstreamStatus is the condition of one source.
type UpstreamStatus struct {
	Name string
	// LastContactAt is the time of the source's last response or, for a directory, of its last new
	// file. It is zero before the first contact.
	LastContactAt time.Time
	Error         string // empty once the cause has gone
	IsStale       bool   // the registry has a much newer head
	// RemoteTime is the source's time, to about a second, observed at local time ObservedAt. Both
	// are zero for a directory.
	RemoteTime, ObservedAt time.Time
}

// Progress says how many leaves of a log have been fetched.
type Progress struct {
	Province                   trust.Province
	FetchedLeaves, TotalLeaves uint64
}

// Status returns the current status.
func (f *Follower) Status() Status {
	view := f.cfg.Registry.View()
	f.mu.Lock()
	defer f.mu.Unlock()

	status := Status{
		IsInitialLoadDone: f.isInitialLoadDone,
		SyncedAt:          f.syncedAt,
		ConfirmedFreshAt:  f.confirmedFreshAt,
		ProvinceErrors:    map[trust.Province]string{},
	}
	for _, u := range f.upstreams {
		upstreamStatus := UpstreamStatus{
			Name:          u.source.String(),
			LastContactAt: u.lastContactAt,
			IsStale:       u.isStale(view),
			RemoteTime:    u.remoteTime,
			ObservedAt:    u.observedAt,
		}
		if failure := u.worstFailure(); failure != nil {
			upstreamStatus.Error = failure.err.Error()
		}

		status.Upstreams = append(status.Upstreams, upstreamStatus)
		if u.lastContactAt.After(status.LastContactAt) {
			status.LastContactAt = u.lastContactAt
		}
	}

	best := slices.MinFunc(
		f.upstreams,
		func(a, b *upstream) int { return cmp.Compare(a.healthRank(view), b.healthRank(view)) },
	)
	status.BestSource = best.source.String()
	if failure := best.worstFailure(); failure != nil {
		status.Error = failure.err.Error()
		status.ErrorAt = failure.firstFailedAt
	}

	for _, province := range slices.Sorted(maps.Keys(f.syncsByProvince)) {
		p := f.syncsByProvince[province]
		if p.progress != nil {
			status.Progress = append(status.Progress, *p.progress)
		}

		if err := p.unresolvedErr(); err != nil {
			status.ProvinceErrors[province] = err.Error()
		}
	}

	return status
}

// UpstreamClusterVersion returns the highest cluster version in the last responses of the sources,
// or 0 if none has stated one. A directory never does.
func (f *Follower) UpstreamClusterVersion() (version uint64) {
	for _, source := range f.cfg.Sources {
		if live, ok := source.(liveSource); ok {
			version = max(version, live.lastPublisherInfo().clusterVersion)
		}
	}

	return version
}

// unresolvedErr returns the error of a failed offer, unless an offer that is at least as new has
// been accepted. The caller holds mu.
func (p *provinceSync) unresolvedErr() error {
	for _, o := range p.offers {
		if o.err != nil &&
			!slices.ContainsFunc(p.offers, func(otherOffer *provinceOffer) bool {
				return otherOffer.err == nil && otherOffer.wasAttempted &&
					otherOffer.newestHeadIssuedAt >= o.newestHeadIssuedAt
			}) {
			return o.err
		}
	}

	return nil
}

// healthRank is lower for a source in a better condition. The caller holds mu.
func (u *upstream) healthRank(view *registry.View) int {
	switch {
	case u.lastContactAt.IsZero() || u.readRetry.err != nil:
		return 4
	case u.nationalRetry.err != nil:
		return 3
	case u.isStale(view):
		return 2
	case u.worstFailure() != nil:
		return 1
	}

	return 0
}

// isStale reports whether the registry has a much newer head than the source. The caller holds mu.
func (u *upstream) isStale(view *registry.View) bool {
	for province, o := range u.offers {
		p := view.Provinces[province]
		hasForeignHead := p != nil && !p.IsLocal && p.Head != nil
		if hasForeignHead && p.Head.Issued > o.newestHeadIssuedAt+staleAfterSeconds {
			return true
		}
	}

	return false
}

// worstFailure returns the most serious current failure of the source, or nil. The caller holds mu.
func (u *upstream) worstFailure() *retryState {
	retryStates := []*retryState{&u.readRetry, &u.nationalRetry}
	for _, province := range slices.Sorted(maps.Keys(u.offers)) {
		retryStates = append(retryStates, &u.offers[province].retryState)
	}

	if i := slices.IndexFunc(retryStates, func(r *retryState) bool { return r.err != nil }); i >= 0 {
		return retryStates[i]
	}

	return nil
}

// updateSyncStatus updates the follower's isInitialLoadDone, syncedAt and confirmedFreshAt. The
// caller holds mu.
func (u *upstream) updateSyncStatus() {
	allAttempted := !u.lastContactAt.IsZero() && u.nationalRetry.err == nil
	allDone := true
	for _, o := range u.offers {
		allAttempted = allAttempted && o.wasAttempted
		allDone = allDone && !o.isInProgress && len(o.pendingEntries) == 0
	}

	u.isInitialLoadDone = u.isInitialLoadDone || allAttempted
	if allAttempted && allDone && u.lastContactAt.After(u.syncedAt) {
		u.syncedAt = u.lastContactAt
	}

	if allAttempted && allDone && !u.notFresh && u.lastContactAt.After(u.confirmedFreshAt) {
		u.confirmedFreshAt = u.lastContactAt
	}
}
