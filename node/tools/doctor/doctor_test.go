//go:build integration

package doctor

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/connect"
	"github.com/hutong-project/hutong/node/server/operate"
	"github.com/hutong-project/hutong/trust"
)

// The command's script doctor.txtar covers real files and nodes.
func TestFindings(t *testing.T) {
	const (
		now = 1_800_000_000
		day = 86400
	)
	type state = api.ProvinceState
	province := func(p state) func(*Report) {
		p.Province = "440000"
		p.TrustList = 1
		if p.Status == "" {
			p.Status = "admitted"
		}

		return func(r *Report) { r.checkProvince(&p) }
	}

	deadline := func(what string, days trust.Time, due bool) func(*Report) {
		return func(r *Report) {
			r.checkNodeState(
				&api.NodeState{Deadlines: []api.DeadlineState{{What: what, Until: now + days*day, Due: due}}},
				now,
			)
		}
	}

	own := func(status string) func(*Report) {
		cutOff := state{Province: "330000", Status: "admitted", Oldest: "head", Sequence: 1}
		return func(r *Report) {
			r.checkNodeState(&api.NodeState{
				Province:  "440000",
				Provinces: []state{cutOff, {Province: "440000", Status: status, Local: true}},
			}, now)
		}
	}

	warned := func(warning string) func(*Report) {
		empty := state{Province: "440000", Status: "admitted", Local: true}
		return func(r *Report) {
			r.checkNodeState(&api.NodeState{Warnings: []string{warning}, Provinces: []state{empty}}, now)
		}
	}

	metrics := func(text string) func(*Report) { return func(r *Report) { r.checkMetrics(parseMetrics(text), now) } }
	checks := func(text string) func(*Report) { return func(r *Report) { r.addReadinessFailures(text) } }
	crl := func(health api.CRLHealth, fault string) func(*Report) {
		return func(r *Report) {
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
		examine func(*Report)
		want    string
	}{
		"fresh": {province(state{Freshness: "fresh"}), ""},
		"silent neighbour": {
			province(state{Oldest: "head", Sequence: 1}),
			"problem freshness the operator of province 440000",
		},
		"new neighbour": {province(state{Oldest: "head"}), "warning freshness the operator of province 440000"},
		"own head":      {province(state{Oldest: "head", Local: true}), "problem freshness " + whoOperator},
		"own list":      {province(state{Oldest: "trust list", Local: true}), "problem freshness " + whoListSigners},
		"fork": {
			province(state{Oldest: "contested national list", Sequence: 1}),
			"problem freshness " + whoCoordinator,
		},
		"equivocation":    {province(state{Equivocation: "two heads"}), "problem equivocation " + whoCoordinator},
		"diverged":        {warned(operate.DivergedWarning), "problem diverged " + whoOperator},
		"new epoch":       {warned(operate.NoListInEpochWarning), "problem epoch " + whoListSigners},
		"peer ahead":      {warned(operate.PeersAheadWarning), "problem heads-missing " + whoCoordinator},
		"suspended":       {province(state{Status: "suspended", Local: true}), "problem suspended " + whoCoordinator},
		"own suspended":   {own("suspended"), "problem suspended " + whoCoordinator},
		"own withdrawn":   {own("withdrawn"), "problem withdrawn " + whoOperator},
		"other withdrawn": {province(state{Status: "withdrawn", Equivocation: "two heads", Oldest: "head"}), ""},
		"other suspended": {province(state{Status: "suspended"}), ""},
		"rejected anchor": {
			province(state{Freshness: "fresh", Local: true, RefusedAnchors: make([]api.RefusedAnchor, 1)}),
			"problem anchor " + whoListSigners,
		},
		"overdue authorities": {
			province(state{
				Freshness:    "fresh",
				Local:        true,
				Overdue:      make([]api.OverdueAuthority, 20),
				OverdueCount: 200,
			}),
			"problem heartbeat " + whoAuthority,
		},
		"not due":           {deadline("trust-list", 30, false), ""},
		"due":               {deadline("trust-list", 10, true), "warning trust-list " + whoListSigners},
		"nearly expired":    {deadline("national-list", 2, true), "problem national-list " + whoCoordinator},
		"fresh CRL":         {crl(api.CRLFresh, ""), ""},
		"failing CRL":       {crl(api.CRLFailing, "refused"), "warning crl " + whoOperator},
		"unread delta CRL":  {crl(api.CRLPartial, ""), "problem crl " + whoOperator},
		"overdue CRL":       {crl(api.CRLStale, ""), "problem crl " + whoOperator},
		"CRL never fetched": {crl(api.CRLNotLoaded, "refused"), "problem crl " + whoOperator},
		"unneeded CRL":      {crl(api.CRLUnneeded, "refused"), ""},
		"holidays ended":    {deadline("holidays", -30, true), "warning holidays " + whoOperator},
		"no metrics":        {metrics(""), ""},
		"disk filling": {
			metrics("hutong_disk_free_bytes 1e10\nhutong_disk_size_bytes 1e11"),
			"warning disk-space " + whoAdministrator,
		},
		"disk full": {
			metrics("hutong_disk_free_bytes 0\nhutong_disk_size_bytes 1e11"),
			"problem disk-space " + whoAdministrator,
		},
		"no database": {metrics("hutong_use_records_database 0"), "warning records-no-database " + whoOperator},
		"database fails": {
			metrics("hutong_use_records_database 1\nhutong_use_records_database_failing_seconds 9"),
			"warning records-database " + whoAdministrator,
		},
		"open files": {
			metrics("process_open_fds 900\nprocess_max_fds 1024"),
			"warning open-files " + whoAdministrator,
		},
		"recent backup": {metrics("hutong_backup_due_timestamp_seconds 1.9e9"), ""},
		"clock":         {checks("[+] leader ok\n[-] clock: behind\n"), "problem clock " + whoAdministrator},
		"old build": {
			checks("[-] national-list: " + fmt.Sprintf(operate.UnsupportedFormatFailure, 2, 2)),
			"problem national-list " + whoOperator,
		},
		"unknown check": {checks("[-] new: failed"), "problem new " + whoOperator},
		"no reason":     {checks("Bad Gateway"), "problem ready " + whoOperator},
	} {
		var r Report
		c.examine(&r)
		var got []string
		for _, f := range r.Findings {
			got = append(got, fmt.Sprintf("%s %s %s", f.Level, f.Check, f.Who))
		}

		if strings.Join(got, "\n") != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestNodeDownBehindProxy(t *testing.T) {
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "<html>", http.StatusBadGateway)
	}))

	defer proxy.Close()

	n, err := connect.NewClient(proxy.URL, connect.Config{})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()

	_, err = n.Node(t.Context())
	var r Report
	if r.addRequestFailure(err) || r.Findings[0].Check != "down" {
		t.Errorf("findings for %v = %+v, want that the node is down", err, r.Findings)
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
	var r Report
	r.checkProvince(&api.ProvinceState{
		Province:         "440000",
		Status:           "admitted",
		Freshness:        "fresh",
		DifferingAnchors: []string{"police", "welfare"},
		DifferingCount:   2,
	})
	if len(r.Findings) != 1 {
		t.Fatalf("findings = %v, want one", r.Findings)
	}

	if got := r.Findings[0].Level; got != LevelWarning {
		t.Errorf("level = %v, want a warning, so that the operator finishes the upgrade", got)
	}

	if got := fmt.Sprint(r.Findings[0]); !strings.Contains(got, "police, welfare") {
		t.Errorf("finding = %s, want it to name the anchors", got)
	}
}
