package limit

import (
	"sync"

	"github.com/hutong-project/hutong/node/tools/connector/state"
	"github.com/hutong-project/hutong/trust"
)

// A Table is the limits that apply to a table as a whole. It is safe for concurrent use.
type Table interface {
	// AuthorityLimits returns the daily limits of an authority with rowCount rows.
	AuthorityLimits(rowCount int) ChangeCounts
	// Admit must be called once with the store of each authority, when it is opened.
	Admit(*state.Store)

	// spend charges a change to the table's budget, if it fits. The result becomes durable with the caller's next
	// synced write.
	spend(change ChangeCounts, now trust.Time) (fits bool, _ error)
	// reset forgets the recent changes, because a person has confirmed a mass change.
	reset() error
	// reserveMarks sets the number of hold marks that an authority needs in all, if the table has room for them.
	reserveMarks(s *state.Store, count int) (hasRoom bool)
}

// A SingleTable is the table of one authority, whose own budget covers it.
type SingleTable struct {
	CustomLimit int // replaces all daily limits, unless it is 0
}

// AuthorityLimits implements Table.
func (t SingleTable) AuthorityLimits(rowCount int) ChangeCounts {
	return dailyLimits(rowCount, t.CustomLimit)
}

// Admit implements Table.
func (SingleTable) Admit(*state.Store) {}

func (SingleTable) spend(ChangeCounts, trust.Time) (fits bool, _ error) { return true, nil }

func (SingleTable) reset() error { return nil }

func (SingleTable) reserveMarks(*state.Store, int) (hasRoom bool) { return true }

// A StoreTable is the table of many authorities.
//
// Each authority's limits let a handful of changes pass, however small the authority is. With thousands of
// small authorities, those handfuls would add up to the whole table. So the table has the limits that a single
// authority of its size would have.
type StoreTable struct {
	db          *state.DB
	customLimit int

	mu        sync.Mutex         // is held while the budget is saved, so that the last write has the latest one
	budget    state.ChangeBudget // uses only Used and At
	rowCount  int                // the size of the table, as far as it has been accepted
	markCount int                // the sum of state.Record.Marks over the authorities
}

// LoadStoreTable loads the budget of a store. A customLimit other than 0 replaces the table's daily limits.
func LoadStoreTable(db *state.DB, customLimit int) (*StoreTable, error) {
	budget, err := db.LoadTableBudget()
	return &StoreTable{db: db, customLimit: customLimit, budget: budget}, err
}

// AuthorityLimits implements Table. A custom limit raises the limits to the authority's share of it.
func (t *StoreTable) AuthorityLimits(rowCount int) ChangeCounts {
	t.mu.Lock()
	defer t.mu.Unlock()

	tableRows := max(t.rowCount, rowCount, 1) // so that the share is at most the whole, even before Inspect
	share := int(float64(t.customLimit) * float64(rowCount) / float64(tableRows))
	limits := dailyLimits(rowCount, 0)
	return ChangeCounts{
		Adverse: max(limits.Adverse, share),
		Lifted:  max(limits.Lifted, share),
		Missing: max(limits.Missing, share),
		Flawed:  max(limits.Flawed, share),
	}
}

// Admit implements Table. It counts the hold marks that the authority had reserved before the connector started.
func (t *StoreTable) Admit(s *state.Store) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.markCount += s.Marks
}

func (t *StoreTable) spend(change ChangeCounts, now trust.Time) (fits bool, _ error) {
	t.mu.Lock()
	defer t.mu.Unlock()

	fits = spend(&t.budget, change, dailyLimits(t.rowCount, t.customLimit), now)
	if !fits {
		return false, nil
	}

	return true, t.db.SaveTableBudget(t.budget)
}

func (t *StoreTable) reset() error {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.budget = state.ChangeBudget{}
	return t.db.SaveTableBudget(t.budget)
}

// reserveMarks replaces an authority's reservation of hold marks by count. It may always shrink, but grows only while
// all authorities together stay within the maximum.
func (t *StoreTable) reserveMarks(s *state.Store, count int) (hasRoom bool) {
	t.mu.Lock()
	defer t.mu.Unlock()

	total := t.markCount - s.Marks + count
	maxTotal := max(maxHoldMarks, dailyLimits(t.rowCount, t.customLimit).Adverse)
	needsMore := count > s.Marks
	if needsMore && total > maxTotal {
		return false
	}

	t.markCount = total
	s.Marks = count
	return true
}

// Signs holds what only the whole table of a store can show. A sign makes an authority stricter about
// its own rows, and does not affect one whose rows are in order.
type Signs struct {
	// LooksTruncated is set if the authorities together have lost more rows than the table's limit. Each
	// loss counts only up to its authority's limit.
	LooksTruncated bool
	// IsMostlyAdverse is set if most rows of the first loads are adverse, as after a wrong mapping.
	IsMostlyAdverse bool
}

// A ShareSize counts the rows of one authority.
type ShareSize struct {
	Accepted int // when its table was last accepted; 0 before its first load
	Read     int // in a snapshot of the whole table
	Adverse  int // those of Read with a known status other than valid
}

// Inspect takes the sizes of all authorities' shares. It records the size of the table, on which the table's limits
// depend, and reports whether the table as a whole looks truncated or wrongly mapped.
func (t *StoreTable) Inspect(shares []ShareSize) Signs {
	rowCount := 0
	for _, share := range shares {
		if share.isFirstLoad() {
			rowCount += share.Read
		} else {
			rowCount += share.Accepted // a faulty read must not change the limits
		}
	}

	t.mu.Lock()
	t.rowCount = rowCount
	t.mu.Unlock()

	return Signs{
		LooksTruncated:  t.countLostRows(shares) > dailyLimits(rowCount, t.customLimit).Missing,
		IsMostlyAdverse: t.areFirstLoadsMostlyAdverse(shares),
	}
}

func (s ShareSize) isFirstLoad() bool { return s.Accepted == 0 }

// countLostRows adds up the rows that the authorities have lost. Each loss counts only up to its authority's limit,
// so that one authority which loses all its rows does not make the table look truncated.
func (t *StoreTable) countLostRows(shares []ShareSize) (count int) {
	for _, share := range shares {
		loss := max(share.Accepted-share.Read, 0)
		count += min(loss, t.AuthorityLimits(share.Accepted).Missing)
	}

	return count
}

// areFirstLoadsMostlyAdverse judges the first loads of all authorities as if they were one.
func (t *StoreTable) areFirstLoadsMostlyAdverse(shares []ShareSize) bool {
	var rowCount, adverseCount int
	for _, share := range shares {
		if share.isFirstLoad() {
			rowCount += share.Read
			adverseCount += share.Adverse
		}
	}

	return isMostlyAdverse(adverseCount, rowCount, dailyLimits(rowCount, t.customLimit))
}
