package overview

import (
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust"
)

// A Reception says whose data a member claims to receive. It has the fields of
// federation.Reception, which describes them. The zero value means that nothing is known.
type Reception struct {
	ReceivesAll  bool
	Missing      []trust.Province
	IsPersistent bool
	ReportedAt   time.Time
}

// examineReception adds the member's own claim to its assessment. The claim is not signed, so it
// can raise no more than a notice about this member.
func (m *memberAssessment) examineReception(reception Reception) {
	if !reception.ReportedAt.IsZero() {
		m.ReportedAt = trust.TimeOf(reception.ReportedAt)
	}

	switch {
	case len(reception.Missing) > 0:
		m.Receives = api.ReceivesIncomplete
		m.Missing = reception.Missing
	case reception.ReceivesAll:
		m.Receives = api.ReceivesAll
	}

	if reception.IsPersistent {
		m.addFinding(problemNotReceiving, 0, 0)
	}
}

// describeReports says how old the members' reports are.
func describeReports(members []*memberAssessment) api.Sentence {
	var oldestReportAt trust.Time
	for _, m := range members {
		oldestReportAt = earliestNonZero(oldestReportAt, m.ReportedAt)
	}

	if oldestReportAt.IsZero() {
		return i18n.Sentence("This server has no recent report of whose data the members receive. Try again in a few minutes; a mirror never gets such reports.")
	}

	// A report is at most 30 minutes old, so the date would add nothing.
	timeOfDay := oldestReportAt.Std().In(trust.ChinaZone).Format("15:04")
	return i18n.Sentence("Each member reports whose data it receives. The oldest report arrived at %s Beijing time.",
		timeOfDay)
}
