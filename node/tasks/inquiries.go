package tasks

import (
	"fmt"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust/verdict"
)

// kindInquiry is a task about refusals whose cause may appear in neither the lists nor the status log.
const kindInquiry = "inquiry"

// The remedies suit both the operator and an officer.
var inquiries = []struct {
	reason        verdict.Code
	symptomFormat string
	advice        advice
}{
	{verdict.KeyInDoubt.Reason().Code, "authorities whose licences were turned away in the last 7 days because their key is in doubt: %d", advice{
		WhoAuthority,
		"Unless the cause is known, the authority checks whether a seal was lost or a certificate revoked, and sends its latest certificates to the operator. `hutong province enrol` then names the next step. After a revocation without a reason, the authority restores its earlier licences by affirming its archive. Do not enrol anything because of this count.",
	}},
	{verdict.FileStatusNotStated.Reason().Code, "authorities whose files were turned away in the last 7 days because they are not affirmed: %d", advice{
		WhoAuthority,
		"The authority affirms the files in its own archive. Never affirm a file from a counter.",
	}},
	{verdict.CredentialStatusOther.Reason().Code, "authorities whose licences were turned away in the last 7 days because their status is unclear: %d", advice{
		WhoAuthority,
		"The authority's engineer reads the connector's report, and repairs missing rows and unknown status words. Without a connector, an officer affirms the licences in the authority's own archive, with their expiry dates.",
	}},
}

// checkInquiries adds at most one task for each of the inquiries. The tasks are routine, because anybody
// can cause refusals, and only a week without any shows that the cause is gone.
func (r *report) checkInquiries(refusals api.Refusals) {
	authorityCounts := map[verdict.Code]int{}
	for _, count := range refusals.Counts {
		if count.Last7Days > 0 {
			authorityCounts[count.Reason]++
		}
	}

	for _, inquiry := range inquiries {
		if count := authorityCounts[inquiry.reason]; count > 0 {
			r.addTask(LevelRoutine, kindInquiry, fmt.Sprintf(inquiry.symptomFormat, count), inquiry.advice)
		}
	}
}
