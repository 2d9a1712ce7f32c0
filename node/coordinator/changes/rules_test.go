//go:build integration

package changes

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/registry/review"
	"github.com/hutong-project/hutong/trust/trusttest"
)

const (
	centre   trust.Province = "100000"
	shanghai trust.Province = "310000"
	zhejiang trust.Province = "330000"
)

func TestOwnerOfName(t *testing.T) {
	for _, c := range []struct {
		lister trust.Province
		names  string
		want   trust.Province
	}{
		{
			shanghai,
			"公安部|中华人民共和国公安部|公安部交通管理局|公安部上海分局|上海市公安部|公安部（门户）|公安部 队伍管理局|公安部门 公安部|公 安·部|公\u200b安\u3164部|國務院|ＭＩＮＩＳＴＲＹ of Public Security|国家税务总局",
			centre,
		},
		{shanghai, "浙江省公安厅|电子证照 浙江省公安厅|浙江公安厅|杭州市公安局|国家税务总局浙江省税务局", zhejiang},
		{
			shanghai,
			"上海市公安局|国家税务总局上海市税务局|中国人民银行上海市分行|中华人民共和国上海海关局|上海市浙江商会",
			shanghai,
		},
		{
			shanghai,
			"黄浦区民政部门|市场监督管理局|南京东路街道办事处|北京路市场监督管理局|浙江大学上海研究院|朝阳市场监督管理所",
			"",
		},
		{"630000", "海南藏族自治州公安局|海南州民政局|河南蒙古族自治县公安局", ""},
		{"120000", "河北区教育局", ""},
		{"340000", "马鞍山市公安局", "340000"},
		{centre, "公安部|北京大学|国家税务总局浙江省税务局|上海海事局", ""},
		{centre, "浙江省公安厅", zhejiang},
	} {
		for name := range strings.SplitSeq(c.names, "|") {
			if got := ownerOfName(name, c.lister); got != c.want {
				t.Errorf("ownerOfName(%q, %s) = %q, want %q", name, c.lister, got, c.want)
			}
		}
	}
}

func kindsOf(found []finding) (all []api.WarningKind) {
	for _, f := range found {
		all = append(all, f.kind)
	}

	return all
}

func TestForeignNames(t *testing.T) {
	p := trusttest.NewWorld(trusttest.Config{}).Admit(shanghai)
	own := trusttest.AuthorityCode(shanghai, 1)
	other := trusttest.AuthorityCode(zhejiang, 1)
	ministry := trusttest.AuthorityCode(centre, 1)
	certificate := func(name, code string) []byte {
		return p.CA.Certify(certs.Template{CommonName: name, OrganizationCode: code}, trusttest.NewKey().Public()).Raw
	}

	old := trusttest.BareAnchor("a", certificate("上海市公安局", own))
	old.Authority = own
	stamper := []list.Role{list.RoleTimestamp}
	for name, c := range map[string]struct {
		change  func(*list.Anchor)
		granted []string
		want    string // in the warning; empty for none
	}{
		"a new anchor":        {change: func(a *list.Anchor) { a.ID = "b" }},
		"renamed":             {change: func(a *list.Anchor) { a.Name = "公安部" }, want: "the name 公安部"},
		"another's code":      {change: func(a *list.Anchor) { a.Authority = other }, want: "浙江省"},
		"a ministry's code":   {change: func(a *list.Anchor) { a.Authority = ministry }, want: "a ministry"},
		"vouches for another": {change: func(a *list.Anchor) { a.Subjects = []string{other} }, want: other},
		"name in the certificate": {
			change: func(a *list.Anchor) { a.Certificate = certificate("教育部", own) },
			want:   "a certificate for 教育部",
		},
		"code in the certificate": {
			change: func(a *list.Anchor) { a.Certificate = certificate("x", other) },
			want:   other,
		},
		"granted by the list": {
			change: func(a *list.Anchor) {
				a.Name = "公安部"
				a.Authority = ministry
			},
			granted: []string{ministry},
		},
		"an outside timestamp authority": {change: func(a *list.Anchor) {
			a.Name = "杭州市时间戳公司"
			a.Authority = other
			a.Roles = stamper
		}},
		"a stamper as a ministry": {
			change: func(a *list.Anchor) {
				a.Name = "公安部"
				a.Roles = stamper
			},
			want: "a ministry",
		},
	} {
		next := &list.List{Anchors: []list.Anchor{old}}
		c.change(&next.Anchors[0])
		member := &national.Province{Code: shanghai, Authorities: c.granted}
		found := findForeignNames(member, &list.List{Anchors: []list.Anchor{old}}, next)
		if (len(found) == 0) != (c.want == "") ||
			(len(found) > 0 && !strings.Contains(found[0].text.String(), c.want)) {
			t.Errorf("%s: found %v, want %q", name, found, c.want)
		}

		if again := findForeignNames(member, next, next); again != nil {
			t.Errorf("%s: the next list repeats %v", name, again)
		}
	}
}

func TestChangesOfThePast(t *testing.T) {
	w := trusttest.NewWorld(trusttest.Config{})
	p := w.Admit(shanghai)
	now := w.Now()
	anchor := func(id, authority string, certified, granted trust.Time) list.Anchor {
		a := trusttest.Anchor(
			id,
			authority,
			p.CA.Certify(certs.Template{CommonName: id, NotBefore: now - certified*day}, trusttest.NewKey().Public()),
		)
		a.Since = now - granted*day
		return a
	}

	become := func(a list.Anchor, s list.Status, daysAgo trust.Time) list.Anchor {
		a.History = append(slices.Clone(a.History), list.Period{Status: a.Status, Since: a.Since})
		a.Status = s
		a.Since = now - daysAgo*day
		return a
	}

	a := anchor("a", "police", 300, 300)
	suspended := become(a, list.Suspended, 100)
	earlier := a
	later := a
	stolen := a
	ca := anchor("ca", "ca", 300, 300)
	earlier.Since = a.Since - day
	later.Since = a.Since + day
	stolen.CompromisedSince = now - 1
	ca.Roles = []list.Role{list.RoleCA}
	maker := anchor("maker", "police", 300, 300)
	maker.Roles = []list.Role{list.RoleSealMaker}
	type anchors = []list.Anchor
	for name, c := range map[string]struct {
		old  list.Anchor
		next anchors
		want []api.WarningKind
	}{
		"nothing":                 {a, anchors{a}, nil},
		"a slow ceremony":         {a, anchors{a, anchor("b", "school", 6, 6)}, nil},
		"a renewal":               {a, anchors{become(a, list.Withdrawn, 1), anchor("b", "police", 20, 20)}, nil},
		"an old CA":               {a, anchors{a, ca}, nil},
		"granted again":           {suspended, anchors{become(suspended, list.Granted, 1)}, nil},
		"a new authority":         {a, anchors{a, anchor("b", "school", 20, 20), anchor("c", "school", 90, 90)}, nil},
		"an old seal maker":       {a, anchors{a, maker}, warningKinds[1:2]},
		"a new authority's maker": {a, anchors{a, maker, anchor("b", "school", 20, 20)}, nil},
		"a maker's first issuer":  {maker, anchors{maker, a}, nil},
		"a backdated renewal":     {a, anchors{a, anchor("b", "police", 40, 40)}, warningKinds[1:2]},
		"before its certificate":  {a, anchors{a, anchor("b", "police", 10, 20)}, warningKinds[1:2]},
		"backdated, then withdrawn": {
			a,
			anchors{a, become(anchor("b", "police", 90, 90), list.Withdrawn, 1)},
			warningKinds[1:2],
		},
		"an earlier start":       {a, anchors{earlier}, warningKinds[1:2]},
		"a suspension erased":    {suspended, anchors{a}, warningKinds[1:2]},
		"a theft erased":         {stolen, anchors{a}, warningKinds[1:2]},
		"a later start":          {a, anchors{later}, warningKinds[2:3]},
		"suspended for the past": {a, anchors{suspended}, warningKinds[2:3]},
		"stolen":                 {a, anchors{stolen}, warningKinds[2:3]},
		"removed":                {a, nil, warningKinds[2:3]},
		"another certificate":    {a, anchors{anchor("a", "police", 300, 300)}, warningKinds[1:3]},
	} {
		found := findRetroactiveChanges(&list.List{Anchors: anchors{c.old}}, &list.List{Anchors: c.next}, now)
		for _, f := range found {
			if text := toSentence(f.text); strings.Contains(text.ZH+text.EN, "%!") {
				t.Errorf("%s: the warning has a formatting error: %v", name, text)
			}
		}

		if !slices.Equal(kindsOf(found), c.want) {
			t.Errorf("%s: found %v, want %v", name, found, c.want)
		}
	}
}

func TestUnusualDays(t *testing.T) {
	const first = 20_000 * day
	var c revocationCounter
	steady := func(from, to, n int) (unusual []int) {
		for d := from; d < to; d++ {
			for range 10 {
				if _, crossed := c.add(trust.Time(first+d*day), uint64(n/10)); crossed {
					unusual = append(unusual, d)
				}
			}
		}

		return unusual
	}

	for _, step := range []struct {
		from, to, n int
		want        []int
	}{
		{0, 5, 100, nil},
		{5, 40, 1000, []int{5, 6, 7}},
		{40, 41, 10_000, nil},
		{41, 42, 20_000, []int{41}},
		{200, 201, 110, []int{200}},
	} {
		if got := steady(step.from, step.to, step.n); !slices.Equal(got, step.want) {
			t.Errorf("%d a day from day %d: unusual days = %v, want %v", step.n, step.from, got, step.want)
		}
	}
}

func TestCountFollowsTheLog(t *testing.T) {
	entry := &national.Province{Epoch: 2, LogState: &national.LogState{Size: 4}}
	p := &registry.Province{Entry: entry, Log: registry.LogInfo{Size: 6}}
	count := revocationCounter{Epoch: 1, Index: 9}
	lacks := count.hasUnreadLeaves(p)
	count.syncEpoch(p)
	if !lacks || count.Index != 4 {
		t.Errorf("after an epoch that truncates leaves: %+v, want index 4", count)
	}
}

func TestFloodHidesNoWarning(t *testing.T) {
	var r memberRecord
	r.addWarning(api.ChangeWarning{Kind: api.WarnBackdated, List: 1})
	for n := range uint64(1000) {
		r.addWarning(api.ChangeWarning{Kind: api.WarnForeignName, List: 2 + n, Time: trust.Time(n)})
	}

	for range 20 {
		r.addHistoryEntry(
			api.HistoryEntry{Province: shanghai, Title: api.Sentence{EN: strings.Repeat("x", maxHistoryBytes/8)}},
		)
	}

	last := r.Warnings[len(r.Warnings)-1]
	if len(r.Warnings) != 1+maxWarningsPerKind ||
		r.Warnings[0].List != 1 ||
		r.Warnings[1].List != 2 ||
		last.List != 1001 ||
		last.More != 1000-maxWarningsPerKind {
		t.Errorf("warnings = %+v, want the first ones and the last, which counts the others", r.Warnings)
	}

	size := len(trusttest.Must(json.Marshal(r.History)))
	if size > maxHistoryBytes || int(r.Dropped)+len(r.History) != 20 {
		t.Errorf("%d entries in %d bytes, and %d dropped", len(r.History), size, r.Dropped)
	}

	r.addWarning(api.ChangeWarning{Kind: api.WarnForeignName, Time: recentPeriod})
	if r.Warnings[1].List != 3 || r.Warnings[maxWarningsPerKind].More != 0 {
		t.Errorf("a week later, warnings = %+v, want the oldest of the kind replaced", r.Warnings)
	}
}

func TestLastingBacklogIsAWarning(t *testing.T) {
	x := memberExaminer{
		memberRecord: new(memberRecord),
		member:       &registry.Province{Code: shanghai, Entry: new(national.Province), Log: registry.LogInfo{Size: 1}},
	}
	var p memberSchedule
	for _, step := range [][2]trust.Time{{1, 0}, {maxLagSeconds, 0}, {2 * maxLagSeconds, 1}, {day, 1}, {2 * day, 2}} {
		x.now = step[0]
		x.trackBacklog(&p)
		if len(x.Warnings) != int(step[1]) {
			t.Errorf("after %d s: %d warnings, want %d", step[0], len(x.Warnings), step[1])
		}
	}
}

func TestHostileText(t *testing.T) {
	s := toSentence(phrase.New("%s %s", "a\x1b[2J\n\u202eb", strings.Repeat("长", 10_000)))
	if !strings.HasPrefix(s.EN, "a�[2J��b 长") || len([]rune(s.ZH)) != maxSentenceRunes+1 {
		t.Errorf("sentence = %q", s)
	}
}

func TestThousandNewAuthoritiesFit(t *testing.T) {
	const code = "11100000000013338W011"
	key := trusttest.NewKey().Public()
	name := "上海市浦东新区市场监督管理局"
	certificate := trusttest.NewWorld(trusttest.Config{}).Root.Certify(certs.Template{CommonName: name}, key)

	first := new(list.List)
	for n := range 1000 {
		a := trusttest.Anchor(fmt.Sprint("310000-market-", n), trusttest.AuthorityCode(shanghai, n), certificate)
		a.Name = name
		a.CredentialTypes = []string{code}
		a.StatusKeys = []list.StatusKey{{Key: key}}
		first.Anchors = append(first.Anchors, a)
	}

	rows, omitted := toAPIRows(review.Rows(new(list.List), first), nil)
	rows = slices.DeleteFunc(rows, func(row api.ChangeRow) bool { return row.Name != name })
	if len(rows) != 1000 || omitted != (api.OmittedChanges{}) {
		t.Errorf("%d rows, and %+v omitted; want 1000 and nothing", len(rows), omitted)
	}
}

func TestFloodHidesNoOtherDanger(t *testing.T) {
	const code = "11100000000013338W011"
	types := national.Catalogue{{Code: code, NameZH: "驾驶证", NameEN: "Driving licence"}}
	old := &list.List{Number: 1, Anchors: []list.Anchor{
		{ID: "flood", Authority: "1"},
		{ID: "victim", Authority: "2", Name: "a\x1b", CredentialTypes: []string{code}},
	}}
	next := &list.List{Anchors: slices.Clone(old.Anchors), SupplyPoints: []string{"https://a.example"}}
	next.Anchors[1].CredentialTypes = nil
	for i := range list.MaxSubjects {
		next.Anchors[0].Subjects = append(next.Anchors[0].Subjects, fmt.Sprintf("%064d", i))
	}

	whole := api.HistoryEntry{Province: shanghai}
	whole.Rows, whole.Omitted = toAPIRows(review.Rows(old, next), types)
	for limit, e := range map[int]api.HistoryEntry{maxHistoryBytes: whole, 16 << 10: truncateEntry(whole)} {
		if len(e.Rows) != 2 || jsonSize(e.Rows) > limit {
			t.Fatalf("%d rows in %d bytes, want 2 within %d", len(e.Rows), jsonSize(e.Rows), limit)
		}

		want := api.OmittedChanges{Dangerous: list.MaxSubjects - len(e.Rows[0].Changes), Details: 1}
		if e.Omitted != want {
			t.Errorf("omitted = %+v, want %+v", e.Omitted, want)
		}

		victim := e.Rows[1]
		if victim.Name != "a�" || !strings.HasPrefix(victim.Changes[0].Text.EN, "− type Driving licence:") {
			t.Errorf("the second row = %+v, want a printable name and the name of the lost type", victim)
		}
	}
}
