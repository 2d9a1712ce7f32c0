package model_test

import (
	"slices"
	"testing"

	"github.com/hutong-project/hutong/node/testbed/model"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/verdict"
)

// The row of permit-ofd gives the permit two names: the identifier in that file, and the key of its PDFs. An
// officer's status under one name must stop the files under the other. See "Licence keys" in
// docs/reference/connector.md.
var otherNameOfPermit = map[string]string{"permit-ofd": permitKey, permitKey: "permit-ofd"}

// namesToStop returns the names of the permit that the next pass must stop.
func (s *simulation) namesToStop() (names []string) {
	row, exists := s.table.rows["permit-ofd"]
	if !exists {
		return nil
	}

	if model.IsFinal(row.Status) {
		return s.namesStoppedByPenalty(row.Status)
	}

	for name, other := range otherNameOfPermit {
		if status := s.truth.OfficersStatus(other); status != "" && status != "superseded" {
			names = append(names, name)
		}
	}

	return names
}

// namesStoppedByPenalty is namesToStop after the row of permit-ofd has got a final status. If that is a penalty,
// the key stays stopped until the PDFs' rows have ended too.
func (s *simulation) namesStoppedByPenalty(rowStatus string) []string {
	officersStatus := s.truth.OfficersStatus("permit-ofd")
	if (rowStatus != "revoked" && rowStatus != "rescinded") || officersStatus == "" || officersStatus == "superseded" {
		return nil
	}

	for _, d := range s.documents {
		if row, exists := s.table.rows[d.name]; exists && d.truth.HasLicenceKey && !model.IsFinal(row.Status) {
			return []string{permitKey}
		}
	}

	return nil
}

// isStopOrRelease reports whether e, which is f in the model's terms, is a stop mark that an officer's status
// justifies, or the end of a key's mark that none justifies any more.
func (s *simulation) isStopOrRelease(e *statuslog.Event, f model.Fact) bool {
	mustStop := slices.Contains(s.namesToStop(), f.Subject)
	if e.SourceStatusCode == "sync:by-person" {
		return mustStop
	}

	isKeyMarked := s.truth.StatusOf(permitKey) == "other" && s.truth.OfficersStatus(permitKey) == ""
	return f.Subject == permitKey && f.Status == "valid" && isKeyMarked && !mustStop
}

// checkStopped fails if a complete pass has left a file valid under one of the names.
func (s *simulation) checkStopped(names []string) {
	for _, d := range s.documents {
		name := d.name
		if d.truth.HasLicenceKey && s.truth.IsLinked(d.name) {
			name = permitKey
		}

		if !slices.Contains(names, name) {
			continue
		}

		s.outcomes.add("stopped copies", d.name, "run")
		if s.judge(d.name).Result == verdict.Valid {
			s.failf("After a complete pass %s is valid, although an officer has stopped its other copy.", d.name)
		}
	}
}

func TestBothCopiesAreFreedAfterTheirSuspensions(t *testing.T) {
	const suspended = "row permit valid, row permit-ofd valid, officer permit-ofd suspended, sync, officer permit suspended, sync, "
	for name, steps := range map[string]string{
		"officers, the PDF first": "officer permit valid, sync, officer permit-ofd valid, sync",
		"officers, the OFD first": "officer permit-ofd valid, sync, officer permit valid, sync",
		"the table": "row permit suspended unsynced, row permit-ofd suspended, " +
			"row permit valid unsynced, row permit-ofd valid, sync",
	} {
		t.Run(name, func(t *testing.T) {
			runAfterSteps(t, suspended+steps, func(t *testing.T, s *simulation) {
				s.assertResult(t, "permit", "valid")
				s.assertResult(t, "permit-ofd", "valid")
			})
		})
	}
}

func TestACopyStaysStoppedWhenTheTableRevokesOnlyTheOther(t *testing.T) {
	const steps = "row permit valid, row permit-ofd valid, officer permit-ofd revoked, sync, row permit-ofd revoked, sync"
	runAfterSteps(t, steps, func(t *testing.T, s *simulation) { s.assertResult(t, "permit", "indeterminate") })
}
