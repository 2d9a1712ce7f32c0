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

// ownerOfName returns the member to which an authority's name belongs, or "" if the name does not tell.
// lister is the member whose trust list has the name.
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

// Shanghai's list causes a warning, once, when an anchor takes the name or code of a ministry or of
// another province without a grant in the national list.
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
	timestampRoles := []list.Role{list.RoleTimestamp}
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
			a.Roles = timestampRoles
		}},
		"a stamper as a ministry": {
			change: func(a *list.Anchor) {
				a.Name = "公安部"
				a.Roles = timestampRoles
			},
			want: "a ministry",
		},
	} {
		next := &list.List{Anchors: []list.Anchor{old}}
		c.change(&next.Anchors[0])
		member := &national.Province{Code: shanghai, Authorities: c.granted}
		found := findForeignNames(member, &list.List{Anchors: []list.Anchor{old}}, next)
		if (len(found) == 0) != (c.want == "") {
			t.Errorf("%s: found %v, want %q", name, found, c.want)
		}

		if len(found) > 0 && !strings.Contains(found[0].text.String(), c.want) {
			t.Errorf("%s: warning = %q, want it to contain %q", name, found[0].text.String(), c.want)
		}

		if again := findForeignNames(member, next, next); again != nil {
			t.Errorf("%s: the next list repeats %v", name, again)
		}
	}
}

// A list that changes which past licences are valid raises a warning, but ordinary enrolment does not.
func TestChangesOfThePast(t *testing.T) {
	w := trusttest.NewWorld(trusttest.Config{})
	p := w.Admit(shanghai)
	now := w.Now()
	anchor := func(id, authority string, certifiedDaysAgo, grantedDaysAgo trust.Time) list.Anchor {
		template := certs.Template{CommonName: id, NotBefore: now - certifiedDaysAgo*day}
		a := trusttest.Anchor(id, authority, p.CA.Certify(template, trusttest.NewKey().Public()))
		a.Since = now - grantedDaysAgo*day
		return a
	}

	withStatus := func(a list.Anchor, s list.Status, daysAgo trust.Time) list.Anchor {
		a.History = append(slices.Clone(a.History), list.Period{Status: a.Status, Since: a.Since})
		a.Status = s
		a.Since = now - daysAgo*day
		return a
	}

	a := anchor("a", "police", 300, 300)
	suspended := withStatus(a, list.Suspended, 100)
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
	backdated := []api.WarningKind{api.WarnBackdated}
	closedKey := []api.WarningKind{api.WarnClosedKey}
	type anchors = []list.Anchor
	for name, c := range map[string]struct {
		old  list.Anchor
		next anchors
		want []api.WarningKind
	}{
		"nothing":                 {a, anchors{a}, nil},
		"a slow ceremony":         {a, anchors{a, anchor("b", "school", 6, 6)}, nil},
		"a renewal":               {a, anchors{withStatus(a, list.Withdrawn, 1), anchor("b", "police", 20, 20)}, nil},
		"an old CA":               {a, anchors{a, ca}, nil},
		"granted again":           {suspended, anchors{withStatus(suspended, list.Granted, 1)}, nil},
		"a new authority":         {a, anchors{a, anchor("b", "school", 20, 20), anchor("c", "school", 90, 90)}, nil},
		"an old seal maker":       {a, anchors{a, maker}, backdated},
		"a new authority's maker": {a, anchors{a, maker, anchor("b", "school", 20, 20)}, nil},
		"a maker's first issuer":  {maker, anchors{maker, a}, nil},
		"a backdated renewal":     {a, anchors{a, anchor("b", "police", 40, 40)}, backdated},
		"before its certificate":  {a, anchors{a, anchor("b", "police", 10, 20)}, backdated},
		"backdated, then withdrawn": {
			a,
			anchors{a, withStatus(anchor("b", "police", 90, 90), list.Withdrawn, 1)},
			backdated,
		},
		"an earlier start":       {a, anchors{earlier}, backdated},
		"a suspension erased":    {suspended, anchors{a}, backdated},
		"a theft erased":         {stolen, anchors{a}, backdated},
		"a later start":          {a, anchors{later}, closedKey},
		"suspended for the past": {a, anchors{suspended}, closedKey},
		"stolen":                 {a, anchors{stolen}, closedKey},
		"removed":                {a, nil, closedKey},
		"another certificate": {
			a,
			anchors{anchor("a", "police", 300, 300)},
			slices.Concat(backdated, closedKey),
		},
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

// A day is unusual if it has more than 100 revocations and more than ten times the average of the 28 days
// before it.
func TestUnusualDays(t *testing.T) {
	const first = 20_000 * day
	var c revocationCounter
	revokeDaily := func(from, to, perDay int) (unusual []int) {
		for d := from; d < to; d++ {
			for range 10 {
				if _, crossed := c.add(trust.Time(first+d*day), uint64(perDay/10)); crossed {
					unusual = append(unusual, d)
				}
			}
		}

		return unusual
	}

	for _, step := range []struct {
		from, to, perDay int
		want             []int
	}{
		{from: 0, to: 5, perDay: 100, want: nil},
		{from: 5, to: 40, perDay: 1000, want: []int{5, 6, 7}},
		{from: 40, to: 41, perDay: 10_000, want: nil},
		{from: 41, to: 42, perDay: 20_000, want: []int{41}},
		{from: 200, to: 201, perDay: 110, want: []int{200}},
	} {
		if got := revokeDaily(step.from, step.to, step.perDay); !slices.Equal(got, step.want) {
			t.Errorf("%d a day from day %d: unusual days = %v, want %v", step.perDay, step.from, got, step.want)
		}
	}
}

// The revocation counter has read 9 leaves when a new epoch cuts the log back to 4. It must resume from
// there.
func TestCountFollowsTheLog(t *testing.T) {
	entry := &national.Province{Epoch: 2, LogState: &national.LogState{Size: 4}}
	p := &registry.Province{Entry: entry, Log: registry.LogInfo{Size: 6}}
	count := revocationCounter{Epoch: 1, Index: 9}
	hadUnreadLeaves := count.hasUnreadLeaves(p)
	count.syncEpoch(p)
	if !hadUnreadLeaves {
		t.Error("hasUnreadLeaves() = false in a new epoch, want true")
	}

	if got := count.Index; got != 4 {
		t.Errorf("index after an epoch that truncates leaves = %v, want 4", got)
	}
}

// A thousand warnings of one kind displace neither a warning of another kind nor the first of their own,
// until that is a week old. The surplus is counted, as are history entries beyond the size limit.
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
	if got, want := len(r.Warnings), 1+maxWarningsPerKind; got != want {
		t.Fatalf("number of warnings = %v, want %v", got, want)
	}

	if got := r.Warnings[0].List; got != 1 {
		t.Errorf("list of the first warning = %v, want 1", got)
	}

	if got := r.Warnings[1].List; got != 2 {
		t.Errorf("list of the second warning = %v, want 2", got)
	}

	if got := last.List; got != 1001 {
		t.Errorf("list of the last warning = %v, want 1001", got)
	}

	if got, want := last.More, 1000-maxWarningsPerKind; got != want {
		t.Errorf("omitted warnings = %v, want %v", got, want)
	}

	size := len(trusttest.Must(json.Marshal(r.History)))
	if size > maxHistoryBytes {
		t.Errorf("history size = %d, want at most %d", size, maxHistoryBytes)
	}

	if got := int(r.Dropped) + len(r.History); got != 20 {
		t.Errorf("dropped and kept entries = %v, want 20", got)
	}

	r.addWarning(api.ChangeWarning{Kind: api.WarnForeignName, Time: recentPeriod})
	if got := r.Warnings[1].List; got != 3 {
		t.Errorf("a week later, list of the oldest warning of the kind = %v, want 3", got)
	}

	if got := r.Warnings[maxWarningsPerKind].More; got != 0 {
		t.Errorf("a week later, omitted warnings = %v, want 0", got)
	}
}

// A log that stays unread for longer than maxLagSeconds causes a warning, at most once a day.
func TestLastingBacklogIsAWarning(t *testing.T) {
	examiner := memberExaminer{
		memberRecord: new(memberRecord),
		member:       &registry.Province{Code: shanghai, Entry: new(national.Province), Log: registry.LogInfo{Size: 1}},
	}
	var p memberSchedule
	for _, step := range []struct {
		now          trust.Time
		wantWarnings int
	}{{1, 0}, {maxLagSeconds, 0}, {2 * maxLagSeconds, 1}, {day, 1}, {2 * day, 2}} {
		examiner.now = step.now
		examiner.trackBacklog(&p)
		if len(examiner.Warnings) != step.wantWarnings {
			t.Errorf("after %d s: %d warnings, want %d", step.now, len(examiner.Warnings), step.wantWarnings)
		}
	}
}

func TestHostileText(t *testing.T) {
	s := toSentence(phrase.New("%s %s", "a\x1b[2J\n\u202eb", strings.Repeat("长", 10_000)))
	if want := "a�[2J��b 长"; !strings.HasPrefix(s.EN, want) {
		t.Errorf("sentence = %q, want the prefix %q", s.EN, want)
	}

	if got, want := len([]rune(s.ZH)), maxSentenceRunes+1; got != want {
		t.Errorf("length = %v, want %v", got, want)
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
	if got := len(rows); got != 1000 {
		t.Errorf("rows = %v, want 1000", got)
	}

	if omitted != (api.OmittedChanges{}) {
		t.Errorf("omitted = %+v, want nothing", omitted)
	}
}

// One anchor has more dangerous changes than a history entry can hold. Both the whole and the truncated
// entry must still show that another anchor has lost a type, and count what they omit.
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
		if len(e.Rows) != 2 {
			t.Fatalf("rows within %d bytes = %d, want 2", limit, len(e.Rows))
		}

		if got := jsonSize(e.Rows); got > limit {
			t.Fatalf("size = %d, want at most %d", got, limit)
		}

		want := api.OmittedChanges{Dangerous: list.MaxSubjects - len(e.Rows[0].Changes), Details: 1}
		if e.Omitted != want {
			t.Errorf("omitted = %+v, want %+v", e.Omitted, want)
		}

		victim := e.Rows[1]
		if got, want := victim.Name, "a�"; got != want {
			t.Errorf("name = %v, want %v", got, want)
		}

		if got := victim.Changes[0].Text.EN; !strings.HasPrefix(got, "− type Driving licence:") {
			t.Errorf("change = %q, want the name of the lost type", got)
		}
	}
}
