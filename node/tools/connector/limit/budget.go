package limit

import (
	"cmp"

	"github.com/hutong-project/hutong/node/tools/connector/state"
	"github.com/hutong-project/hutong/trust"
)

// ChangeCounts holds the number of licences in a change, by kind of change.
type ChangeCounts struct {
	Adverse int `json:"adverse"` // licences that get a status other than valid
	Lifted  int `json:"lifted"`  // licences that become valid again
	Missing int `json:"missing"` // licences in force that have left the table
	Flawed  int `json:"flawed"`  // licences that have a flawed row
}

// fields returns the counts that have a daily budget, in the order of state.ChangeBudget.Used.
func (c *ChangeCounts) fields() [3]*int {
	return [...]*int{&c.Adverse, &c.Lifted, &c.Missing}
}

// maxDailyLimit is the largest number of changes of one kind in a day that need no confirmation by
// default.
const maxDailyLimit = 10_000

// dailyLimits returns how many changes of each kind a table of the given size may have in a day:
// one per hundred rows, and at least a hundred. A small table may change a quarter of its rows, or
// a handful. The limit for flawed rows applies only to a first load. A customLimit other than 0
// replaces all limits.
func dailyLimits(rowCount, customLimit int) ChangeCounts {
	usualLimit := min(max(rowCount/100, 100), maxDailyLimit)
	limit := func(handful int) int {
		smallTableLimit := max(rowCount/4, handful)
		return cmp.Or(customLimit, min(usualLimit, smallTableLimit))
	}

	return ChangeCounts{Adverse: limit(20), Lifted: limit(20), Missing: limit(2), Flawed: limit(20)}
}

// spend adds change to the recent unconfirmed changes in b, and reports whether that is within the
// limits. If not, it adds nothing. The budgets are leaky buckets that drain by their limit each day,
// so a mass change cannot pass as many small ones.
func spend(b *state.ChangeBudget, change, limits ChangeCounts, now trust.Time) bool {
	if change == (ChangeCounts{}) {
		return true
	}

	const secondsPerDay = 24 * 3600
	elapsedDays := max(0, float64(int64(now)-b.At)/secondsPerDay)
	used := b.Used
	for i, n := range change.fields() {
		limit := float64(*limits.fields()[i])
		stillUsed := max(0, used[i]-elapsedDays*limit)
		used[i] = stillUsed + float64(*n)
		if *n > 0 && used[i] > limit {
			return false
		}
	}

	b.Used = used
	b.At = int64(now)
	return true
}
