package model_test

import (
	"fmt"
	"maps"
	"slices"

	"github.com/hutong-project/hutong/node/testbed/model"
	rows "github.com/hutong-project/hutong/node/tools/connector/source"
)

// archiveEndedRows moves every revoked row to a history table that the query does not read.
func (s *simulation) archiveEndedRows([]string) {
	s.lowerLimit(nil)
	for name, row := range maps.Clone(s.table.rows) {
		if model.IsFinal(row.Status) {
			s.setRow(name, tableRow{})
		}
	}

	s.sync(nil)
}

// liftAndArchive ends each suspension without a time of change, in the export that archives ended rows.
func (s *simulation) liftAndArchive([]string) {
	defer clear(s.table.timelessRows)

	for name, row := range maps.Clone(s.table.rows) {
		if row.Status == "suspended" {
			row.Status = "valid"
			row.ChangedAt = int64(now())
			row.Effective = 0
			s.setRow(name, row)
			s.table.timelessRows[name] = true
		}
	}

	s.archiveEndedRows(nil)
}

// addUnlistedFiles gives the table two rows with the given status. Their files have no identifier, and
// are sealed under a renewal that nobody has listed.
func (s *simulation) addUnlistedFiles(words []string) {
	s.lowerLimit(nil)
	s.table.unlistedStatus = words[0]
	s.sync(nil)
}

// visitUnlistedFiles reads the rows of addUnlistedFiles.
func (t *ruleTable) visitUnlistedFiles(visit func(*rows.Row) error) error {
	if t.unlistedStatus == "" {
		return nil
	}

	for i := range 2 {
		var r rows.Row
		r.Fields[rows.ColumnPath] = t.saveFile(fmt.Sprintf("unlisted-%d.pdf", i), t.cast.unlistedFile)
		r.Fields[rows.ColumnStatus] = t.unlistedStatus
		r.Fields[rows.ColumnExpires] = "长期"
		if err := visit(&r); err != nil {
			return err
		}
	}

	return nil
}

// checkOutage fails unless the table gives the connector a reason to withhold its heartbeat. It does
// not rely on what the connector has counted. These tables are never empty and are too small to be mostly
// garbled, so the only reasons are a first load and too many vanished licences.
func (s *simulation) checkOutage() {
	t := s.table
	if len(t.seenRows) == 0 {
		return
	}

	mayBeCutOff := func(name string) bool {
		_, exists := t.rows[name]
		reportedRow, isReported := s.records.reportedRows[name]
		hasEnded := isReported && reportedRow.Status != "valid"
		return !exists && !hasEnded
	}
	if t.limit == largeAllowance || !slices.ContainsFunc(t.recentNames, mayBeCutOff) {
		s.failf("The connector stops the whole authority, although its table is complete: %+v.", *t.hold)
	}
}
