package httpapi_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/testbed/apitest"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/head"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// TestReady checks the rules of readiness: registry, clock, national list past grace, and all other
// provinces past maxHeadAge. One stale province must not make the node unready. Each case starts
// from fresh data of the local province 310000, and of 330000 and 440000.
func TestReady(t *testing.T) {
	const hasLeader, noLeader = "a", ""
	const noFailedCheck = ""

	const now = trust.Time(1_800_000_000)
	policy := national.DefaultPolicy()
	maxAge := trust.Time(policy.Clocks.MaxHeadAge)
	grace := trust.Time(policy.Clocks.Grace)
	for _, c := range []struct {
		name   string
		change func(v *registry.View)
		leader string
		failed string // the one check that fails
	}{
		{"all is well", func(*registry.View) {}, hasLeader, noFailedCheck},
		{"no leader", func(*registry.View) {}, noLeader, "leader"},
		{"not caught up since its start", func(*registry.View) {}, hasLeader, "caught-up"},
		{
			"nothing accepted",
			func(v *registry.View) { *v = registry.View{LocalProvince: v.LocalProvince} },
			hasLeader,
			"national-list",
		},
		{"national list at its nextUpdate", setNationalNextUpdate(now), hasLeader, noFailedCheck},
		{"national list stale", setNationalNextUpdate(now - 1), hasLeader, noFailedCheck},
		{"national list at the end of grace", setNationalNextUpdate(now - grace), hasLeader, noFailedCheck},
		{"national list past grace", setNationalNextUpdate(now - grace - 1), hasLeader, "national-list"},
		{"national list contested", func(v *registry.View) { v.IsContested = true }, hasLeader, noFailedCheck},
		{
			"clock behind by the skew",
			func(v *registry.View) { v.LatestCommandTime = now + trust.Time(policy.Skew) },
			hasLeader,
			noFailedCheck,
		},
		{
			"clock behind by more",
			func(v *registry.View) { v.LatestCommandTime = now + trust.Time(policy.Skew) + 1 },
			hasLeader,
			"clock",
		},
		{"one other stale", setHeadsIssuedAt(now-maxAge-1, "330000"), hasLeader, noFailedCheck},
		{"both others at maxHeadAge", setHeadsIssuedAt(now-maxAge, "330000", "440000"), hasLeader, noFailedCheck},
		{"both others past it", setHeadsIssuedAt(now-maxAge-1, "330000", "440000"), hasLeader, "federation"},
		{"nothing had of one other", removeHeadsAndLists("330000"), hasLeader, noFailedCheck},
		{"nothing had of both others", removeHeadsAndLists("330000", "440000"), hasLeader, "federation"},
		{"stale trust lists of both others", setListsNextUpdate(now-1, "330000", "440000"), hasLeader, noFailedCheck},
		{"the local head old", setHeadsIssuedAt(now-maxAge-1, "310000"), hasLeader, noFailedCheck},
		{"no others", func(v *registry.View) {
			delete(v.Provinces, "330000")
			delete(v.Provinces, "440000")
		}, hasLeader, noFailedCheck},
		{"one withdrawn, the only other one stale", func(v *registry.View) { // which may be down itself
			v.Provinces["330000"].Entry.Status = national.Withdrawn
			setHeadsIssuedAt(now-maxAge-1, "440000")(v)
		}, hasLeader, noFailedCheck},
		{"none admitted", func(v *registry.View) {
			removeHeadsAndLists("330000", "440000")(v)
			v.Provinces["330000"].Entry.Status = national.Withdrawn
			v.Provinces["440000"].Entry.Status = national.Suspended
		}, hasLeader, noFailedCheck},
		{"a local clock in one entry", func(v *registry.View) {
			setHeadsIssuedAt(now-maxAge-1, "330000", "440000")(v)
			clocks := policy.Clocks
			clocks.MaxHeadAge++
			v.Provinces["330000"].Entry.Clocks = &clocks
		}, hasLeader, noFailedCheck},
	} {
		t.Run(c.name, func(t *testing.T) {
			v := healthyView(now)
			c.change(&v)
			server := apitest.SharedWorld(t).NewServerWith(t, func(cfg *apitest.Config) {
				cfg.RegistryReader = apitest.FixedView{
					View:     registry.NewView(v),
					LeaderID: c.leader,
					IsBehind: c.failed == "caught-up",
				}
				cfg.Clock = func() time.Time { return now.Std() }
			})

			status := http.StatusOK
			word := "ready\n"
			if c.failed != "" {
				status = http.StatusServiceUnavailable
				word = "not ready\n"
			}

			brief := server.Send(apitest.Request{Path: "/readyz"})
			if brief.Code != status || brief.Body.String() != word {
				t.Errorf("GET /readyz = %d %q, want %d %q", brief.Code, brief.Body, status, word)
			}

			if got := brief.Header().Get("Retry-After"); (got != "") != (c.failed != "") {
				t.Errorf("Retry-After %q with %q", got, word)
			}

			verbose := server.Send(apitest.Request{Path: "/readyz?verbose"})
			if verbose.Code != status || !strings.HasSuffix(verbose.Body.String(), word) {
				t.Errorf("GET /readyz?verbose = %d %q, want %d and %q at its end",
					verbose.Code, verbose.Body, status, word)
			}

			for _, name := range []string{"leader", "caught-up", "clock", "national-list", "federation"} {
				line := "[+] " + name + " ok\n"
				if name == c.failed {
					line = "[-] " + name + ": "
				}

				if !strings.Contains(verbose.Body.String(), line) {
					t.Errorf("verbose says %q, want a line %q", verbose.Body, line)
				}
			}

			for code := range v.Provinces {
				if !strings.Contains(verbose.Body.String(), "[i] province "+string(code)+" ") {
					t.Errorf("verbose says %q, want a line of province %s", verbose.Body, code)
				}
			}
		})
	}
}

// A suspended province is cut off from all others. Its nodes say why, and keep serving verdicts on
// data that they know to be old.
func TestSuspendedNodeSaysSo(t *testing.T) {
	const now = trust.Time(1_800_000_000)
	v := healthyView(now)
	setHeadsIssuedAt(now-3600, "330000", "440000")(&v)
	localEntry := v.Provinces[v.LocalProvince].Entry
	localEntry.Status = national.Suspended
	localEntry.Since = now - 3600
	localEntry.Reason = "trust list"
	server := apitest.SharedWorld(t).NewServerWith(t, func(cfg *apitest.Config) {
		cfg.RegistryReader = apitest.FixedView{View: registry.NewView(v), LeaderID: "a"}
		cfg.Clock = func() time.Time { return now.Std() }
	})

	const want = "[!] 310000 has been suspended since 2027-01-15T07:00:00Z; " +
		"the coordinator's reason: trust list\nready\n"
	if got := server.Send(apitest.Request{Path: "/readyz"}); got.Code != http.StatusOK || got.Body.String() != want {
		t.Errorf("GET /readyz = %d %q, want 200 %q", got.Code, got.Body, want)
	}

	got := server.Send(apitest.Request{Path: "/readyz?verbose"}).Body.String()
	if !strings.Contains(got, "province 330000 stale") {
		t.Errorf("GET /readyz?verbose = %q, want 330000 stale", got)
	}

	const chinese = "310000 自 2027-01-15T15:00:00+08:00 起被暂停；协调方说明的原因：trust list"
	if got := i18n.ZH.TranslateMessage(want[len("[!] "):strings.Index(want, "\n")]); got != chinese {
		t.Errorf("in Chinese: %q, want %q", got, chinese)
	}
}

// healthyView returns a View that is fresh at now, with the local province 310000 and two others.
func healthyView(now trust.Time) registry.View {
	n := &national.Document{}
	n.List = national.List{Sequence: 1, NextUpdate: now + 86400, Policy: national.DefaultPolicy()}
	v := registry.View{
		LocalProvince:     "310000",
		National:          n,
		LatestCommandTime: now,
		Provinces:         map[trust.Province]*registry.Province{},
	}
	for _, code := range []trust.Province{"310000", "330000", "440000"} {
		h := &head.Document{}
		h.Head = head.Head{Province: code, Sequence: 1, Issued: now, NationalList: head.NationalRef{Sequence: 1}}
		l := (&list.Evaluated{
			Document: &list.Document{List: list.List{Province: code, Number: 1, NextUpdate: now + 86400}},
		}).ToIndexed()
		v.Provinces[code] = &registry.Province{
			Code:    code,
			Entry:   &national.Province{Code: code, Status: national.Admitted},
			Head:    h,
			List:    l,
			IsLocal: code == v.LocalProvince,
		}
	}

	return v
}

func setNationalNextUpdate(at trust.Time) func(*registry.View) {
	return func(v *registry.View) { v.National.List.NextUpdate = at }
}

func setHeadsIssuedAt(at trust.Time, codes ...trust.Province) func(*registry.View) {
	return func(v *registry.View) {
		for _, code := range codes {
			v.Provinces[code].Head.Head.Issued = at
		}
	}
}

func removeHeadsAndLists(codes ...trust.Province) func(*registry.View) {
	return func(v *registry.View) {
		for _, code := range codes {
			v.Provinces[code].Head = nil
			v.Provinces[code].List = nil
		}
	}
}

func setListsNextUpdate(at trust.Time, codes ...trust.Province) func(*registry.View) {
	return func(v *registry.View) {
		for _, code := range codes {
			v.Provinces[code].List.NextUpdate = at
		}
	}
}
