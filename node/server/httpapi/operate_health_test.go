package httpapi_test

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/tasks"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/trusttest"
)

type fakeHealth consensus.Health

// Health implements Health.
func (h fakeHealth) Health() consensus.Health { return consensus.Health(h) }

// ClockInDoubt implements Health.
func (h fakeHealth) ClockInDoubt() bool { return h.ClockProblem != "" }

// UnhealthyMembers implements Health.
func (h fakeHealth) UnhealthyMembers(context.Context) []consensus.NodeHealth {
	return []consensus.NodeHealth{{ID: "310000-2", StableSince: time.Unix(1_799_999_000, 0)}, {ID: "310000-3"}}
}

// A suspect disk or clock makes the node unready before it stops itself. The fake always reports
// two other members as down, which is only a warning.
func TestReadyAsksTheNode(t *testing.T) {
	const now = trust.Time(1_800_000_000)
	for _, test := range []struct {
		health fakeHealth
		status int
		line   string
	}{
		{fakeHealth{}, http.StatusOK, "[+] disk ok\n"},
		{
			fakeHealth{DiskProblem: "a test write has been in progress for 3s"},
			http.StatusServiceUnavailable,
			"[-] disk: a test write has been in progress for 3s\n",
		},
		{
			fakeHealth{ClockProblem: "this node's clock is 31s behind"},
			http.StatusServiceUnavailable,
			"[-] clock: this node's clock is 31s behind\n",
		},
		{
			fakeHealth{},
			http.StatusOK,
			"[!] node 310000-2 of this cluster is down or far behind since 2027-01-15T07:43:20Z\n[!] node 310000-3 of this cluster is down or far behind\n",
		},
	} {
		server := apitest.SharedWorld(t).NewServerWith(t, func(cfg *apitest.Config) {
			cfg.RegistryReader = apitest.FixedView{View: registry.NewView(healthyView(now)), LeaderID: "a"}
			cfg.Clock = func() time.Time { return now.Std() }
			cfg.OperateConfig.Health = test.health
		})

		got := server.Send(apitest.Request{Path: "/readyz?verbose"})
		if got.Code != test.status || !strings.Contains(got.Body.String(), test.line) {
			t.Errorf("GET /readyz?verbose with %+v = %d %q, want %d and %q",
				test.health, got.Code, got.Body, test.status, test.line)
		}
	}
}

// A local head from the future is reported, and the node stays ready.
func TestLocalHeadFromTheFutureIsAWarning(t *testing.T) {
	const now = trust.Time(1_800_000_000)
	w := apitest.SharedWorld(t)
	synctest.Test(t, func(t *testing.T) {
		for _, test := range []struct {
			head trust.Time
			want string
		}{
			{now + 60, ""},
			{now + 8*3600, "hutong national new-epoch"},
		} {
			v := healthyView(now)
			setHeadsIssuedAt(test.head, "310000")(&v)
			server := w.NewServerWith(t, func(cfg *apitest.Config) {
				cfg.RegistryReader = apitest.FixedView{View: registry.NewView(v), LeaderID: "a"}
				cfg.Clock = now.Std
			})

			for _, path := range []string{"/readyz?verbose", "/v1/node"} {
				got := server.Send(apitest.Request{Path: path})
				for _, text := range []string{"hutong national new-epoch"} {
					if got.Code != http.StatusOK || strings.Contains(got.Body.String(), text) != (text == test.want) {
						t.Errorf("GET %s = %d %s, want 200 with only the warning %q",
							path, got.Code, got.Body, test.want)
					}
				}
			}
		}
	})
}

// A node whose clock is far ahead and in doubt does not call a genuine credential expired.
func TestVerdictWithClockInDoubt(t *testing.T) {
	w := apitest.SharedWorld(t)
	code, _ := apitest.Issue(t, w.OperatedIssuer)
	server := w.NewServerWith(t, func(cfg *apitest.Config) {
		cfg.Clock = func() time.Time { return time.Now().AddDate(30, 0, 0) }
		cfg.OperateConfig.Health = fakeHealth{ClockProblem: "ahead"}
	})

	got := server.Send(apitest.Request{
		Method:      http.MethodPost,
		Path:        "/v1/verify",
		ContentType: "text/plain",
		Body:        code,
	}).Body.String()
	if !strings.Contains(got, `"result":"indeterminate"`) || !strings.Contains(got, "clock-in-doubt") {
		t.Errorf("POST /v1/verify = %s, want indeterminate with clock-in-doubt", got)
	}
}

// A cluster without room for its conversion stays ready, and has a task that says how much it needs.
func TestMigrationProblemIsATask(t *testing.T) {
	const problem = "n2 has 10 MiB of free disk space, but converting the trust lists needs 65 MiB on every node"
	now := trust.Time(1_800_000_000)
	server := apitest.SharedWorld(t).NewServerWith(t, func(cfg *apitest.Config) {
		cfg.RegistryReader = apitest.FixedView{View: registry.NewView(healthyView(now)), LeaderID: "a"}
		cfg.Clock = func() time.Time { return now.Std() }
		cfg.OperateConfig.Health = fakeHealth{MigrationProblem: problem}
	})

	if got := server.Send(apitest.Request{Path: "/readyz"}); got.Code != http.StatusOK {
		t.Errorf("GET /readyz = %d %q, want 200", got.Code, got.Body)
	}

	var facts tasks.NodeFacts
	trusttest.Must(0, json.Unmarshal(server.Send(apitest.Request{Path: "/v1/node"}).Body.Bytes(), &facts.State))
	got := tasks.ForNode(&facts, now)
	isReported := func(task tasks.Task) bool { return task.Level == tasks.LevelProblem && task.Symptom == problem }
	if !slices.ContainsFunc(got, isReported) {
		t.Errorf("tasks = %+v, want the problem %q", got, problem)
	}
}
