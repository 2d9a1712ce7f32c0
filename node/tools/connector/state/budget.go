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

	// Holds compares the remaining fields with a row's FirstSeenPass.

	// ClearedPass is the pass up to which no row is held.
	ClearedPass uint64 `json:"Cleared"`
	// CompletePass is the last pass in which the table looked complete. Later rows are held.
	CompletePass uint64 `json:"Checked"`
	// ChargedPass is the last pass whose adverse statuses have been checked against the budget. It takes the place
	// of CompletePass for them, because they do not wait for the rest of the table.
	ChargedPass uint64 `json:"Adverse"`
	// HeldAdversePass is the last pass with too many adverse changes.
	HeldAdversePass uint64 `json:"Held"`
	// HeldLiftsPass is the last pass with too many lifted statuses.
	HeldLiftsPass uint64 `json:"HeldLifts"`
	// HeldFlawsPass is the last pass with too many unreadable rows. They hold back no readable status.
	HeldFlawsPass uint64 `json:"HeldFlaws"`
}

// Holds reports whether a pending row with the given effect must wait.
func (b *ChangeBudget) Holds(r *rules.Row, effect rules.Effect) bool {
	pass := r.FirstSeenPass
	if pass <= b.ClearedPass {
		return false
	}

	hasTooManyAdverse := effect.IsAdverse && pass <= b.HeldAdversePass
	hasTooManyLifts := effect.LiftsStatus && pass <= b.HeldLiftsPass
	hasTooManyFlaws := effect.IsAdverse && r.IsUnreadable() && pass <= b.HeldFlawsPass
	isOverBudget := hasTooManyAdverse || hasTooManyLifts || hasTooManyFlaws
	if effect.NeedsConfirmation || isOverBudget {
		return true
	}

	// A row waits until the table has looked complete. A readable adverse status waits only until it has been
	// checked against its budget.
	lastReleasedPass := b.CompletePass
	if effect.IsAdverse && !r.IsUnreadable() {
		lastReleasedPass = max(b.CompletePass, b.ChargedPass)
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
