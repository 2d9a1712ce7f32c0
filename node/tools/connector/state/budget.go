package state

import (
	"encoding/json"

	"github.com/cockroachdb/pebble/v2"

	"github.com/hutong-project/hutong/node/tools/connector/rules"
)

// A ChangeBudget is the stored state of the mass-change limit: how much of each daily budget is
// used, and which pending rows may be sent. Rows are identified by the pass that first saw their
// current status.
type ChangeBudget struct {
	// Used holds the recent unconfirmed changes, which are adverse, lifted and missing. Each drains by
	// its limit per day.
	Used [3]float64
	At   int64 // when Used was updated, in Unix seconds

	// The remaining fields are pass numbers, not counts. Holds compares them with a row's FirstSeenPass.

	// Cleared is the pass up to which no row is held.
	Cleared uint64
	// Checked is the last pass in which the table looked complete. Later rows are held.
	Checked uint64
	// Adverse takes the place of Checked for adverse statuses, which do not wait for the rest of the table.
	Adverse uint64
	// Held and HeldLifts are the last passes with too many adverse changes and too many reinstatements.
	Held, HeldLifts uint64
	// HeldFlaws is the last pass with too many unreadable rows. They hold back no readable status.
	HeldFlaws uint64
}

// Holds reports whether a pending row with the given effect must wait.
func (b *ChangeBudget) Holds(r *rules.Row, effect rules.Effect) bool {
	pass := r.FirstSeenPass
	if pass <= b.Cleared {
		return false
	}

	hasTooManyAdverse := effect.IsAdverse && pass <= b.Held
	hasTooManyLifts := effect.LiftsStatus && pass <= b.HeldLifts
	hasTooManyFlaws := effect.IsAdverse && r.IsUnreadable() && pass <= b.HeldFlaws
	isOverBudget := hasTooManyAdverse || hasTooManyLifts || hasTooManyFlaws
	if effect.NeedsConfirmation || isOverBudget {
		return true
	}

	// A row waits until the table has looked complete. A readable adverse status waits only until it has been
	// checked against its budget.
	lastReleasedPass := b.Checked
	if effect.IsAdverse && !r.IsUnreadable() {
		lastReleasedPass = max(b.Checked, b.Adverse)
	}

	return pass > lastReleasedPass
}

var tableBudgetKey = []byte{byte(tableState)} // no Store of a directory of StoreVersion has an empty prefix

// LoadTableBudget returns the budget that all authorities share. The directory must be of StoreVersion.
func (db *DB) LoadTableBudget() (budget ChangeBudget, _ error) {
	err := db.load(tableBudgetKey, func(value []byte) error { return json.Unmarshal(value, &budget) })
	return budget, err
}

// SaveTableBudget stores the budget that all authorities share. It becomes durable with the next synced write.
func (db *DB) SaveTableBudget(budget ChangeBudget) error {
	value, err := json.Marshal(budget)
	if err != nil {
		return err
	}

	return db.pebble.Set(tableBudgetKey, value, pebble.NoSync)
}
