package operate

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/hutong-project/hutong/federation/delay"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/atomicfile"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/verdict"
)

// CheckCountsFileName is the file in a node's data directory that holds its checks per day.
const CheckCountsFileName = "checks.json"

const (
	// statisticsDays is the number of days in api.CheckStatistics.
	statisticsDays = 30
	// maxStoredDays bounds the number of stored days. The bound is not an age, so that a clock that
	// is briefly wrong cannot erase the history.
	maxStoredDays = statisticsDays + 5
	// checkSaveInterval is the longest period whose counts a crash can lose. Saves happen at
	// multiples of it, and therefore also at midnight.
	checkSaveInterval = time.Minute
)

// dailyCounts are the counts of one node, as it stores them and sends them to the other nodes.
type dailyCounts struct {
	Since trust.Time           `json:"since"` // when the node began to count
	Days  map[string]dayCounts `json:"days"`  // by date in Beijing; days without checks are absent
}

// dayCounts are the counts of one day. Each check is in Provinces, and also in Reasons if it has a
// decisive reason.
type dayCounts struct {
	// The keys are strings because the empty key, for an unidentified issuer, is not a valid province.
	Provinces map[string]api.ResultCounts       `json:"provinces"`
	Reasons   map[verdict.Code]api.ResultCounts `json:"reasons"`
}

// cloneCounts returns a copy of counts that is never nil.
func cloneCounts[K comparable](counts map[K]api.ResultCounts) map[K]api.ResultCounts {
	clone := make(map[K]api.ResultCounts, len(counts))
	maps.Copy(clone, counts)
	return clone
}

func dateInBeijing(t time.Time) string { return t.In(trust.ChinaZone).Format(time.DateOnly) }

// A checkHistory keeps this node's checks per day in a file. It derives them from the increase of
// the counter hutong_verdicts_total, so it adds no work to a check. It is safe for concurrent use.
type checkHistory struct {
	path  string
	clock func() time.Time
	log   *slog.Logger

	saveMu sync.Mutex // held while the file is written, so that older counts cannot replace newer ones

	mu          sync.Mutex
	metrics     *route.Metrics // nil until the HTTP interface is open
	counts      dailyCounts    // its maps are replaced, never modified, so a copy may be read without mu
	lastReading map[route.CheckLabels]uint64
	lastReadAt  time.Time
	isSaved     bool
}

// openCheckHistory returns the history that is stored at path. If the file is missing or corrupt,
// counting starts now: statistics must not keep a node from starting.
func openCheckHistory(path string, clock func() time.Time, log *slog.Logger) *checkHistory {
	h := &checkHistory{path: path, clock: clock, log: log, lastReadAt: clock()}
	atomicfile.RemoveTemporary(path)
	counts, err := readDailyCounts(path)
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			log.Warn("discarding the stored counts of checks", "path", path, "error", err)
		}

		h.counts = dailyCounts{Since: trust.TimeOf(h.lastReadAt)}
		return h
	}

	h.counts = counts
	h.isSaved = true
	return h
}

func readDailyCounts(path string) (counts dailyCounts, _ error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return counts, err
	}

	err = json.Unmarshal(data, &counts)
	return counts, err
}

// SetMetrics sets the source of the counts. Its counters must still be zero.
func (h *checkHistory) SetMetrics(metrics *route.Metrics) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.metrics = metrics
}

// Run saves the counts every checkSaveInterval until ctx is done. It returns nil.
func (h *checkHistory) Run(ctx context.Context) error {
	for {
		now := h.clock()
		if delay.Sleep(ctx, now.Truncate(checkSaveInterval).Add(checkSaveInterval).Sub(now)) != nil {
			return nil
		}

		h.Save()
	}
}

// Counts returns the current counts. The caller must not modify them.
func (h *checkHistory) Counts() dailyCounts {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.addNewChecks()
	return h.counts
}

// Save writes the current counts to the file if they have changed. A failure is logged, and the
// next call tries again.
func (h *checkHistory) Save() {
	h.saveMu.Lock()
	defer h.saveMu.Unlock()

	h.mu.Lock()
	h.addNewChecks()
	counts, wasSaved := h.counts, h.isSaved
	h.isSaved = true
	h.mu.Unlock()

	if wasSaved {
		return
	}

	data, _ := json.Marshal(counts) // cannot fail
	if err := atomicfile.Replace(h.path, data, func(string) error { return nil }); err != nil {
		h.log.Warn("saving the counts of checks", "error", err)
		h.mu.Lock()
		h.isSaved = false
		h.mu.Unlock()
	}
}

// addNewChecks adds the checks since the last reading to the day of that reading. The caller must
// hold mu.
func (h *checkHistory) addNewChecks() {
	reading, previousReading := h.metrics.CheckCounts(), h.lastReading
	date := dateInBeijing(h.lastReadAt)
	h.lastReading = reading
	h.lastReadAt = h.clock()
	if maps.Equal(reading, previousReading) {
		return
	}

	oldDay := h.counts.Days[date]
	day := dayCounts{Provinces: cloneCounts(oldDay.Provinces), Reasons: cloneCounts(oldDay.Reasons)}
	for labels, count := range reading {
		if count == previousReading[labels] {
			continue
		}

		increase := countsWithResult(labels.Result, count-previousReading[labels])
		province := string(labels.Province)
		day.Provinces[province] = day.Provinces[province].Plus(increase)
		if labels.Reason != "" {
			day.Reasons[labels.Reason] = day.Reasons[labels.Reason].Plus(increase)
		}
	}

	days := map[string]dayCounts{}
	dates := slices.Sorted(maps.Keys(h.counts.Days))
	for _, keptDate := range dates[max(0, len(dates)-maxStoredDays+1):] {
		days[keptDate] = h.counts.Days[keptDate]
	}

	days[date] = day
	h.counts.Days = days
	h.isSaved = false
}

func countsWithResult(result verdict.Result, count uint64) api.ResultCounts {
	switch result {
	case verdict.Valid:
		return api.ResultCounts{Valid: count}
	case verdict.Invalid:
		return api.ResultCounts{Invalid: count}
	case verdict.NotRead:
		return api.ResultCounts{NotRead: count}
	}

	return api.ResultCounts{Indeterminate: count}
}

// summarizeChecks adds up the counts of several nodes for the statisticsDays days that end today.
func summarizeChecks(nodes []dailyCounts, now time.Time) api.CheckStatistics {
	statistics := api.CheckStatistics{Reasons: []api.ReasonChecks{}, Provinces: []api.ProvinceChecks{}}
	byProvince := map[string]api.ResultCounts{}
	byReason := map[verdict.Code]api.ResultCounts{}
	for daysAgo := statisticsDays - 1; daysAgo >= 0; daysAgo-- {
		day := api.DailyChecks{Date: dateInBeijing(now.Add(-time.Duration(daysAgo) * 24 * time.Hour))}
		for _, node := range nodes {
			for province, counts := range node.Days[day.Date].Provinces {
				byProvince[province] = byProvince[province].Plus(counts)
				day.Counts = day.Counts.Plus(counts)
			}

			for code, counts := range node.Days[day.Date].Reasons {
				byReason[code] = byReason[code].Plus(counts)
			}
		}

		statistics.Days = append(statistics.Days, day)
	}

	for _, province := range keysByFrequency(byProvince) {
		statistics.Provinces = append(statistics.Provinces,
			api.ProvinceChecks{Province: trust.Province(province), Counts: byProvince[province]})
	}

	for _, code := range keysByFrequency(byReason) {
		zh, en, _ := verdict.CodeMessages(code) // a node of a later release may know more codes
		statistics.Reasons = append(statistics.Reasons,
			api.ReasonChecks{Code: code, Message: api.Sentence{ZH: zh, EN: en}, Counts: byReason[code]})
	}

	return statistics
}

// keysByFrequency returns the keys of counts, the most frequent first.
func keysByFrequency[K cmp.Ordered](counts map[K]api.ResultCounts) []K {
	return slices.SortedFunc(maps.Keys(counts), func(a, b K) int {
		return cmp.Or(cmp.Compare(counts[b].Total(), counts[a].Total()), cmp.Compare(a, b))
	})
}
