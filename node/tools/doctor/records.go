package doctor

import "fmt"

// records checks the metrics of the records of use.
func (r *Report) records(m map[string]float64) {
	r.RecordDays = int64(m["hutong_use_records_capacity_days"])
	if keep := int64(m["hutong_use_records_keep_days"]); r.RecordDays > 0 && r.RecordDays < keep {
		r.add(
			Warning,
			"records-room",
			fmt.Sprintf("records of use are to be kept for %d days, but only %d fit", keep, r.RecordDays),
			advice{
				operator,
				"Raise records.maxMiB, enlarge the disk or set records.postgres (docs/operate/routine.md).",
			},
		)
	}

	if database, keeps := m["hutong_use_records_database"]; keeps && database == 0 {
		r.add(
			Warning,
			"records-no-database",
			"each record of use is on one node only, and is lost with that node's disk",
			advice{
				operator,
				"Set records.postgres in settings.yaml and publish it (docs/operate/routine.md). Until then, save a backup daily: it has the records of queries.",
			},
		)
	}

	if seconds := int64(m["hutong_use_records_database_failing_seconds"]); seconds > 0 {
		r.add(
			problemIf(seconds > 300),
			"records-database",
			fmt.Sprintf("PostgreSQL has failed for %d s; the records of use wait on the nodes", seconds),
			advice{administrator, "`hutong status records` shows the database's error (docs/operate/routine.md)."},
		)
	}
}
