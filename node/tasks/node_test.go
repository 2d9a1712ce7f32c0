package tasks

import (
	"fmt"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/operate"
	"github.com/hutong-project/hutong/trust"
)

// Each case examines one fact about a node. want is the resulting task's level, its check and who must
// act, or empty for no task. The command's script doctor.txtar covers real files and nodes.
func TestTasks(t *testing.T) {
	const now = 1_800_000_000
	type state = api.ProvinceState
	checkProvince := func(p state) func(*report) {
		p.Province = "440000"
		p.TrustList = 1
		if p.Status == "" {
			p.Status = "admitted"
		}

		return func(r *report) { r.checkProvince(&p) }
	}

	checkDeadline := func(what string, days trust.Time, due bool) func(*report) {
		return func(r *report) {
			r.checkNodeState(
				&api.NodeState{Deadlines: []api.DeadlineState{{What: what, Until: now + days*day, Due: due}}},
				now,
			)
		}
	}

	checkLocalStatus := func(status string) func(*report) {
		cutOff := state{Province: "330000", Status: "admitted", Oldest: "head", Sequence: 1}
		return func(r *report) {
			r.checkNodeState(&api.NodeState{
				Province:  "440000",
				Provinces: []state{cutOff, {Province: "440000", Status: status, Local: true}},
			}, now)
		}
	}

	checkWarning := func(warning string) func(*report) {
		empty := state{Province: "440000", Status: "admitted", Local: true}
		return func(r *report) {
			r.checkNodeState(&api.NodeState{Warnings: []string{warning}, Provinces: []state{empty}}, now)
		}
	}

	checkMetrics := func(text string) func(*report) {
		return func(r *report) { r.checkMetrics(ParseMetrics(text), now) }
	}

	checkReadiness := func(text string) func(*report) { return func(r *report) { r.addReadinessFailures(text) } }
	checkCRL := func(health api.CRLHealth, fault string) func(*report) {
		return func(r *report) {
			r.checkCRLs(api.CRLs{
				Partitions: []api.CRLPartition{{
					Health:    health,
					Anchors:   []string{"police"},
					Addresses: []api.CRLAddress{{Error: fault}},
				}},
			})
		}
	}

	for name, c := range map[string]struct {
		examine func(*report)
		want    string
	}{
		"fresh": {checkProvince(state{Freshness: "fresh"}), ""},
		"silent neighbour": {
			checkProvince(state{Oldest: "head", Sequence: 1}),
			"problem freshness the operator of province 440000",
		},
		"new neighbour": {checkProvince(state{Oldest: "head"}), "warning freshness the operator of province 440000"},
		"own head":      {checkProvince(state{Oldest: "head", Local: true}), "problem freshness " + WhoOperator},
		"own list": {
			checkProvince(state{Oldest: "trust list", Local: true}),
			"problem freshness " + WhoListSigners,
		},
		"fork": {
			checkProvince(state{Oldest: "contested national list", Sequence: 1}),
			"problem freshness " + WhoCoordinator,
		},
		"equivocation": {checkProvince(state{Equivocation: "two heads"}), "problem equivocation " + WhoCoordinator},
		"diverged":     {checkWarning(operate.DivergedWarning), "problem diverged " + WhoOperator},
		"new epoch":    {checkWarning(operate.NoListInEpochWarning), "problem epoch " + WhoListSigners},
		"peer ahead":   {checkWarning(operate.PeersAheadWarning), "problem heads-missing " + WhoCoordinator},
		"suspended": {
			checkProvince(state{Status: "suspended", Local: true}),
			"problem suspended " + WhoCoordinator,
		},
		"own suspended":   {checkLocalStatus("suspended"), "problem suspended " + WhoCoordinator},
		"own withdrawn":   {checkLocalStatus("withdrawn"), "problem withdrawn " + WhoOperator},
		"other withdrawn": {checkProvince(state{Status: "withdrawn", Equivocation: "two heads", Oldest: "head"}), ""},
		"other suspended": {checkProvince(state{Status: "suspended"}), ""},
		"rejected anchor": {
			checkProvince(state{Freshness: "fresh", Local: true, RefusedAnchors: make([]api.RefusedAnchor, 1)}),
			"problem anchor " + WhoListSigners,
		},
		"overdue authorities": {
			checkProvince(state{
				Freshness:    "fresh",
				Local:        true,
				Overdue:      make([]api.OverdueAuthority, 20),
				OverdueCount: 200,
			}),
			"problem heartbeat " + WhoAuthority,
		},
		"not due":           {checkDeadline("trust-list", 30, false), ""},
		"routine":           {checkDeadline("trust-list", 59, true), "routine trust-list " + WhoListSigners},
		"first anchor":      {checkDeadline("anchor", 1, true), ""},
		"due":               {checkDeadline("trust-list", 10, true), "warning trust-list " + WhoListSigners},
		"nearly expired":    {checkDeadline("national-list", 2, true), "problem national-list " + WhoCoordinator},
		"fresh CRL":         {checkCRL(api.CRLFresh, ""), ""},
		"failing CRL":       {checkCRL(api.CRLFailing, "refused"), "warning crl " + WhoOperator},
		"unread delta CRL":  {checkCRL(api.CRLPartial, ""), "problem crl " + WhoOperator},
		"overdue CRL":       {checkCRL(api.CRLStale, ""), "problem crl " + WhoOperator},
		"CRL never fetched": {checkCRL(api.CRLNotLoaded, "refused"), "problem crl " + WhoOperator},
		"unneeded CRL":      {checkCRL(api.CRLUnneeded, "refused"), ""},
		"holidays ended":    {checkDeadline("holidays", -30, true), "warning holidays " + WhoOperator},
		"no metrics":        {checkMetrics(""), ""},
		"disk filling": {
			checkMetrics("hutong_disk_free_bytes 1e10\nhutong_disk_size_bytes 1e11"),
			"warning disk-space " + WhoAdministrator,
		},
		"disk full": {
			checkMetrics("hutong_disk_free_bytes 0\nhutong_disk_size_bytes 1e11"),
			"problem disk-space " + WhoAdministrator,
		},
		"database fails": {
			checkMetrics("hutong_use_records_database 1\nhutong_use_records_database_failing_seconds 9"),
			"warning records-database " + WhoAdministrator,
		},
		"open files": {
			checkMetrics("process_open_fds 900\nprocess_max_fds 1024"),
			"warning open-files " + WhoAdministrator,
		},
		"recent backup": {checkMetrics("hutong_backup_due_timestamp_seconds 1.9e9"), ""},
		"clock":         {checkReadiness("[+] leader ok\n[-] clock: behind\n"), "problem clock " + WhoAdministrator},
		"old build": {
			checkReadiness("[-] national-list: " + fmt.Sprintf(operate.UnsupportedFormatFailure, 2, 2)),
			"problem national-list " + WhoOperator,
		},
		"unknown check": {checkReadiness("[-] new: failed"), "problem new " + WhoOperator},
		"no reason":     {checkReadiness("Bad Gateway"), "problem ready " + WhoOperator},
	} {
		var r report
		c.examine(&r)
		var got []string
		for _, task := range r.tasks {
			got = append(got, fmt.Sprintf("%s %s %s", task.Level, task.Check, task.Who))
		}

		if strings.Join(got, "\n") != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestWarningsHaveDistinctPrefixes(t *testing.T) {
	for format := range adviceByWarning {
		for other := range adviceByWarning {
			if other != format && matchesFormat(other, format) {
				t.Errorf("matchesFormat(%q, %q) = true, want false", other, format)
			}
		}
	}
}

func TestDifferingAnchorsAreAWarning(t *testing.T) {
	var r report
	r.checkProvince(&api.ProvinceState{
		Province:         "440000",
		Status:           "admitted",
		Freshness:        "fresh",
		DifferingAnchors: []string{"police", "welfare"},
		DifferingCount:   2,
	})
	if len(r.tasks) != 1 {
		t.Fatalf("tasks = %v, want one", r.tasks)
	}

	if got := r.tasks[0].Level; got != LevelWarning {
		t.Errorf("level = %v, want a warning, so that the operator finishes the upgrade", got)
	}

	if got := fmt.Sprint(r.tasks[0]); !strings.Contains(got, "police, welfare") {
		t.Errorf("task = %s, want it to name the anchors", got)
	}
}

func TestTasksSayWhatTheReaderNeeds(t *testing.T) {
	const now = 1_800_000_000
	seals := []api.ExpiringCertificate{{Anchor: "police", Name: "示例公安局", Kind: kindSeals, Until: now}}
	var operator, officer, refusals, backup report
	operator.checkExpiring(seals, now)
	officer.checkOwnCertificates(seals, now)
	refusals.checkRefusals(api.Refusals{Counts: []api.RefusalCount{{Unresolved: true}}})
	backup.checkMetrics(map[string]float64{"hutong_backup_due_timestamp_seconds": 1}, now)

	for _, test := range []struct{ got, want string }{
		{operator.tasks[0].Remedy, "in the key directory"},
		{officer.tasks[0].Symptom, "示例公安局"},
		{translate(officer.tasks[0].Symptom).ZH, "示例公安局的证书"},
		{refusals.tasks[0].Remedy, "a licence that was turned away"},
		{refusals.tasks[0].Remedy, "check each signer"},
		{translate(refusals.tasks[0].Remedy).ZH, "先核对再选择"},
		{backup.tasks[0].Command, "$(date -I)"},
	} {
		if !strings.Contains(test.got, test.want) {
			t.Errorf("got %q, want it to contain %q", test.got, test.want)
		}
	}
}
