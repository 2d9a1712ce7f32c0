package tasks_test

import (
	"context"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/testbed/nodetest"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/status/statuslog"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	grantedType   = "11100000000013127D001"
	ungrantedType = "11100000000013338W012"
)

func gapsPlan(nodeCount int) nodetest.Plan {
	return nodetest.Plan{Clusters: []nodetest.ClusterPlan{{
		Province:  home,
		NodeCount: nodeCount,
		Authorities: []trusttest.AuthorityConfig{
			{ID: "police", Types: []string{grantedType}, Operated: true},
			{ID: "health", Types: []string{grantedType, ungrantedType}, Operated: true},
		},
	}}}
}

// summaryWithGaps has 1,194 licences in force. For the police, 173 + 20 of them would be turned away.
func summaryWithGaps() api.SourceSummary {
	return api.SourceSummary{
		Source:   statuslog.DefaultSource,
		Types:    map[string]int{grantedType: 1000, ungrantedType: 173},
		Problems: map[string]int{"bad-time": 20, "file-expiry": 1},
		Store:    "0123456789abcdef",
		Strays:   5,
	}
}

func assertTurnedAway(t *testing.T, n *nodetest.Node, token string, want int) api.GapReport {
	t.Helper()
	gaps := trusttest.Must(n.Client.Gaps(t.Context(), token))
	if gaps.TurnedAway != want {
		t.Errorf("Gaps() at %s has %d turned away, want %d", n.Config.Node, gaps.TurnedAway, want)
	}

	return gaps
}

func TestSummaryCausesTasksUntilTheTypeIsGranted(t *testing.T) {
	t.Parallel()
	nodetest.Run(t, gapsPlan(1), func(t *testing.T, ctx context.Context, f *nodetest.Federation) {
		n := f.Nodes()[0]
		province := f.Provinces[home]
		police, health := province.Authorities[0], province.Authorities[1]
		operatorToken := trusttest.Must(n.AddOperator("engineer"))
		trusttest.Must(0, n.Client.PushSummary(ctx, police.Token, summaryWithGaps()))

		assertTaskKinds(t, f, doctorPath, "", "types", "rows", "strays")
		assertTaskKinds(t, f, officerPath, police.Token, "types", "rows")
		assertTaskKinds(t, f, officerPath, health.Token)
		assertTurnedAway(t, n, health.Token, 0)
		assertTurnedAway(t, n, operatorToken, 198) // only operators see the strays
		own := assertTurnedAway(t, n, police.Token, 193)
		if own.InForce != 1194 {
			t.Errorf("InForce = %d, want 1194", own.InForce)
		}

		if got, want := own.Authorities[0].Types, map[string]int{ungrantedType: 173}; !maps.Equal(got, want) {
			t.Errorf("Types = %v, want %v", got, want)
		}

		public := string(trusttest.Must(json.Marshal(trusttest.Must(n.Client.EnrolmentTasks(ctx)))))
		if strings.Contains(public, police.Code) {
			t.Errorf("the public tasks name the authority: %s", public)
		}

		province.AddAuthority(trusttest.AuthorityConfig{
			ID:       "police-2",
			Code:     police.Code,
			Types:    []string{ungrantedType},
			Operated: true,
		})
		trusttest.Must(0, f.Publish(ctx, province.DraftList()))
		assertTaskKinds(t, f, doctorPath, "", "rows", "strays")

		// Each authority of a store reports its strays, and the latest number counts.
		time.Sleep(time.Millisecond) // the precision of a summary's time
		later := api.SourceSummary{Source: statuslog.DefaultSource, Store: summaryWithGaps().Store, Strays: 2}
		trusttest.Must(0, n.Client.PushSummary(ctx, health.Token, later))
		assertTurnedAway(t, n, operatorToken, 20+2)
	})
}

func TestSummaryFollowsItsSource(t *testing.T) {
	t.Parallel()
	nodetest.Run(t, gapsPlan(1), func(t *testing.T, ctx context.Context, f *nodetest.Federation) {
		n := f.Nodes()[0]
		police := f.Provinces[home].Authorities[0]
		draft := f.Provinces[home].DraftList()
		i := slices.IndexFunc(draft.Anchors, func(a list.Anchor) bool { return a.ID == police.ID })
		draft.Anchors[i].StatusCoverage.Interval = 3600
		trusttest.Must(0, f.Publish(ctx, draft))
		sendHeartbeat := func(source string, action statuslog.SourceAction) {
			profile := trusttest.Must(n.Client.AuthorityProfile(ctx, police.Token))
			heartbeat := profile.NewHeartbeat(source, time.Now())
			heartbeat.Action = action
			trusttest.Must(n.Client.PushHeartbeat(ctx, police.Token, heartbeat))
		}

		// The first summary arrives before the cluster knows its source.
		trusttest.Must(0, n.Client.PushSummary(ctx, police.Token, api.SourceSummary{Source: "food", Held: 2}))
		for _, source := range []string{"food", "drugs"} {
			sendHeartbeat(source, statuslog.AnnounceSource)
			sendHeartbeat(source, "")
		}

		assertTaskKinds(t, f, doctorPath, "", "held", "unknown")

		trusttest.Must(0, n.Client.PushSummary(ctx, police.Token, api.SourceSummary{Source: "drugs", Held: 30}))
		assertTaskKinds(t, f, officerPath, police.Token, "held")
		if got := trusttest.Must(n.Client.HeldChanges(ctx, police.Token)).Count; got != 32 {
			t.Errorf("HeldChanges() = %d, want 32", got)
		}

		sendHeartbeat("drugs", statuslog.RetireSource)
		trusttest.Must(0, n.Client.PushSummary(ctx, police.Token, api.SourceSummary{Source: "food"}))
		assertTaskKinds(t, f, doctorPath, "")
	})
}

func TestSummarySurvivesRestartsAndALostCopy(t *testing.T) {
	t.Parallel()
	nodetest.Run(t, gapsPlan(3), func(t *testing.T, ctx context.Context, f *nodetest.Federation) {
		nodes := f.Nodes()
		token := f.Provinces[home].Authorities[0].Token
		trusttest.Must(0, nodes[0].Client.PushSummary(ctx, token, summaryWithGaps()))
		time.Sleep(2 * nodetest.DefaultExchangeInterval)
		for _, n := range nodes {
			trusttest.Must(0, n.Stop())
		}

		trusttest.Must(0, os.Remove(filepath.Join(nodes[0].DataDir(), "summaries.json")))
		for _, n := range nodes {
			trusttest.Must(0, n.Start())
		}

		time.Sleep(10 * time.Second)
		for _, n := range nodes {
			assertTurnedAway(t, n, token, 193)
		}
	})
}

func TestBadSummaryIsRefused(t *testing.T) {
	t.Parallel()
	nodetest.Run(t, gapsPlan(1), func(t *testing.T, ctx context.Context, f *nodetest.Federation) {
		n := f.Nodes()[0]
		police, health := f.Provinces[home].Authorities[0], f.Provinces[home].Authorities[1]
		operatorToken := trusttest.Must(n.AddOperator("engineer"))
		padding := strings.Repeat(" ", api.MaxSummaryBytes)
		for _, test := range []struct {
			token, body string
			want        int
		}{
			{"", `{"source":"main"}`, http.StatusUnauthorized},
			{operatorToken, `{"source":"main"}`, http.StatusForbidden},
			{police.Token, `{"source":"main","authority":"` + health.Code + `"}`, http.StatusBadRequest},
			{police.Token, `{"source":"main","types":{"张三":1}}`, http.StatusBadRequest},
			{police.Token, `{"source":"main","types":{"张三":"x"}}`, http.StatusBadRequest},
			{police.Token, `{"source":"main"` + padding + `}`, http.StatusRequestEntityTooLarge},
		} {
			url := n.URL() + "/v1/authority/summaries"
			request := trusttest.Must(http.NewRequestWithContext(ctx, "POST", url, strings.NewReader(test.body)))
			request.Header.Set("Authorization", "Bearer "+test.token)
			request.Header.Set("Content-Type", "application/json")
			response := trusttest.Must(f.HTTP.Do(request))
			problem := string(trusttest.Must(io.ReadAll(response.Body)))
			response.Body.Close()
			if response.StatusCode != test.want || strings.Contains(problem, "张三") {
				t.Errorf("POST %.50s = %d %s, want %d without a cell",
					test.body, response.StatusCode, problem, test.want)
			}
		}

		if got := trusttest.Must(n.Client.Gaps(ctx, operatorToken)).Oldest; !got.IsZero() {
			t.Errorf("Oldest = %v, want no summary", got)
		}
	})
}
