package files

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
)

// staleAfter is how many seconds a source's head may be older than the held one before the source
// is called stale.
const staleAfter = 90

// MaxSilence is the age that Status.Confirmed does not reach while a publisher responds. It allows
// one wait for a delta, and a slow link.
const MaxSilence = deltaWait + 3*time.Second

// Status is what a Follower knows of its sources. They can lie about all of it: only the signed
// heads say how old the data is.
type Status struct {
	Source  string    // the first of the sources in the best condition
	Contact time.Time // the latest of all sources
	// Loaded is true once each province in the base of a source was tried.
	Loaded bool
	// Synced is the last contact with a source after which the registry held all that it offered.
	// It is zero before.
	Synced time.Time
	// Confirmed is like Synced, but leaves out a source while it says that it is not fresh itself.
	Confirmed time.Time
	// Error is that of Source, and ErrorAt is when it began.
	Error   string
	ErrorAt time.Time
	// Refused has an error for each province that no source could bring up to date.
	Refused   map[trust.Province]string
	Progress  []Progress // by ascending province
	Upstreams []UpstreamStatus
}

// An UpstreamStatus is the condition of one source.
type UpstreamStatus struct {
	Name    string
	Contact time.Time // its last answer; of a directory, the last new file. Zero before
	Error   string    // empty once the cause has gone
	Stale   bool      // the registry has a much newer head
	// Clock is what its clock showed, to about a second, when the own showed ClockAt. Both are zero
	// for a directory.
	Clock, ClockAt time.Time
}

// Progress says how many leaves of a log are fetched.
type Progress struct {
	Province trust.Province
	Have, Of uint64
}

// Status returns the current status.
func (f *Follower) Status() Status {
	view := f.cfg.Registry.View()
	f.mu.Lock()
	defer f.mu.Unlock()

	s := Status{Loaded: f.loaded, Synced: f.synced, Confirmed: f.confirmed, Refused: map[trust.Province]string{}}
	for _, u := range f.upstreams {
		one := UpstreamStatus{
			Name:    u.source.String(),
			Contact: u.contact,
			Stale:   u.stale(view),
			Clock:   u.clock,
			ClockAt: u.clockAt,
		}
		if failure := u.failure(); failure != nil {
			one.Error = failure.err.Error()
		}

		s.Upstreams = append(s.Upstreams, one)
		if u.contact.After(s.Contact) {
			s.Contact = u.contact
		}
	}

	best := slices.MinFunc(f.upstreams, func(a, b *upstream) int { return cmp.Compare(a.rank(view), b.rank(view)) })
	s.Source = best.source.String()
	if failure := best.failure(); failure != nil {
		s.Error = failure.err.Error()
		s.ErrorAt = failure.since
	}

	for _, code := range slices.Sorted(maps.Keys(f.provinces)) {
		p := f.provinces[code]
		if p.progress != nil {
			s.Progress = append(s.Progress, *p.progress)
		}

		if err := p.refusal(); err != nil {
			s.Refused[code] = err.Error()
		}
	}

	return s
}

// refusal returns the error of an offer unless one that is as new was accepted. The caller holds mu.
func (p *province) refusal() error {
	for _, o := range p.offers {
		if o.err != nil &&
			!slices.ContainsFunc(p.offers, func(good *offer) bool {
				return good.err == nil && good.tried && good.issued >= o.issued
			}) {
			return o.err
		}
	}

	return nil
}

// rank is lower for a source in a better condition. The caller holds mu.
func (u *upstream) rank(view *registry.View) int {
	switch {
	case u.contact.IsZero() || u.reading.err != nil:
		return 4
	case u.chain.err != nil:
		return 3
	case u.stale(view):
		return 2
	case u.failure() != nil:
		return 1
	}

	return 0
}

// stale reports whether the registry has a much newer head than the source. The caller holds mu.
func (u *upstream) stale(view *registry.View) bool {
	for code, o := range u.offers {
		if p := view.Provinces[code]; p != nil && !p.IsLocal && p.Head != nil && p.Head.Issued > o.issued+staleAfter {
			return true
		}
	}

	return false
}

// failure returns the gravest current failure of the source, or nil. The caller holds mu.
func (u *upstream) failure() *retry {
	all := []*retry{&u.reading, &u.chain}
	for _, code := range slices.Sorted(maps.Keys(u.offers)) {
		all = append(all, &u.offers[code].retry)
	}

	if i := slices.IndexFunc(all, func(r *retry) bool { return r.err != nil }); i >= 0 {
		return all[i]
	}

	return nil
}

// settle updates Loaded, Synced and Confirmed. The caller holds mu.
func (u *upstream) settle() {
	tried := !u.contact.IsZero() && u.chain.err == nil
	done := true
	for _, o := range u.offers {
		tried = tried && o.tried
		done = done && !o.trying && len(o.steps) == 0
	}

	u.loaded = u.loaded || tried
	if tried && done && u.contact.After(u.synced) {
		u.synced = u.contact
	}

	if tried && done && !u.notFresh && u.contact.After(u.confirmed) {
		u.confirmed = u.contact
	}
}
