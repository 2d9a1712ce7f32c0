package tasks

import (
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/node/api"
)

// maxDeliveryDelaySeconds is the threshold of the alert HutongRecordsUndelivered.
const maxDeliveryDelaySeconds = 3600

// checkUsageRecordDelivery reports the provinces that usage records do not reach. Other provinces
// relay signed data, so this may be the only symptom of a blocked connection.
func (r *report) checkUsageRecordDelivery(state *api.NodeState, samples map[string]float64) {
	isLocalAndExcluded := func(p api.ProvinceState) bool { return p.Local && !p.IsAdmitted() }
	if slices.ContainsFunc(state.Provinces, isLocalAndExcluded) {
		return // other provinces refuse a suspended province
	}

	remedy := advice{
		WhoAdministrator,
		"Open the federation port (7200 by default) between your nodes and that province's nodes, and ask its operator whether they are running. Objections, queries and restores also need this direct connection.",
	}
	if state.Mirror != nil {
		remedy = advice{
			WhoOperator,
			"Check the mirror's connection to its province's nodes, and run `hutong doctor` there.",
		}
	}

	for _, p := range state.Provinces {
		waitingSeconds := samples[`hutong_use_records_waiting_seconds{province="`+string(p.Province)+`"}`]
		if p.IsAdmitted() && waitingSeconds > maxDeliveryDelaySeconds {
			symptom := fmt.Sprintf("usage records for %s have been undelivered for over an hour", p.Province)
			r.addTask(LevelProblem, "records-undelivered", symptom, remedy)
		}
	}
}

// checkUsageRecords checks the metrics about usage records.
func (r *report) checkUsageRecords(samples map[string]float64) {
	capacityDays := int64(samples["hutong_use_records_capacity_days"])
	retentionDays := int64(samples["hutong_use_records_keep_days"])
	if capacityDays > 0 && capacityDays < retentionDays {
		r.addTask(
			LevelWarning,
			"records-room",
			fmt.Sprintf("usage records must be kept for %d days, but there is only room for %d",
				retentionDays, capacityDays),
			advice{
				WhoOperator,
				"Raise records.maxMiB, enlarge the disk or set records.postgres (docs/reference/records.md).",
			},
		)
	}

	if seconds := int64(samples["hutong_use_records_database_failing_seconds"]); seconds > 0 {
		r.addTask(levelForUrgency(seconds > 300), "records-database",
			fmt.Sprintf("PostgreSQL has been failing for %d s; usage records are queued on the nodes", seconds),
			advice{WhoAdministrator, "`hutong status records` shows the database's error (docs/reference/records.md)."})
	}
}
