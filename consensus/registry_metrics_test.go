package consensus

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hutong-project/hutong/consensus/consensustest"
)

// A node on a real disk exports every metric, and the page lists exactly those.
func TestMetrics(t *testing.T) {
	w := consensustest.NewWorld()
	cfg := newDiskConfig(t, w, t.TempDir()+"/node")
	cfg.ReserveBytes = 1 << 20
	r, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()

	waitForLeadership(t, t.Context(), r)
	if err := r.AcceptNationalLists(t.Context(), w.RawNationalLists()); err != nil {
		t.Fatal(err)
	}

	if err := r.PublishTrustList(t.Context(), w.Provinces[local].NextList(nil).Raw); err != nil {
		t.Fatal(err)
	}

	batch := w.Provinces[local].SignBatch(1, consensustest.Revocation("a"))
	if _, err := r.AppendBatch(t.Context(), batch); err != nil {
		t.Fatal(err)
	}

	if err := r.replica.Raft().Snapshot().Error(); err != nil {
		t.Fatal(err)
	}

	metrics := prometheus.NewPedanticRegistry()
	if err := metrics.Register(r.Collector()); err != nil {
		t.Fatal(err)
	}

	families, err := metrics.Gather()
	if err != nil {
		t.Fatal(err)
	}

	values := map[string]float64{}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			name := f.GetName()
			for _, l := range m.GetLabel() {
				name += " " + l.GetValue()
			}

			values[name] = m.GetGauge().GetValue() + m.GetCounter().GetValue()
		}
	}

	for name, want := range map[string]float64{
		"hutong_raft_leader":                        1,
		"hutong_list_number " + string(local):       1,
		"hutong_log_size " + string(local):          1,
		"hutong_raft_last_contact_seconds":          0,
		"hutong_state_write_stalled":                0,
		"hutong_state_background_errors_total":      0,
		"hutong_equivocation " + string(local):      0,
		"hutong_province_admitted " + string(local): 1,
	} {
		if got, ok := values[name]; !ok || got != want {
			t.Errorf("%s = %v, %v, want %v", name, got, ok, want)
		}
	}

	for _, name := range []string{
		"raft_term", "raft_commit_index", "raft_applied_index", "raft_log_file_bytes", "state_disk_bytes",
		"disk_free_bytes", "anchors " + string(local),
	} {
		if values["hutong_"+name] <= 0 {
			t.Errorf("hutong_%s = %v, want more than 0", name, values["hutong_"+name])
		}
	}

	age, ok := values["hutong_raft_snapshot_age_seconds"]
	if !ok {
		t.Error("hutong_raft_snapshot_age_seconds is missing")
	}

	if age < 0 || age > 60 {
		t.Errorf("hutong_raft_snapshot_age_seconds = %v, want 0 to 60", age)
	}

	assertMetricsDocumented(t)
}

// assertMetricsDocumented compares docs/reference/metrics.md with metrics.go.
func assertMetricsDocumented(t *testing.T) {
	code, err := os.ReadFile("metrics.go")
	if err != nil {
		t.Fatal(err)
	}

	page, err := os.ReadFile("../docs/reference/metrics.md")
	if err != nil {
		t.Fatal(err)
	}

	var metricNames []string
	for _, m := range regexp.MustCompile(`\t\{\s*"([a-z0-9_]+)"`).FindAllStringSubmatch(string(code), -1) {
		metricNames = append(metricNames, "hutong_"+m[1])
		if !strings.Contains(string(page), "`hutong_"+m[1]+"`") {
			t.Errorf("docs/reference/metrics.md does not list hutong_%s", m[1])
		}
	}

	if len(metricNames) < 20 {
		t.Fatalf("found %d metrics in metrics.go: the test looks for the wrong thing", len(metricNames))
	}

	otherPackagesPattern := regexp.MustCompile(
		`^hutong_(federation_.*|relay_.*|mirrors?_.*|clock_offset_seconds|subject_keys_missing|runs_out_timestamp_seconds|use_records_.*|services_.*|objections|change_warnings|verdicts_total|` +
			// of the federation and of the node
			`store_failing|verdict_seconds|auditlog_.*|key_server_.*|sharing_.*|http_.*|publication_seconds|statuses_in_doubt|standing_problems|crl_.*|backup_.*|disk_size_bytes|stderr_.*)$`,
	)
	for _, m := range regexp.MustCompile("`(hutong_[a-z0-9_]+)`").FindAllStringSubmatch(string(page), -1) {
		if !otherPackagesPattern.MatchString(m[1]) && !slices.Contains(metricNames, m[1]) {
			t.Errorf("docs/reference/metrics.md lists %s, which metrics.go does not have", m[1])
		}
	}
}
