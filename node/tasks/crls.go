package tasks

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/node/api"
)

// maxCRLTasks limits the number of CRL addresses in a report. A single server that is down can
// account for hundreds.
const maxCRLTasks = 5

var overdueCRLHealths = []api.CRLHealth{api.CRLStale, api.CRLPastGrace, api.CRLNotLoaded}

var adviceFixCRL = advice{
	WhoOperator,
	"Check the network from the leader to the CA's server, then run `hutong cluster fetch-crls`. If the address is wrong, correct it with `hutong province anchor change`. If there is no route, set crls.proxy, or do without CRLs by running `hutong province set crls --off` (docs/reference/crls.md).",
}

// checkCRLs reports the CRLs that are not fetched or have a gap, and the addresses that fail or
// whose CRL is overdue, the worst first.
func (r *report) checkCRLs(crls api.CRLs) {
	if crls.UncheckedAnchors > 0 {
		symptom, remedy := crls.DescribeUnchecked()
		r.addTask(LevelWarning, "crl-not-checked", symptom.String(), advice{WhoOperator, remedy.String()})
	}

	taskCount := 0
	for _, partition := range crls.Partitions {
		if symptom, remedy, ok := partition.CoverageGap(); ok {
			taskCount++
			if taskCount <= maxCRLTasks {
				r.addTask(LevelProblem, "crl", symptom.String(), advice{WhoOperator, remedy.String()})
			}
		}

		if partition.Health == api.CRLUnneeded {
			continue
		}

		isOverdue := slices.Contains(overdueCRLHealths, partition.Health)
		for _, address := range partition.Addresses {
			servesOnlyDelta := address.Delta && !address.Complete
			servesOverdueCRL := isOverdue && !servesOnlyDelta
			if address.Error == "" && !servesOverdueCRL {
				continue
			}

			taskCount++
			if taskCount <= maxCRLTasks {
				r.addTask(levelForUrgency(isOverdue), "crl", crlSymptom(&partition, &address), adviceFixCRL)
			}
		}
	}

	if taskCount > maxCRLTasks {
		r.addTask(
			LevelWarning,
			"crl",
			fmt.Sprintf("%d more addresses of CRLs are failing", taskCount-maxCRLTasks),
			advice{
				WhoOperator,
				"`hutong status crls` lists them all.",
			},
		)
	}
}

func crlSymptom(partition *api.CRLPartition, address *api.CRLAddress) string {
	cause := cmp.Or(address.Error, "the CRL is overdue")
	if partition.ThisUpdate.IsZero() {
		return fmt.Sprintf("no CRL has been fetched from %s, so credentials that depend on it are indeterminate: %s",
			address.Address, cause)
	}

	lastSuccess := "-"
	if !address.LastSuccess.IsZero() {
		lastSuccess = address.LastSuccess.String()
	}

	return fmt.Sprintf("problem with the CRL at %s (last success %s, next update %s, grace period until %s): %s",
		address.Address, lastSuccess, partition.NextUpdate, partition.GraceEnds, cause)
}
