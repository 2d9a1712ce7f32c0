package tasks

import (
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/expiry"
	"github.com/hutong-project/hutong/node/query/queries/home"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const testNow = trust.Time(1_800_000_000)

// A ruleCase is a situation, and the level and check of each task that it causes.
type ruleCase struct {
	examine func(*report)
	want    string
}

func assertRules(t *testing.T, cases map[string]ruleCase) {
	t.Helper()
	for name, c := range cases {
		var r report
		c.examine(&r)
		var got []string
		for _, task := range r.tasks {
			got = append(got, fmt.Sprintf("%s %s", task.Level, task.Check))
		}

		if strings.Join(got, ", ") != c.want {
			t.Errorf("%s: tasks = %q, want %q", name, got, c.want)
		}
	}
}

func withFacts(facts NodeFacts) func(*report) {
	return func(r *report) { r.tasks = ForNode(&facts, testNow) }
}

func withMetrics(text string) func(*report) { return withFacts(NodeFacts{Metrics: ParseMetrics(text)}) }

// withProvince examines an admitted province with a trust list and fresh data, after change.
func withProvince(change func(*api.ProvinceState)) func(*report) {
	p := freshProvince("310000")
	change(&p)
	return withFacts(NodeFacts{State: api.NodeState{Provinces: []api.ProvinceState{p}}})
}

func freshProvince(code trust.Province) api.ProvinceState {
	return api.ProvinceState{Province: code, Status: "admitted", TrustList: 1, Sequence: 1, Freshness: "fresh"}
}

func withLocalRefusedAnchors(count int, anchors ...api.RefusedAnchor) func(*report) {
	return withProvince(func(p *api.ProvinceState) {
		p.Local = true
		p.RefusedCount = count
		p.RefusedAnchors = anchors
	})
}

func withUndeliveredRecords(seconds float64, provinces ...api.ProvinceState) func(*report) {
	samples := map[string]float64{`hutong_use_records_waiting_seconds{province="330000"}`: seconds}
	return func(r *report) { r.checkUsageRecordDelivery(&api.NodeState{Provinces: provinces}, samples) }
}

func TestNodeRules(t *testing.T) {
	zhejiang := freshProvince("330000")
	suspendedZhejiang := api.ProvinceState{Province: "330000", Status: "suspended"}
	shanghai := api.ProvinceState{Province: "310000", Status: "admitted", Local: true}
	suspendedShanghai := api.ProvinceState{Province: "310000", Status: "suspended", Local: true}
	suspendedJiangsu := api.ProvinceState{Province: "320000", Status: "suspended"}
	replacedCA := api.RefusedAnchor{CAReplaced: true, Detail: "示例 CA"}
	unreplicated := &api.SettingsState{InForce: api.SettingsStamp{Number: 1}}
	assertRules(t, map[string]ruleCase{
		"a healthy node": {withFacts(NodeFacts{}), ""},
		"not ready":      {withFacts(NodeFacts{Unready: "[-] leader: none\n"}), "problem leader"},
		"a trial root":   {withFacts(NodeFacts{HasTrialRoot: true}), "warning trial-root"},
		"a member is down": {
			withFacts(NodeFacts{State: api.NodeState{Missing: make([]api.MissingNode, 1)}}), "problem member",
		},
		"a restore lost changes": {
			withFacts(NodeFacts{State: api.NodeState{Loss: new(api.LossPeriod)}}), "problem loss",
		},
		"no settings yet": {withFacts(NodeFacts{State: api.NodeState{Settings: new(api.SettingsState)}}), ""},
		"a mirror does not replicate its settings": {
			withFacts(NodeFacts{State: api.NodeState{Mirror: new(api.MirrorState), Settings: unreplicated}}), "",
		},
		"a mirror has no subject keys": {
			withFacts(NodeFacts{State: api.NodeState{Mirror: &api.MirrorState{NoSubjectKeys: true}}}),
			"warning subject-keys",
		},

		"the local cluster has no list": {withProvince(func(p *api.ProvinceState) {
			p.Local = true
			p.TrustList = 0
		}), "problem trust-list"},
		"another province has no list": {withProvince(func(p *api.ProvinceState) { p.TrustList = 0 }), ""},
		"the local province has withdrawn": {withProvince(func(p *api.ProvinceState) {
			p.Local = true
			p.Status = "withdrawn"
		}), ""},
		"a list has dropped content": {withProvince(func(p *api.ProvinceState) { p.Shrunk = "a" }), "warning shrunk"},
		"the national list is old, which has a task of its own": {withProvince(func(p *api.ProvinceState) {
			p.Freshness = "stale"
			p.Oldest = registry.PartNationalList.String()
		}), ""},
		"another province's rejected anchors": {withProvince(func(p *api.ProvinceState) {
			p.RefusedCount = 30
			p.RefusedAnchors = make([]api.RefusedAnchor, 20)
		}), ""},
		"more rejected anchors than are named": {
			withLocalRefusedAnchors(5, api.RefusedAnchor{}), "problem anchor, problem anchor",
		},
		"one replaced CA affects two anchors": {withLocalRefusedAnchors(2, replacedCA, replacedCA), "problem anchor"},
		"two anchors are rejected for the same reason": {
			withLocalRefusedAnchors(2, api.RefusedAnchor{}, api.RefusedAnchor{}), "problem anchor, problem anchor",
		},

		"records wait for an hour": {withUndeliveredRecords(3600, shanghai, zhejiang), ""},
		"records wait for longer": {
			withUndeliveredRecords(3601, shanghai, zhejiang), "problem records-undelivered",
		},
		"records for a suspended province":  {withUndeliveredRecords(3601, suspendedZhejiang), ""},
		"records from a suspended province": {withUndeliveredRecords(3601, suspendedShanghai, zhejiang), ""},
		"a third province has been suspended": {
			withUndeliveredRecords(3601, suspendedJiangsu, zhejiang), "problem records-undelivered",
		},
		"too little room for records": {
			withMetrics("hutong_use_records_capacity_days 90\nhutong_use_records_keep_days 180"),
			"warning records-room",
		},
		"enough room for records": {
			withMetrics("hutong_use_records_capacity_days 180\nhutong_use_records_keep_days 180"), "",
		},
		"no records yet": {withMetrics("hutong_use_records_keep_days 180"), ""},
		"the database has failed for over five minutes": {
			withMetrics("hutong_use_records_database_failing_seconds 301"), "problem records-database",
		},
		"a fifth of the disk is free": {withMetrics("hutong_disk_free_bytes 2e10\nhutong_disk_size_bytes 1e11"), ""},
		"few files are open":          {withMetrics("process_open_fds 800\nprocess_max_fds 1024"), ""},
		"the file limit is unknown":   {withMetrics("process_open_fds 800"), ""},
		"a backup was skipped":        {withMetrics(`hutong_backup_failing{reason="space"} 1`), "warning backup"},
		"a backup failed":             {withMetrics(`hutong_backup_failing{reason="error"} 1`), "warning backup"},
		"a backup is due":             {withMetrics("hutong_backup_due_timestamp_seconds 1"), "warning backup"},
		"a store is overloaded": {
			withMetrics(`hutong_store_failing{cause="busy",store="a"} 1`), "warning store-busy",
		},
		"a store is down": {
			withMetrics(`hutong_store_failing{cause="timeout",store="a"} 1`), "problem store",
		},
	})
}

func TestCRLRules(t *testing.T) {
	withPartitions := func(count int, health api.CRLHealth, address api.CRLAddress) func(*report) {
		partition := api.CRLPartition{Health: health, Anchors: []string{"police"}, Addresses: []api.CRLAddress{address}}
		return withFacts(NodeFacts{CRLs: api.CRLs{Partitions: slices.Repeat([]api.CRLPartition{partition}, count)}})
	}

	fiveProblems := strings.Repeat("problem crl, ", 5)
	assertRules(t, map[string]ruleCase{
		"CRLs are switched off": {withFacts(NodeFacts{CRLs: api.CRLs{UncheckedAnchors: 1}}), "warning crl-not-checked"},
		"a server that is down has many addresses": {
			withPartitions(300, api.CRLStale, api.CRLAddress{}), fiveProblems + "warning crl",
		},
		"many CRLs have a gap": {withPartitions(300, api.CRLPartial, api.CRLAddress{}), fiveProblems + "warning crl"},
		"there is only a delta CRL, which is one task": {
			withPartitions(1, api.CRLStale, api.CRLAddress{Delta: true}), "problem crl",
		},
		"the address has both": {
			withPartitions(1, api.CRLStale, api.CRLAddress{Delta: true, Complete: true}), "problem crl",
		},
	})
}

func TestAuthorityRules(t *testing.T) {
	withSources := func(isOverdue bool, sources ...registry.SourceState) func(*report) {
		return func(r *report) { r.checkHeartbeats(isOverdue, sources) }
	}
	withObjections := func(count int, deadline trust.Time, err error) func(*report) {
		s := new(service)
		s.cfg.PendingObjections = func(string) (int, trust.Time, error) { return count, deadline, err }
		return func(r *report) { s.checkObjections(r, "police", testNow) }
	}
	withExpiry := func(until trust.Time) func(*report) {
		certificates := []api.ExpiringCertificate{{Kind: kindSeals, Until: until}}
		return func(r *report) { r.checkOwnCertificates(certificates, testNow) }
	}
	withRefusals := func(count api.RefusalCount) func(*report) {
		return func(r *report) { r.checkOwnRefusals(api.Refusals{Counts: []api.RefusalCount{count}}) }
	}

	assertRules(t, map[string]ruleCase{
		"no heartbeat is required":    {withSources(false), ""},
		"the connector never started": {withSources(true), "problem heartbeat"},
		"one of two sources is late": {
			withSources(true, registry.SourceState{AsOf: 1}, registry.SourceState{AsOf: 1, Overdue: true}),
			"problem heartbeat",
		},
		"no objections":                   {withObjections(0, 0, nil), ""},
		"an objection is waiting":         {withObjections(1, testNow+day, nil), "warning objections"},
		"an objection is overdue":         {withObjections(1, testNow-1, nil), "problem objections"},
		"the objections cannot be read":   {withObjections(0, 0, errors.New("no leader")), "warning unknown"},
		"a local seal expires tomorrow":   {withExpiry(testNow + day), "problem seals"},
		"a local seal expired a year ago": {withExpiry(testNow - 365*day), "routine seals"},
		"refusals this week": {
			withRefusals(api.RefusalCount{Unresolved: true, Last7Days: 1}), "warning refusals",
		},
		"earlier refusals":             {withRefusals(api.RefusalCount{Unresolved: true}), "routine refusals"},
		"refusals before an enrolment": {withRefusals(api.RefusalCount{Last7Days: 1}), ""},
		"an anchor could not be judged": {
			func(r *report) { r.checkAnchors(anchorProblems{isIncomplete: true}, officerAnchorAdvice) },
			"warning unknown",
		},
	})
}

func TestTasksNameTheCause(t *testing.T) {
	withStale := func(part registry.EvidencePart, change func(*api.ProvinceState)) func(*report) {
		return withProvince(func(p *api.ProvinceState) {
			p.Freshness = "stale"
			p.Oldest = part.String()
			change(p)
		})
	}
	unchanged := func(*api.ProvinceState) {}
	asLocal := func(p *api.ProvinceState) { p.Local = true }
	catchingUp := func(p *api.ProvinceState) { p.CatchUp = new(api.CatchUp) }
	unreachable := func(p *api.ProvinceState) { p.LastError = "connection refused" }
	withStore := func(fault home.StoreFault) func(*report) {
		return withMetrics(fmt.Sprintf(`hutong_store_failing{cause="%s",store="cards"} 1`, fault))
	}
	withCRL := func(thisUpdate, lastSuccess trust.Time) func(*report) {
		return withFacts(NodeFacts{CRLs: api.CRLs{Partitions: []api.CRLPartition{{
			Health:     api.CRLStale,
			ThisUpdate: thisUpdate,
			Addresses:  []api.CRLAddress{{LastSuccess: lastSuccess}},
		}}}})
	}
	withDeadline := func(kind expiry.Kind, until trust.Time) func(*report) {
		deadline := api.DeadlineState{What: string(kind), Due: true, Until: until, Detail: "the node's own words"}
		return func(r *report) { r.tasks = ForDeadline(deadline, testNow) }
	}

	// Each key is a part of the only task.
	for want, examine := range map[string]func(*report){
		"Send the newest national list":    withStale(registry.PartNewerNationalList, unchanged),
		"Install the version of hutong":    withStale(registry.PartFormat, unchanged),
		"Run `hutong province publish`":    withStale(registry.PartListKeys, asLocal),
		"Wait while the node fetches":      withStale(registry.PartTrustList, catchingUp),
		"; connection refused":             withStale(registry.PartTrustList, unreachable),
		"restore the grant":                withLocalRefusedAnchors(1, api.RefusedAnchor{Detail: "single: no grant"}),
		"cards is disabled":                withStore(home.FaultDisabled),
		"rejects the node's token":         withStore(home.FaultToken),
		"expired or untrusted certificate": withStore(home.FaultCertificate),
		"cards is unreachable":             withStore(home.FaultUnreachable),
		"returns unusable data":            withStore(home.FaultBadAnswer),
		"no CRL has been fetched":          withCRL(0, 0),
		"last success -":                   withCRL(testNow, 0),
		"last success " + testNow.String(): withCRL(testNow, testNow),
		"the trust list must be renewed":   withDeadline(expiry.KindTrustList, testNow+day),
		"trust-list the node's own words":  withDeadline(expiry.KindTrustList, testNow-day),
		"certificate the node's own words": withDeadline(expiry.KindTLCPCertificate, testNow+day),
		"A withdrawal is permanent": withFacts(NodeFacts{State: api.NodeState{
			Province:  "310000",
			Provinces: []api.ProvinceState{{Province: "310000", Local: true, Status: "withdrawn"}},
		}}),
		"(police: cars, boats)": withProvince(func(p *api.ProvinceState) {
			p.Overdue = []api.OverdueAuthority{{Authority: "police", Sources: []string{"cars", "boats"}}}
		}),
		"the mirror's connection to its province's nodes": func(r *report) {
			provinces := []api.ProvinceState{freshProvince("330000")}
			samples := ParseMetrics(`hutong_use_records_waiting_seconds{province="330000"} 4000`)
			r.checkUsageRecordDelivery(&api.NodeState{Mirror: new(api.MirrorState), Provinces: provinces}, samples)
		},
		"cars has not finished reporting": func(r *report) {
			r.checkHeartbeats(true, []registry.SourceState{{Name: "cars", Overdue: true}})
		},
	} {
		var r report
		examine(&r)
		if len(r.tasks) != 1 || !strings.Contains(fmt.Sprint(r.tasks[0]), want) {
			t.Errorf("tasks = %v, want one with %q", r.tasks, want)
		}
	}
}

func TestCoordinatorsTasks(t *testing.T) {
	type summary = api.CountryList
	root := func(name string, days trust.Time) api.RootExpiry {
		return api.RootExpiry{Name: name, Until: testNow + days*day}
	}
	withRoots := func(roots ...api.RootExpiry) func(*national.Document, *summary) {
		return func(_ *national.Document, s *summary) { s.Roots = roots }
	}
	stateRoot := trusttest.NewWorld(trusttest.Config{}).Root.Certificate
	withCRL := func(ageDays trust.Time, issuer []byte) func(*national.Document, *summary) {
		return func(d *national.Document, _ *summary) {
			d.Issued = testNow - ageDays*day
			d.RevokedCertificates = []national.RootCRL{{Issuer: issuer}}
		}
	}
	trialRoot := trusttest.Must(certs.Parse(trusttest.Must(certs.CreateSelfSigned(rand.Reader, certs.Template{
		CommonName: "示例" + national.TrialRootName,
		NotBefore:  testNow,
		NotAfter:   testNow + day,
		IsCA:       true,
	}, trusttest.NewKey()))))

	for name, test := range map[string]struct {
		change func(*national.Document, *summary)
		want   string // a part of the only title, or "" for none
	}{
		"a new list": {func(*national.Document, *summary) {}, ""},
		"the last third of the list": {
			func(_ *national.Document, s *summary) { s.Issued, s.NextUpdate = testNow-121*day, testNow+59*day },
			"expires soon",
		},
		"an expired list": {
			func(_ *national.Document, s *summary) { s.Issued, s.NextUpdate = testNow-181*day, testNow-day },
			"has expired",
		},
		"a root expires in a year":            {withRoots(root("A", 365)), ""},
		"a root expires within half a year":   {withRoots(root("A", 179), root("B", 3650)), `"A" expires soon`},
		"the root's successor is listed":      {withRoots(root("A", 179), root("A", 3650)), ""},
		"an expired root stays for old seals": {withRoots(root("A", -1)), ""},
		"a recent CRL":                        {withCRL(30, stateRoot.RawSubject), ""},
		"a CRL over a month old":              {withCRL(31, stateRoot.RawSubject), "over a month old"},
		"an old CRL of a removed root":        {withCRL(31, []byte("removed")), ""},
		"a trial root": {
			func(d *national.Document, _ *summary) { d.Roots = append(d.Roots, trialRoot) },
			"a root for trials",
		},
	} {
		doc := &national.Document{Roots: []*certs.Certificate{stateRoot}}
		s := &summary{Issued: testNow, NextUpdate: testNow + 180*day}
		test.change(doc, s)

		var titles []string
		for _, item := range slices.Concat(ForCoordinator(doc, s, testNow), ForTrialRoot(doc)) {
			titles = append(titles, item.Title.EN)
		}

		if len(titles) != min(len(test.want), 1) || !strings.Contains(strings.Join(titles, ""), test.want) {
			t.Errorf("%s: titles = %q, want %q", name, titles, test.want)
		}
	}
}

func TestSameTaskOfSeveralNodesAppearsOnce(t *testing.T) {
	task := Task{Level: LevelWarning, Check: "disk-space", Symptom: "full", Until: 1}
	for name, test := range map[string]struct {
		change    func(*Task)
		wantCount int
	}{
		"the same task":    {func(*Task) {}, 1},
		"another check":    {func(t *Task) { t.Check = "backup" }, 2},
		"another symptom":  {func(t *Task) { t.Symptom = "nearly full" }, 2},
		"another level":    {func(t *Task) { t.Level = LevelProblem }, 2},
		"another deadline": {func(t *Task) { t.Until++ }, 2},
	} {
		other := task
		test.change(&other)
		merged := Merge(Merge(nil, "node-1", []Task{task, task}), "node-2", []Task{other})
		if len(merged) != test.wantCount {
			t.Errorf("%s: got %d tasks, want %d", name, len(merged), test.wantCount)
		}

		if got, want := len(merged[0].At), 3-test.wantCount; got != want {
			t.Errorf("%s: the first task is at %v, want %d nodes", name, merged[0].At, want)
		}
	}
}

func TestActionsComeMostUrgentFirst(t *testing.T) {
	actions := toActions([]Task{
		{Level: LevelRoutine, Check: "routine"},
		{Level: LevelProblem, Check: "without a deadline"},
		{Level: LevelProblem, Check: "with a deadline", Until: 1, Province: "330000"},
	})

	var got []string
	for _, action := range actions {
		task := FromAction(action)
		got = append(got, fmt.Sprintf("%s %s %v", task.Level, task.Check, action.Members))
	}

	want := []string{"problem with a deadline [330000]", "problem without a deadline []", "routine routine []"}
	if !slices.Equal(got, want) {
		t.Errorf("actions = %q, want %q", got, want)
	}
}

func TestRefusalsOfAllNodesAreAddedUp(t *testing.T) {
	sum := sumRefusals(map[string]api.Refusals{
		"node-1": {Counts: []api.RefusalCount{
			{Authority: "busy", Last7Days: 50},
			{Authority: "police", Last7Days: 1, Unresolved: true},
			{Authority: "quiet", Last7Days: 2},
		}},
		"node-2": {
			Counts: []api.RefusalCount{{Authority: "police", Last7Days: 2}, {Authority: "tax", Unresolved: true}},
		},
	})

	var got []string
	for _, count := range sum.Counts {
		got = append(got, fmt.Sprint(count.Authority, " ", count.Last7Days))
	}

	if want := []string{"police 3", "tax 0", "busy 50", "quiet 2"}; !slices.Equal(got, want) {
		t.Errorf("counts = %q, want the unresolved ones first: %q", got, want)
	}
}

func TestAuthorityDetailShowsOnlyItsOwnCRLs(t *testing.T) {
	partitions := []api.CRLPartition{{Anchors: []string{"police", "tax"}}, {Anchors: []string{"tax"}}}
	got := selectCRLs(partitions, func(id string) bool { return id == "police" })
	if len(got) != 1 || !slices.Equal(got[0].Anchors, []string{"police"}) {
		t.Errorf("selectCRLs() = %v, want one partition with only police", got)
	}
}
