package authority

import (
	"cmp"
	"context"
	"fmt"
	"hash/maphash"
	"maps"
	"slices"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/parse"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/tools/connector/limit"
	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/node/tools/connector/state"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// summaryInterval is the time after which a summary is sent again although it has no news.
const summaryInterval = time.Hour

// Gaps says how many of an authority's licences in force would be turned away. It is immutable.
type Gaps struct {
	InForce   int
	Problems  map[string]int // by the name of a problem in the report; nil if there are none
	Ungranted map[string]int // the other licences of types that the authority may not issue, by type code
}

// summaryState is what an authority remembers of its summaries.
type summaryState struct {
	gaps       Gaps
	hold       limit.Hold // at the last count; zero if there was none
	queuedAt   time.Time
	queuedNews uint64 // see newsOf
}

// A summaryPush sends one summary.
type summaryPush func(context.Context) error

// HasSummaryToSend reports whether SendSummary has something to do.
func (a *Authority) HasSummaryToSend() bool { return a.queuedSummary.Load() != nil }

// SendSummary sends the latest summary, unless it has been sent already. It runs beside the authority's steps, so
// it delays none of them. Calls must not run concurrently.
func (a *Authority) SendSummary(ctx context.Context) error {
	push := a.queuedSummary.Load()
	if push == nil {
		return nil
	}

	if err := (*push)(ctx); err != nil {
		return err
	}

	a.queuedSummary.CompareAndSwap(push, nil) // a step may have queued a later one
	return nil
}

// updateSummary counts the licences in force again if a comparison or a hold may have changed the result.
func (a *Authority) updateSummary() error {
	hold := *cmp.Or(a.hold, new(limit.Hold))
	if !a.agenda.needsSummary && hold == a.summary.hold {
		return nil
	}

	summary, err := a.countLicences()
	if err != nil {
		return err
	}

	a.agenda.needsSummary = false
	a.summary.hold = hold
	a.queueSummary(summary)
	return nil
}

// summarizeRefusedLoad counts all licences of a first load that has been refused as turned away, unless a
// different connector has vouched for them.
func (a *Authority) summarizeRefusedLoad(census parse.Census) {
	if !a.info.HasHadHeartbeat() {
		a.queueSummary(api.SourceSummary{Problems: map[string]int{api.ProblemNotLoaded: census.Total()}})
	}
}

// queueSummary completes a summary, and leaves it for SendSummary if it has news or is due. It always updates the
// authority's Gaps.
func (a *Authority) queueSummary(summary api.SourceSummary) {
	a.summary.gaps = findGaps(&summary, a.info.Anchors)
	summary.LimitTypes()
	summary.Source = a.shared.SourceName
	summary.Store, summary.Strays = a.shared.CountStrays()

	// One authority is enough to tell the node about the strays.
	prevStrays := a.shared.queuedStrays.Swap(int64(summary.Strays))
	haveStraysChanged := prevStrays != int64(summary.Strays)
	news := a.newsOf(&summary)
	isDue := news != a.summary.queuedNews || time.Since(a.summary.queuedAt) >= summaryInterval
	isWorthSending := isDue || haveStraysChanged
	if a.shared.IsDryRun || !isWorthSending {
		return
	}

	a.summary.queuedAt = time.Now()
	a.summary.queuedNews = news
	a.queuedSummary.Store(new(summaryPush(a.session.PrepareSummary(summary))))
}

// countLicences returns the census of the last comparison, with the problems that only the log shows.
func (a *Authority) countLicences() (api.SourceSummary, error) {
	census := a.table.comparison.census.Unpack()
	now := trust.TimeOf(time.Now())
	v := a.store.NewView()
	heldCount := 0
	count := func(r *rules.Row, problem rules.Problem) {
		if v.HasHoldMark(r) {
			heldCount++
		}

		// Problems are ordered. Those before ProblemFinal are flaws, which the census has counted already, and missing
		// rows, which it does not have.
		isAboutLog := problem >= rules.ProblemFinal
		if isAboutLog && !v.LetsPass(r, now) {
			census.Block(r, problem, now)
		}
	}

	switch {
	case !a.canVouch(): // a confirmation alone would make no licence valid
		for r := range v.Rows(state.TablePending) {
			count(r, rules.ProblemNoInterval)
		}

		for key := range v.BacklogKeys(rules.RowKey{}) {
			if r, _ := v.AwaitedListing(key, now); r != nil {
				count(r, rules.ProblemNoInterval)
			}
		}
	case a.hold != nil:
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
	summary.Held = heldCount
	return summary, v.Close()
}

// findGaps compares a summary with the types that the anchors grant.
func findGaps(summary *api.SourceSummary, anchors []list.Anchor) (gaps Gaps) {
	for _, count := range summary.Problems {
		gaps.InForce += count
	}

	if gaps.InForce > 0 {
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
// Gaining or losing the heartbeat interval is news, because a node then looks for the summary under a different key.
func (a *Authority) newsOf(s *api.SourceSummary) uint64 {
	return maphash.String(newsSeed, fmt.Sprint(s.Problems, slices.Sorted(maps.Keys(s.Types)), s.Held, a.canVouch()))
}
