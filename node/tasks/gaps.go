package tasks

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/issuing/summaries"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// The kinds of the tasks that follow from the connectors' summaries.
const (
	kindTypes  = "types"
	kindRows   = "rows"
	kindStrays = "strays"
	kindHeld   = "held"
)

// defaultGapAuthorities is the number of authorities in a report, unless the request has a limit.
const defaultGapAuthorities = 200

// checkProvinceGaps adds one task for each kind of gap, however many authorities have it.
func (r *report) checkProvinceGaps(tally summaries.Tally, trustList *list.Indexed) {
	r.checkGaps(tally)
	if tally.Strays > 0 {
		cause := causes[CauseStray]
		symptom := fmt.Sprintf("licences in force that would be turned away because their rows belong to no connected authority: %d",
			tally.Strays)
		r.addTask(LevelWarning, kindStrays, symptom, advice{cause.Who, cause.Remedy})
	}

	if tally.Held == 0 {
		return
	}

	symptom := fmt.Sprintf("licences and files waiting for confirmation: %d", tally.Held)
	if !r.isPublic {
		worst, count := selectWorst(tally.Affected, maxNamesInTask, func(c summaries.Counts) int { return c.Held })
		var names []string
		for _, a := range worst {
			names = append(names, authorityName(trustList, a.Authority)+" ("+a.Authority+")")
		}

		symptom = fmt.Sprintf("held licences and files: %d; their authorities: %d, including %s",
			tally.Held, count, joinFirstNames(names))
	}

	task := r.addTask(LevelWarning, kindHeld, symptom, advice{
		WhoAuthority,
		"Unusually many rows of a table have changed. Ask the authority's engineer to read the connector's report, and then to repair the table or run `hutong issuer confirm`.",
	})
	task.Consequence = consequenceIndeterminate
}

// checkAuthorityGaps is checkProvinceGaps for the tally of one authority.
func (r *report) checkAuthorityGaps(tally summaries.Tally) {
	r.checkGaps(tally)
	if tally.Held > 0 {
		symptom := fmt.Sprintf("licences and files waiting for confirmation: %d", tally.Held)
		r.addTask(LevelProblem, kindHeld, symptom, advice{
			WhoAuthority,
			"Unusually many rows of the table have changed, so these are indeterminate. Ask the engineer to read the connector's report, and then to repair the table or run `hutong issuer confirm`.",
		})
	}
}

// checkGaps adds the tasks that name no authority. They are only warnings, because a large table
// always has a few bad rows.
func (r *report) checkGaps(tally summaries.Tally) {
	if tally.Ungranted > 0 {
		cause := causes[CauseTypeNotGranted]
		symptom := fmt.Sprintf("licences in force that would be turned away because their type is not granted: %d",
			tally.Ungranted)
		r.addTask(LevelWarning, kindTypes, symptom, advice{cause.Who, cause.Remedy})
	}

	if tally.Flawed > 0 {
		cause := causes[sortByCount(tally.Problems)[0]]
		symptom := fmt.Sprintf("licences in force that would be turned away because of their rows: %d; most often, %s",
			tally.Flawed, cause.Why)
		r.addTask(LevelWarning, kindRows, symptom, advice{cause.Who, cause.Remedy})
	}

	// This is routine, because an authority's own software may send heartbeats and nothing else.
	if tally.Unreported > 0 {
		symptom := fmt.Sprintf("data sources that have not reported which licences would be turned away: %d",
			tally.Unreported)
		r.addTask(LevelRoutine, kindUnknown, symptom, advice{
			WhoAuthority,
			"Upgrade the connector, or read its log. Other software can send the same summary (docs/formats/issuer-heartbeat.md).",
		})
	}
}

// sortByCount returns the keys of counts, the highest count first.
func sortByCount(counts map[string]int) []string {
	return slices.SortedFunc(maps.Keys(counts), func(a, b string) int {
		return cmp.Or(cmp.Compare(counts[b], counts[a]), cmp.Compare(a, b))
	})
}

// selectWorst returns up to limit authorities with the highest measure, in descending order, and the
// number of all whose measure is not zero. It does not sort the thousands that it leaves out.
func selectWorst(
	authorities []summaries.AuthorityCounts,
	limit int,
	measure func(summaries.Counts) int,
) (worst []*summaries.AuthorityCounts, count int) {
	compare := func(a, b *summaries.AuthorityCounts) int {
		return cmp.Or(cmp.Compare(measure(b.Counts), measure(a.Counts)), cmp.Compare(a.Authority, b.Authority))
	}

	for i := range authorities {
		a := &authorities[i]
		if measure(a.Counts) == 0 {
			continue
		}

		count++
		if position, _ := slices.BinarySearchFunc(worst, a, compare); position < limit {
			worst = slices.Insert(worst[:min(len(worst), limit-1)], position, a)
		}
	}

	return worst, count
}

func authorityName(trustList *list.Indexed, authority string) string {
	name, _ := describeAnchors(trustList, authority)
	return name
}

// handleGaps relies on the route's policy: only an operator has no authority.
func (s *service) handleGaps(c *route.Call) error {
	limit, err := strconv.Atoi(cmp.Or(c.R.URL.Query().Get("limit"), strconv.Itoa(defaultGapAuthorities)))
	if err != nil || limit < 0 {
		return trust.Refuse(trust.Malformed, "limit must be 0 or a positive number")
	}

	c.Audit.SkipOnSuccess() // the console asks every few seconds
	view, _ := s.localProvince()
	if authority := c.Principal.Authority; authority != "" {
		return c.WritePrivateJSON(s.describeAuthorityGaps(view, authority, limit))
	}

	return c.WritePrivateJSON(s.describeGaps(view, s.cfg.Summaries.Province(view), limit))
}

func (s *service) describeAuthorityGaps(view *registry.View, authority string, limit int) api.GapReport {
	return s.describeGaps(view, s.cfg.Summaries.Authority(view, authority), limit)
}

func (s *service) describeGaps(view *registry.View, tally summaries.Tally, limit int) api.GapReport {
	gaps := api.GapReport{
		InForce:     tally.InForce + tally.Strays,
		TurnedAway:  tally.TurnedAway() + tally.Strays,
		Held:        tally.Held,
		Causes:      []api.GapCause{},
		Authorities: []api.AuthorityGaps{},
		Unreported:  tally.Unreported,
		Oldest:      tally.Oldest,
	}

	counts := countByCause(tally)
	if tally.Strays > 0 {
		counts[CauseStray] = tally.Strays
	}

	for _, name := range sortByCount(counts) {
		cause := causes[name]
		gaps.Causes = append(gaps.Causes, api.GapCause{
			Cause:  name,
			Count:  counts[name],
			Why:    translate(cause.Why),
			Who:    translate(cause.Who),
			Remedy: translate(cause.Remedy),
		})
	}

	var worst []*summaries.AuthorityCounts
	worst, gaps.AuthorityCount = selectWorst(tally.Affected, limit, summaries.Counts.TurnedAway)
	trustList := cmp.Or(view.Provinces[view.LocalProvince], new(registry.Province)).List
	for _, a := range worst {
		own := s.cfg.Summaries.Authority(view, a.Authority)
		gaps.Authorities = append(gaps.Authorities, api.AuthorityGaps{
			Authority:  a.Authority,
			Name:       authorityName(trustList, a.Authority),
			InForce:    own.InForce,
			TurnedAway: own.TurnedAway(),
			Causes:     countByCause(own),
			Types:      own.Types,
			Oldest:     own.Oldest,
		})
	}

	return gaps
}

// countByCause returns a new map that adds up to tally.TurnedAway.
func countByCause(tally summaries.Tally) map[string]int {
	counts := maps.Clone(tally.Problems)
	if tally.Ungranted > 0 {
		counts[CauseTypeNotGranted] = tally.Ungranted
	}

	return counts
}
