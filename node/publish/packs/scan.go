package packs

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/offline/pack"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// After a scan, changes of the log wait for scanPausePerEvent times the number of events, but at
// most maxScanPause. That is well within the default age of a fresh head.
const (
	scanPausePerEvent = 50 * time.Microsecond
	maxScanPause      = 2 * time.Minute
)

// randomRead is the price of looking up an event, relative to reading it in order.
const randomRead = 10

// A scan is the result of reading all events of a province.
type scan struct {
	lists    [3]trust.Digest // national list, applied trust list, published trust list
	log      registry.LogInfo
	head     []byte     // the newest head whose log the sets cover
	pauseEnd time.Time  // no new scan before
	pending  bool       // an event was not effective yet, so the sets may shrink without a change of the log
	lifetime trust.Time // seconds for which a pack can make a credential valid
	due      trust.Time // when the next end that the log states comes within lifetime; 0: never
	events   int

	// The position of an unfinished scan. Each part reads a newer state than the last, so all parts
	// cover head.
	kinds       []statuslog.Kind // not yet read completely
	next        trust.Subject    // of kinds[0]
	history     pack.History
	advanced    time.Time
	credentials *state.CredentialScan

	sets  [][]pack.Set // by layer
	crls  []pack.CRL
	whole statusParts // for all authorities
}

// scanned returns a current or recent scan. The applied log is never behind the published head.
func (m *Maker) scanned(r *state.ReadTx, published *registry.Province, now trust.Time) (*scan, error) {
	p := r.View.Provinces[published.Code]
	lists := [3]trust.Digest{r.View.National.Digest, p.List.Digest, published.List.Digest}
	last := m.scans[p.Code]
	reusable := last != nil && last.lists == lists
	if reusable && last.log == p.Log && !last.pending && (last.due.IsZero() || now < last.due) {
		last.head = published.Head.Raw
		return last, nil
	}

	if reusable && m.cfg.Clock().Before(last.pauseEnd) {
		return last, nil
	}

	s := m.unfinished[p.Code]
	delete(m.unfinished, p.Code)
	if s == nil || s.lists != lists || m.cfg.Clock().Sub(s.advanced) > maxScanPause {
		clocks := p.Entry.ClocksOf(r.View.National.Policy)
		s = &scan{
			lifetime:    trust.Time(clocks.MaxHeadAge+clocks.Grace) + trust.Time(maxScanPause/time.Second),
			lists:       lists,
			log:         p.Log,
			head:        published.Head.Raw,
			credentials: state.NewCredentialScan(p),
			kinds:       append(slices.Clone(pack.SetKinds), statuslog.KindCRL),
		}
	}

	for s.advanced = m.cfg.Clock(); len(s.kinds) > 0; {
		switch err := s.read(r, p.Code, now, m.budget); {
		case errors.Is(err, budget.ErrSpent):
			m.unfinished[p.Code] = s
			if reusable && m.cfg.Clock().Before(last.pauseEnd.Add(maxScanPause)) {
				return last, nil
			}

			return nil, fmt.Errorf("%w: the log is long; ask again to continue", state.ErrBusy)
		case err != nil:
			return nil, err
		}
	}

	var err error
	s.sets = s.history.Layers()
	if s.whole, err = layersOf(s.sets, s.crls, nil); err != nil {
		return nil, err
	}

	s.pauseEnd = m.cfg.Clock().Add(min(time.Duration(s.events)*scanPausePerEvent, maxScanPause))
	m.scans[p.Code] = s
	s.credentials = nil
	s.history = pack.History{}
	return s, nil
}

// read adds the remaining events of one kind, until b is spent. Each authority's events count
// separately.
func (s *scan) read(r *state.ReadTx, code trust.Province, now trust.Time, b *budget.Budget) error {
	kind := s.kinds[0]
	pay := func(sequential, random int) error {
		err := b.Err()
		_ = b.Take(sequential+randomRead*random, budget.Element) // stops the next step, so that every request advances
		return err
	}

	add := func(all []statuslog.Entry) {
		s.events += len(all)
		byAuthority := map[string][]statuslog.Entry{}
		for _, e := range all {
			byAuthority[e.Authority] = append(byAuthority[e.Authority], e)
			s.pending = s.pending || e.Effective > now
		}

		for authority, entries := range byAuthority {
			if kind != statuslog.KindCRL {
				s.record(authority, all[0].Subject, entries, now)
				continue
			}

			last := &entries[len(entries)-1]
			s.crls = append(s.crls, pack.CRL{
				Subject:    last.Subject,
				ThisUpdate: last.Effective,
				NextUpdate: last.Expires,
			})
		}
	}

	var err error
	if kind == statuslog.KindCredential {
		err = s.credentials.Continue(r.Store(), r.View.Provinces[code], pay, add)
	} else {
		err = r.Subjects(code, kind, s.next, func(subject trust.Subject, all []statuslog.Entry) error {
			s.next = subject
			if err := pay(0, len(all)); err != nil {
				return err
			}

			add(all)
			return nil
		})
	}

	if err != nil {
		return err
	}

	s.kinds = s.kinds[1:]
	s.next = trust.Subject{}
	return nil
}

// record adds the entries of one authority about one subject to the history. Only the state after the
// last entry must be exact. The earlier ones keep old layers as they were, so a cheap guess serves.
func (s *scan) record(authority string, subject trust.Subject, entries []statuslog.Entry, now trust.Time) {
	kind := s.kinds[0]
	was := false
	for i := range entries {
		is := entries[i].Adverse()
		if i == len(entries)-1 {
			is = statuslog.HistoryLength(entries) > statuslog.MaxHistory || // a node would not read it
				!staysValid(entries, now) || (kind == statuslog.KindSeal && everOutOfUse(entries, now))
		}

		if is != was {
			s.history.Record(authority, kind, subject, is, entries[i].Recorded)
		}

		was = is
	}

	// Sets have no dates, so a credential must be in the set of every pack that may still be in use
	// when the credential ends.
	last := statuslog.Fold(entries, math.MaxInt64)
	end := last.Expires
	if last.VoidEnd != nil {
		end = last.VoidEnd.Expires
	}

	if !was && !end.IsZero() {
		if due := end - s.lifetime; now >= due {
			s.history.Record(authority, kind, subject, true, max(due, entries[len(entries)-1].Recorded))
		} else {
			s.due = min(cmp.Or(s.due, due), due)
		}
	}
}

// staysValid reports whether the entries leave their subject valid now and at all later times.
func staysValid(entries []statuslog.Entry, now trust.Time) bool {
	valid := func(at trust.Time) bool {
		status := statuslog.Fold(entries, at).Status
		return status == 0 || status == statuslog.StatusValid
	}

	return valid(now) &&
		!slices.ContainsFunc(entries, func(e statuslog.Entry) bool { return e.Effective > now && !valid(e.Effective) })
}

// everOutOfUse reports whether a seal has had an adverse status that was no mistake. Sealings of
// that time fail after a reinstatement too.
func everOutOfUse(entries []statuslog.Entry, now trust.Time) bool {
	return slices.ContainsFunc(statuslog.Uncorrected(entries, now), func(e statuslog.Entry) bool {
		return !e.Void && e.Adverse()
	})
}
