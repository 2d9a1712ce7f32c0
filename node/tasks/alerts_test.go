package tasks

import (
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/expiry"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// levelAt returns the level of the task for an item with a lifetime of two years, or "".
func levelAt(kind expiry.Kind, secondsLeft trust.Time) Level {
	deadline := expiry.Deadline{ExpiresAt: 730 * trusttest.Day}
	now := deadline.ExpiresAt - secondsLeft
	state := api.DeadlineState{What: string(kind), Until: deadline.ExpiresAt, Due: deadline.NeedsRenewal(now)}
	if tasks := ForDeadline(state, now); len(tasks) > 0 {
		return tasks[0].Level
	}

	return ""
}

// A warning fires when its task appears, and a critical alert when the task becomes a problem.
func TestAlertRulesMatchTasks(t *testing.T) {
	rules := string(trusttest.Must(os.ReadFile("../../deploy/prometheus/rules.yml")))
	alertPattern := regexp.MustCompile(`hutong:due:days\{what=~"(.*)"\} < ([1-9]\d*)\s+labels: \{severity: (\w+)`)
	transitions := map[string][2]Level{"warning": {"", LevelRoutine}, "critical": {LevelWarning, LevelProblem}}

	// Heads and the holiday calendar have short periods of their own.
	hasAlert := map[expiry.Kind]bool{expiry.KindHead: true, expiry.KindHolidays: true}
	for _, alert := range alertPattern.FindAllStringSubmatch(rules, -1) {
		kinds, days, severity := alert[1], alert[2], alert[3]
		kindPattern := regexp.MustCompile("^(" + kinds + ")$")
		if kindPattern.MatchString(string(expiry.KindAnchor)) {
			t.Errorf("%s fires for seals, which are routine work", alert[0])
		}

		threshold := trust.Time(trusttest.Must(strconv.Atoi(days))) * trusttest.Day
		for kind := range renewals {
			if !kindPattern.MatchString(string(kind)) {
				continue
			}

			hasAlert[kind] = true
			got := [2]Level{levelAt(kind, threshold+1), levelAt(kind, threshold-1)}
			if want := transitions[severity]; got != want {
				t.Errorf("levels of %s around %s days = %q, want %q", kind, days, got, want)
			}
		}
	}

	for kind := range renewals {
		if !hasAlert[kind] {
			t.Errorf("no alert covers %s", kind)
		}
	}

	for _, condition := range []string{
		fmt.Sprintln("hutong_disk_free_bytes / hutong_disk_size_bytes <", minFreeDiskShare),
		fmt.Sprintln("(hutong_use_records_waiting_seconds) >", maxDeliveryDelaySeconds),
		`hutong:due:days{what=~"backup|head"} < 0`,
	} {
		if !strings.Contains(rules, condition) {
			t.Errorf("no alert has the condition %s", condition)
		}
	}
}

func TestExpiringSealsAreNeverAFailure(t *testing.T) {
	const now = 1_800_000_000
	for kind, want := range map[string]Level{
		kindSeals:     LevelRoutine,
		kindSealMaker: LevelProblem,
		kindCA:        LevelProblem,
	} {
		var r report
		r.checkExpiring([]api.ExpiringCertificate{{Kind: kind, Until: now}, {Kind: kind, Until: now + 1}}, now)
		if len(r.tasks) != 1 {
			t.Fatalf("%s: got %d tasks, want 1", kind, len(r.tasks))
		}

		if got := r.tasks[0].Level; got != want {
			t.Errorf("%s: level = %s, want %s", kind, got, want)
		}
	}
}

func TestOldExpiryDoesNotHideTheNextDeadline(t *testing.T) {
	const now = 1000 * day
	var r report
	r.checkExpiring([]api.ExpiringCertificate{
		{Kind: kindSealMaker, Until: now - 100*day},
		{Kind: kindSealMaker, Until: now + 10*day},
	}, now)
	if got := r.tasks[0].Level; got != LevelWarning {
		t.Errorf("level = %s, want %s", got, LevelWarning)
	}
}

func TestRefusalsAreUnknownWithoutRecords(t *testing.T) {
	var r report
	r.checkRefusals(api.Refusals{Off: true})
	if !r.hasTask(kindUnknown) {
		t.Errorf("tasks = %v, want one of the kind %s", r.tasks, kindUnknown)
	}
}
