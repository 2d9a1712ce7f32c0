//go:build integration

package tracker

import (
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/server/reports"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// A mirror that is missing only the node's newest head lags by the age of that head. A mirror that
// is further behind lags by the age of its own head.
func TestLag(t *testing.T) {
	const now = 1000
	newHeads := func(epoch, sequence uint64, issued trust.Time) []api.MirrorHead {
		return []api.MirrorHead{{Province: "310000", Epoch: epoch, Sequence: sequence, Issued: issued}}
	}

	for name, c := range map[string]struct {
		mirrorHeads []api.MirrorHead
		wantSeconds int64
		wantMissing int
	}{
		"the same":              {mirrorHeads: newHeads(2, 9, 998)},
		"ahead":                 {mirrorHeads: newHeads(2, 10, 999)},
		"a later epoch":         {mirrorHeads: newHeads(3, 1, 999)},
		"is missing the newest": {mirrorHeads: newHeads(2, 8, 938), wantSeconds: 2},
		"is missing two":        {mirrorHeads: newHeads(2, 7, 878), wantSeconds: 122},
		"an earlier epoch":      {mirrorHeads: newHeads(1, 50, 500), wantSeconds: 500},
		"nothing":               {wantMissing: 1},
	} {
		nodeHeads := newHeads(2, 9, 998)
		seconds, missing := computeLag(nodeHeads, c.mirrorHeads, now)
		if seconds != c.wantSeconds || missing != c.wantMissing {
			t.Errorf("%s: lag = %d s, %d missing, want %d, %d", name, seconds, missing, c.wantSeconds, c.wantMissing)
		}
	}
}

// openTracker returns a tracker that keeps its reports in dir, and has no other members.
func openTracker(dir string) *Tracker {
	cfg := Config{
		AdmittedMirrors: func() []access.Principal { return []access.Principal{{Name: "suzhou"}, {Name: "wuxi"}} },
		View:            func() *registry.View { return new(registry.View) },
		Now:             func() trust.Time { return trust.TimeOf(time.Now()) },
	}

	t := new(Tracker)
	t.open(cfg, reports.Config[storedReport]{File: filepath.Join(dir, "mirrors.json"), Logger: slog.Default()})
	return t
}

func assertMirrorHealth(t *testing.T, tracker *Tracker, want ...api.MirrorHealth) {
	t.Helper()
	var got []api.MirrorHealth
	for _, m := range tracker.MirrorStates() {
		got = append(got, m.Health)
	}

	if !slices.Equal(got, want) {
		t.Errorf("health = %v, want %v", got, want)
	}
}

// The mirrors suzhou and wuxi are admitted, and their health is listed in that order.
func TestSilentMirrorIsKnownAfterRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		tracker := openTracker(dir)
		tracker.RecordReport("suzhou", new(api.MirrorReport))
		assertMirrorHealth(t, tracker, api.MirrorCurrent, api.MirrorNeverReported)

		tracker.reports.Save()
		time.Sleep(2 * time.Minute) // suzhou sends no more reports
		assertMirrorHealth(t, tracker, api.MirrorSilent, api.MirrorNeverReported)
		assertMirrorHealth(t, openTracker(dir), api.MirrorSilent, api.MirrorNeverReported)
	})
}

func TestMetricsOfRulesAndPageExist(t *testing.T) {
	tracker := openTracker(t.TempDir())
	all := prometheus.NewRegistry()
	tracker.RecordReport("suzhou", new(api.MirrorReport))
	all.MustRegister(tracker)
	var exported []string
	for _, f := range trusttest.Must(all.Gather()) {
		exported = append(exported, f.GetName())
	}

	for _, path := range []string{"deploy/prometheus/rules.yml", "docs/reference/metrics.md"} {
		text := string(trusttest.Must(os.ReadFile("../../../" + path)))
		named := regexp.MustCompile(`hutong_mirrors_\w+`).FindAllString(text, -1)
		slices.Sort(named)
		if !slices.Equal(slices.Compact(named), exported) {
			t.Errorf("%s names %v, want %v", path, named, exported)
		}
	}
}
