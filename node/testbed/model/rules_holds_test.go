package model_test

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/hutong-project/hutong/node/testbed/model"
	"github.com/hutong-project/hutong/node/tools/connector"
)

// lowerLimit makes almost every change a mass change.
func (s *simulation) lowerLimit([]string) {
	if s.table.limit != 1 {
		s.table.closeConnector()
		s.table.limit = 1
	}
}

// changeAllRows is a faulty UPDATE that ends every valid licence except the bystander.
func (s *simulation) changeAllRows(words []string) {
	s.lowerLimit(nil)
	for name, row := range maps.Clone(s.table.rows) {
		if name == "bystander" || row.Status != "valid" {
			continue
		}

		row.ChangedAt = int64(now())
		row.Effective = 0
		if words[1] == "backdated" {
			row.Effective = row.ChangedAt - 60
		}

		switch words[0] {
		case "expired":
			row.setExpiry("until-yesterday")
		case "unreadable-expiry":
			row.setExpiry("unreadable")
		default:
			row.Status = words[0]
		}

		s.setRow(name, row)
	}

	s.sync(nil)
}

// repairAllRows takes back the last change of each row that was valid before. A backup also restores
// the time of change.
func (s *simulation) repairAllRows(words []string) {
	for name, row := range maps.Clone(s.table.backup) {
		if row.Status != "valid" {
			continue
		}

		if words[0] != "from-backup" {
			row.ChangedAt = int64(now())
		}

		s.setRow(name, row)
	}

	s.sync(nil)
}

func (s *simulation) confirmHold([]string) {
	if s.table.hold == nil {
		return
	}

	check(connector.ConfirmHold(s.table.dir, s.table.hold.Code))
	s.touch("licence")
	s.touch("permit")
	s.table.isConfirming = true
	s.sync(nil)
}

// isStopped reports whether the connector withholds its heartbeat. checkOutage has checked the reason.
func (t *ruleTable) isStopped() bool { return t.hold != nil && !t.hold.Contained }

// checkEndOfMark fails if the connector's event f enacts a held change that nobody has confirmed.
func (s *simulation) checkEndOfMark(f model.Fact) {
	if !s.table.marks[f.Subject] || f.Kind != model.Event {
		return
	}

	s.outcomes.add("hold marks", fmt.Sprint("ended by ", f.Status, ", confirmed: ", s.table.isConfirming), "run")
	if f.Status != "valid" && f.Status != "other" && !s.table.isConfirming {
		s.failf("The connector makes %s %s, although nobody has confirmed the mass change.", f.Subject, f.Status)
	}
}

// checkMarks fails if a complete pass has left a licence marked although nothing waits for a person, or
// if the node hides a mark from the officers.
func (s *simulation) checkMarks() {
	if len(s.table.marks) == 0 {
		return
	}

	for _, name := range slices.Sorted(maps.Keys(s.table.marks)) {
		if s.table.hold == nil && !s.table.needsRepair(name) && !s.isIntervalDropped {
			s.failf("Nothing is held, but %s still has a hold mark.", name)
		}
	}

	held := must(s.registry.newClient().HeldChanges(context.Background(), officerToken))
	if held.Count < len(s.table.marks) {
		s.failf("The node shows %d held changes, but the log has %d hold marks.", held.Count, len(s.table.marks))
	}
}

// needsRepair reports whether the rows about a document are unreadable or contradict each other. No
// confirmation ends the mark of such a document.
func (t *ruleTable) needsRepair(name string) bool {
	row, exists := t.rows[rowName(name)]
	laterRow, hasLaterRow := t.rows["permit-resealed"]
	if name == "permit" && hasLaterRow {
		contradicts := exists && row.Status != laterRow.Status
		return laterRow.isUnreadable() || row.isUnreadable() || contradicts
	}

	return row.isUnreadable()
}
