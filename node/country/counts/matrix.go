package counts

import (
	"fmt"
	"strings"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/country/sentence"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// A period is the days from one to another, inclusive, and the reports that count, by name.
type period struct {
	list        *national.Document
	from, until Day
	running     bool
	held        map[string]*summary
}

// owes tells whether a member must have a report for a day.
func owes(entry *national.Province, day Day) bool {
	return reports(entry) && day >= dayOf(entry.Joined())
}

// matrix returns one row for each member.
func (p period) matrix() api.Counts {
	out := api.Counts{From: p.from.String(), Until: p.until.String(), Running: p.running, Warnings: []api.Sentence{}}
	byDay := make(map[trust.Province][]*summary, len(p.list.Provinces))
	for _, entry := range p.list.Provinces {
		for day := p.from; day <= p.until; day++ {
			byDay[entry.Code] = append(byDay[entry.Code], p.held[nameOf(entry.Code, day)])
		}
	}
	for i := range p.list.Provinces {
		out.Members = append(out.Members, p.member(&p.list.Provinces[i], byDay))
	}
	p.describe(&out)
	return out
}

// member returns one row. byDay has each member's reports in the order of the days, with nil for none.
func (p period) member(entry *national.Province, byDay map[trust.Province][]*summary) api.CountsMember {
	m := api.CountsMember{
		Code: entry.Code, NameZH: entry.NameZH, NameEN: entry.NameEN, Host: entry.Host,
		Missing: []string{}, Partial: []string{}, Absurd: []string{}, Cells: []api.CountsCell{},
	}
	byHome := map[string]api.Tally{}
	for i, s := range byDay[entry.Code] {
		switch day := p.from + Day(i); {
		case s == nil:
			if owes(entry, day) && !p.running {
				m.Missing = append(m.Missing, day.String())
			}
		case s.absurd:
			m.Absurd = append(m.Absurd, day.String())
		default:
			if m.Reported, m.Few = m.Reported+1, m.Few || s.few; s.partial {
				m.Partial = append(m.Partial, day.String())
			}
			for home, t := range s.verdicts {
				m.Total, byHome[home] = sum(m.Total, t), sum(byHome[home], t)
			}
		}
	}
	m.Small = byHome[merged].Checks
	delete(byHome, merged)
	for i := range p.list.Provinces {
		home := &p.list.Provinces[i]
		cell := api.CountsCell{Home: home.Code, Tally: byHome[string(home.Code)]}
		delete(byHome, string(home.Code))
		if home.Signer() != entry.Code {
			cell.Compared = compare(pair{entry.Code, home.Code}, byDay[entry.Code], byDay[home.Signer()])
		}
		if cell.Tally.Checks > 0 || cell.Compared != nil && cell.Compared.Received.Checks > 0 {
			m.Cells = append(m.Cells, cell)
		}
	}
	for _, t := range byHome {
		m.Unknown = sum(m.Unknown, t)
	}
	return m
}

// compare sets the records that one member sent beside those that the other received. It returns nil if no day has both figures.
func compare(between pair, ofVerifier, ofHome []*summary) *api.Comparison {
	whole := func(s *summary) bool { return s != nil && s.records && !s.partial && !s.absurd }
	var c api.Comparison
	for i, s := range ofVerifier {
		if whole(s) && whole(ofHome[i]) {
			c.Days, c.Sent, c.Received = c.Days+1, sum(c.Sent, s.sent[string(between.home)]), sum(c.Received, ofHome[i].received[between])
		}
	}
	if c.Days == 0 {
		return nil
	}
	// One late record can take a row of minCount out of a report, and two results count as failed.
	apart := func(a, b uint64) bool { return max(a, b)-min(a, b) > 2*minCount*uint64(c.Days)+max(a, b)/100 }
	c.Differs = apart(c.Sent.Checks, c.Received.Checks) || apart(c.Sent.Failed, c.Received.Failed)
	return &c
}

var say = sentence.New

// describe sets the summary and the warnings.
func (p period) describe(out *api.Counts) {
	name := func(code trust.Province) api.Sentence {
		entry, _ := p.list.Province(code)
		return api.Sentence{ZH: entry.NameZH, EN: entry.NameEN}
	}
	warn := func(zh, en string, args ...any) { out.Warnings = append(out.Warnings, say(zh, en, args...)) }
	var owing, complete int
	var missingZH, missingEN []string
	for i, m := range out.Members {
		if m.Reported+len(m.Missing)+len(m.Absurd) > 0 {
			owing++
		}
		if m.Reported > 0 && len(m.Missing)+len(m.Absurd)+len(m.Partial) == 0 {
			complete++
		}
		if len(m.Missing) > 0 {
			missingZH = append(missingZH, fmt.Sprintf("%s（%d 天）", m.NameZH, len(m.Missing)))
			missingEN = append(missingEN, fmt.Sprintf("%s (%d)", m.NameEN, len(m.Missing)))
		}
		if len(m.Absurd) > 0 {
			warn("%s上报的数字不可能属实，未予计入：%s。", "%s reports impossible counts, which are left out: %s.", name(m.Code), strings.Join(m.Absurd, ", "))
		}
		if len(m.Partial) > 0 {
			warn("%s的数字缺少部分节点：%s。", "The counts of %s lack some of its nodes: %s.", name(m.Code), strings.Join(m.Partial, ", "))
		}
		if p.list.Provinces[i].Status == national.Suspended && m.Host == "" && !p.running {
			warn("%s已被暂停，其日报不予计入。", "%s is suspended, so its reports do not count.", name(m.Code))
		}
		for _, cell := range m.Cells {
			if c := cell.Compared; c != nil && c.Differs {
				warn("%[1]s称核验了%[2]s的证照 %[3]d 次，其中 %[4]d 次未通过；%[2]s收到的用证记录为 %[5]d 条，其中 %[6]d 条未通过。",
					"%[1]s reports %[3]d checks of licences of %[2]s, of which %[4]d failed. %[2]s has records of %[5]d, of which %[6]d failed.",
					name(m.Code), name(cell.Home), c.Sent.Checks, c.Sent.Failed, c.Received.Checks, c.Received.Failed)
			}
		}
	}
	if missingZH != nil {
		warn("缺少日报：%s。", "Days without a report: %s.", api.Sentence{ZH: strings.Join(missingZH, "、"), EN: strings.Join(missingEN, ", ")})
	}
	switch {
	case p.running:
		out.Summary = say("本集群 %s 截至目前的核验，尚未签名。", "The verdicts of this cluster on %s so far, not yet signed.", p.until)
	case owing == 0:
		out.Summary = say("%s 至 %s 没有应报的日报。", "No report is due for %s to %s.", p.from, p.until)
	default:
		out.Summary = say("%[1]s 至 %[2]s，%[4]d 个成员中有 %[3]d 个日报齐全。", "From %s to %s, %d of %d members have reported in full.", p.from, p.until, complete, owing)
	}
}
