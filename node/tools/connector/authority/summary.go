package authority

import (
	"cmp"
	"context"
	"fmt"
	"hash/maphash"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/tools/connector/limit"
	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/node/tools/connector/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
)

const (
	// summaryInterval is the time after which a summary is sent again although it has no news.
	summaryInterval = time.Hour
	// summaryTimeout bounds the time for which a summary keeps an authority and its worker busy.
	summaryTimeout = 5 * time.Second
	// summaryPause is how long no authority sends a summary after one has timed out.
	summaryPause = time.Minute
)

// Gaps says how many of an authority's licences in force would be turned away. It is immutable.
type Gaps struct {
	InForce   int
	Problems  map[string]int // by the name of a problem in the report; nil if there are none
	Ungranted map[string]int // the other licences of types that the authority may not issue, by type code
}

// summaryState is what an authority remembers of its summaries.
type summaryState struct {
	gaps     Gaps
	hold     limit.Hold // at the last count; zero if there was none
	sentAt   time.Time
	sentNews uint64 // see newsOf
}

// summaryRoute is what all authorities know about the node's route for summaries. It is safe for concurrent use.
type summaryRoute struct {
	isFailing   atomic.Bool
	pausedUntil atomic.Int64 // in Unix seconds
}

// updateSummary counts the licences in force again if a comparison or a hold may have changed the result. It sends
// the result if that has news, or is due. A failure is only logged, and the next comparison tries again.
func (a *Authority) updateSummary(ctx context.Context) {
	hold := *cmp.Or(a.hold, new(limit.Hold))
	if !a.agenda.needsSummary && hold == a.summary.hold {
		return
	}

	a.agenda.needsSummary = false
	a.summary.hold = hold
	summary, err := a.countLicences()
	if err != nil {
		a.logSummaryResult(err)
		return
	}

	a.summary.gaps = findGaps(&summary, a.info.Anchors)
	summary.LimitTypes()
	news := newsOf(&summary)
	isDue := news != a.summary.sentNews || time.Since(a.summary.sentAt) >= summaryInterval
	isPaused := time.Now().Unix() < a.shared.summaries.pausedUntil.Load()
	if a.shared.IsDryRun || !isDue || isPaused {
		return
	}

	if err := a.sendSummary(ctx, summary); err == nil {
		a.summary.sentAt = time.Now()
		a.summary.sentNews = news
	}
}

// countLicences returns the census of the last comparison, with the problems that only the log shows.
func (a *Authority) countLicences() (api.SourceSummary, error) {
	census := a.table.comparison.census.Clone()
	now := trust.TimeOf(time.Now())
	v := a.store.NewView()
	heldCount := 0
	count := func(r *rules.Row, problem rules.Problem) {
		if v.HasHoldMark(r) {
			heldCount++
		}

		if problem >= rules.ProblemFinal && !v.LetsPass(r, now) { // the census has the flaws of the rows themselves
			census.Block(r, problem, now)
		}
	}

	if a.hold != nil {
		for r := range v.Rows(state.TablePending) {
			count(r, rules.ProblemUnconfirmed)
		}
	}

	for line := range v.Rows(state.TableProblems) {
		if r := v.Reconciled(line.Key); r != nil && v.Pending(line.Key) == nil {
			count(r, line.Flaw)
		}
	}

	summary := census.Summary()
	summary.Source = a.shared.SourceName
	summary.Held = heldCount
	summary.Strays = a.shared.CountStrays(a.code)
	return summary, v.Close()
}

// findGaps compares a summary with the types that the anchors grant.
func findGaps(summary *api.SourceSummary, anchors []list.Anchor) (gaps Gaps) {
	for _, count := range summary.Problems {
		gaps.InForce += count
		gaps.Problems = summary.Problems
	}

	for code, count := range summary.Types {
		gaps.InForce += count
		isGranted := func(anchor list.Anchor) bool { return anchor.IssuesType(code) }
		if code == "" || slices.ContainsFunc(anchors, isGranted) {
			continue
		}

		if gaps.Ungranted == nil {
			gaps.Ungranted = map[string]int{}
		}

		gaps.Ungranted[code] = count
	}

	return gaps
}

var newsSeed = maphash.MakeSeed()

// newsOf returns a hash of what is worth sending at once. The number of licences of each type changes all day.
func newsOf(s *api.SourceSummary) uint64 {
	return maphash.String(newsSeed, fmt.Sprint(s.Problems, slices.Sorted(maps.Keys(s.Types)), s.Held, s.Strays))
}

func (a *Authority) sendSummary(ctx context.Context, summary api.SourceSummary) error {
	sendCtx, cancel := context.WithTimeout(ctx, summaryTimeout)
	defer cancel()

	err := a.session.PushSummary(sendCtx, summary)
	if ctx.Err() != nil {
		return err
	}

	if err != nil && sendCtx.Err() != nil { // thousands of timeouts would keep the heartbeats waiting for workers
		a.shared.summaries.pausedUntil.Store(time.Now().Add(summaryPause).Unix())
	}

	a.logSummaryResult(err)
	return err
}

// logSummaryResult logs the first of a series of failures, which usually concerns all authorities.
func (a *Authority) logSummaryResult(err error) {
	wasFailing := a.shared.summaries.isFailing.Swap(err != nil)
	if err != nil && !wasFailing {
		a.log.Warn("cannot report how many licences would be turned away; statuses and heartbeats are not affected",
			"error", err)
	}
}
