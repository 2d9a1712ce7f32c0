package objections

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/hutong-project/hutong/consensus/state"
	"github.com/hutong-project/hutong/consensus/storage/store"
	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/query"
)

const (
	watchEvery   = 250 * time.Millisecond // for changes of objections
	roundEvery   = 30 * time.Second       // also the time limit of a round
	maxExchanges = 50                     // per round and home province
	restFactor   = 9                      // maintenance uses at most a tenth of the time
)

// Run performs the leader's duties until ctx ends. Exchanges have their own goroutine, so a slow
// province delays no flag.
func (s *Service) Run(ctx context.Context) error {
	var group sync.WaitGroup
	defer group.Wait()

	group.Go(func() {
		for delay.Sleep(ctx, roundEvery) == nil {
			if s.writesAsLeader() > 0 {
				s.report("sending objections", s.exchangeAll(ctx))
			}
		}
	})

	var seen uint64
	var last time.Time
	for delay.Sleep(ctx, watchEvery) == nil {
		writes := s.writesAsLeader()
		if writes == 0 && seen != 0 {
			s.publish(nil)
		} else if writes != 0 && (writes != seen || time.Since(last) > roundEvery) {
			last = time.Now()
			s.report("maintaining objections", s.maintain(ctx))
			_ = delay.Sleep(ctx, min(restFactor*time.Since(last), roundEvery))
		}

		seen = writes
	}

	return nil
}

// writesAsLeader returns the number of changes of objections, or 0 on a follower.
func (s *Service) writesAsLeader() (n uint64) {
	if _, _, self := s.cfg.StatusLog.Leader(); self {
		s.report("reading objections", s.cfg.RaftState.ReadNotes(func(db store.Reader) (err error) {
			n, err = state.ObjectionWriteCount(db)
			return err
		}))
	}

	return n
}

// report logs the failure of work that the next round repeats.
func (s *Service) report(work string, err error) {
	if err != nil &&
		!refusedAs(err, state.Conflict) &&
		!errors.Is(err, context.Canceled) &&
		!errors.Is(err, state.ErrClosed) {
		s.cfg.Logger.Warn(work, "error", err)
	}
}

// exchangeAll delivers and refreshes objections. The order is random, so one that always fails
// cannot block the others.
func (s *Service) exchangeAll(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, roundEvery)
	defer cancel()

	homes := map[trust.Province][]*record{}
	err := s.storage.scan(ctx, func(r *record) {
		if r.Active && r.from == s.cfg.Own && s.storage.open(r) == nil && s.awaitsHome(r) {
			homes[r.Home] = append(homes[r.Home], r)
		}
	})

	var group sync.WaitGroup
	for _, records := range homes {
		group.Go(func() {
			for n, i := range rand.Perm(len(records)) {
				if n == maxExchanges || s.exchange(ctx, records[i]) == query.TryLater {
					return
				}
			}
		})
	}

	group.Wait()
	return err
}

// maintain writes flags, deletes expired objections, encrypts for new keys, and updates the metrics.
func (s *Service) maintain(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, roundEvery)
	defer cancel()

	oldest := s.cfg.Now().Add(-time.Duration(cmp.Or(s.cfg.Settings().KeepDays, 180)) * 24 * time.Hour)
	counts := objectionCounts{}
	credentials := map[string][]*record{}
	var expired, outdated []*record
	refused := map[[2]string][]*record{} // by province and filer
	err := s.storage.scan(ctx, func(r *record) {
		lacksKey := s.storage.lacksKey(r)
		unreadable := (r.Active || lacksKey) && s.storage.open(r) != nil
		side := sideHome
		if r.Home != s.cfg.Own {
			side = sideFiling
		}

		switch {
		case r.Changed < oldest && (!r.Active || unreadable || (side == sideFiling && r.Reason != "")):
			expired = append(expired, r)
			return
		case unreadable:
			counts.add(side, "unreadable", true)
			return
		case lacksKey:
			counts.add(side, "old-key", true)
			outdated = append(outdated, r)
		}

		filer := [2]string{string(r.from), r.filer}
		if r.refused && !r.Active {
			refused[filer] = append(refused[filer], r)
		}

		if r.Active {
			counts.add(side, "open", isOpen(r.state()))
			counts.add(side, "overdue", s.overdue(r))
			counts.add(side, "flag-pending", r.FlagPending)
			if id := r.Filing.Claim.Identifier; side == sideHome && (r.FlagPending || disputes(r.state())) {
				credentials[id] = append(credentials[id], r)
			}
		}
	})
	if err != nil {
		return err
	}

	s.publish(counts)

	// One objection that fails must not hold up the others.
	keepFirst := func(failure error) {
		if err == nil {
			err = failure
		}
	}

	for _, records := range credentials {
		keepFirst(s.flag(ctx, records))
	}

	for _, r := range outdated {
		keepFirst(s.storage.save(ctx, r))
	}

	for _, records := range refused { // no quota bounds them, so the oldest make room
		slices.SortFunc(records, func(a, b *record) int { return cmp.Compare(b.Changed, a.Changed) })
		expired = append(expired, records[min(len(records), s.storage.quota()/2):]...)
	}

	for _, r := range expired {
		keepFirst(s.storage.remove(ctx, r))
	}

	return err
}

const (
	sideHome   = "home"
	sideFiling = "filing"
)

// objectionCounts counts objections by side and condition.
type objectionCounts map[[2]string]float64

func (t objectionCounts) add(side, condition string, applies bool) {
	if applies {
		t[[2]string{side, condition}]++
	}
}

func (s *Service) publish(t objectionCounts) {
	for _, side := range []string{sideHome, sideFiling} {
		for _, condition := range []string{"open", "overdue", "flag-pending", "old-key", "unreadable"} {
			s.counts.WithLabelValues(side, condition).Set(t[[2]string{side, condition}])
		}
	}
}
