package tasks

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust/verdict"
)

const (
	// holdCountLifetime is how long a count of zero is reused for an authority that has sent new batches.
	holdCountLifetime = 30 * time.Second
	// maxHoldCountWait bounds the counting for one request. The next request continues.
	maxHoldCountWait = 3 * time.Second
)

// reasonHeld is the code that a held licence gets.
var reasonHeld = verdict.CredentialStatusOther.Reason().Code

// A holdCount is the number of an authority's held licences.
type holdCount struct {
	count     int
	lastBatch uint64 // the authority's last batch at countedAt
	countedAt time.Time
}

func (c holdCount) isCurrent(lastBatch uint64) bool {
	if c.lastBatch == lastBatch {
		return true
	}

	return c.count == 0 && time.Since(c.countedAt) < holdCountLifetime
}

// checkHolds adds one warning for all the authorities whose held licences were turned away this week.
// Counting reads an authority's batches, so the refusals choose whom to count. They decide nothing else,
// because anybody can cause them. lastBatches has the number of each authority's last batch.
func (s *service) checkHolds(r *report, request *http.Request, refusals api.Refusals, lastBatches map[string]uint64) {
	var authorities []api.RefusalCount
	for _, count := range refusals.Counts {
		if count.Reason == reasonHeld && count.Last7Days > 0 {
			authorities = append(authorities, count)
		}
	}

	if len(authorities) == 0 {
		return
	}

	// The deadline includes the wait for a turn, so that waiting requests do not add up.
	ctx, cancel := context.WithTimeout(request.Context(), maxHoldCountWait)
	defer cancel()

	s.holdsTurn <- struct{}{}
	defer func() { <-s.holdsTurn }()

	if !s.refreshHoldCounts(request.WithContext(ctx), authorities, lastBatches) {
		r.tasks = append(r.tasks, Unknown("cannot determine whether changes are waiting for confirmation"))
	}

	var names []string
	total := 0
	for _, a := range authorities {
		if count := s.holdCounts[a.Authority].count; count > 0 {
			names = append(names, a.Name+" ("+a.Authority+")")
			total += count
		}
	}

	if total > 0 {
		symptom := fmt.Sprintf("licences and files waiting for confirmation: %d", total)
		if !r.isPublic {
			symptom = fmt.Sprintf("held licences and files: %d; their authorities: %d, including %s",
				total, len(names), joinFirstNames(names))
		}

		task := r.addTask(LevelWarning, "held", symptom, advice{
			WhoAuthority,
			"Unusually many rows of a table have changed. Ask the authority's engineer to read the connector's report, and then to repair the table or run `hutong issuer confirm`.",
		})
		task.Consequence = consequenceIndeterminate
	}
}

// refreshHoldCounts updates the oldest counts first, and reports whether all are current. The caller
// must have filled holdsTurn.
func (s *service) refreshHoldCounts(
	request *http.Request,
	authorities []api.RefusalCount,
	lastBatches map[string]uint64,
) bool {
	var outdated []string
	for _, a := range authorities {
		if !s.holdCounts[a.Authority].isCurrent(lastBatches[a.Authority]) {
			outdated = append(outdated, a.Authority)
		}
	}

	slices.SortFunc(outdated, func(a, b string) int {
		return cmp.Or(s.holdCounts[a].countedAt.Compare(s.holdCounts[b].countedAt), cmp.Compare(a, b))
	})

	isComplete := true
	for _, authority := range outdated {
		if request.Context().Err() != nil {
			return false
		}

		count, err := s.cfg.CountHeld(request, authority)
		if err != nil {
			isComplete = false
			continue
		}

		s.holdCounts[authority] = holdCount{count, lastBatches[authority], time.Now()}
	}

	return isComplete
}
