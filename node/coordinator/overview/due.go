package overview

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/expiry"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/registry/national"
)

const day = 24 * 60 * 60

// renewal returns how soon a list with this lifetime must be replaced. With the default lifetime,
// the levels begin with the alerts HutongListRenewal and HutongListDue.
func renewal(from, until, now trust.Time) api.Level {
	switch d := (expiry.Deadline{NotBefore: from, ExpiresAt: until}); {
	case !d.IsDue(now):
		return api.LevelOK
	case until-now < 2*day:
		return api.LevelUrgent
	}

	return api.LevelWarning
}

// earlier returns the earlier of two times, of which zero means none.
func earlier(a, b trust.Time) trust.Time {
	if a == 0 || (b != 0 && b < a) {
		return b
	}

	return a
}

// membersDue returns one item for each problem and level, however many members have it.
func membersDue(members []*member) (all []api.Due) {
	for _, t := range problems {
		for _, level := range levels {
			d := api.Due{Kind: t.kind, Level: level, Command: t.command}
			var concerned []*api.Member
			for _, m := range members {
				for _, f := range m.findings {
					if f.problem == t && f.level == level {
						concerned = append(concerned, &m.Member)
						d.Members = append(d.Members, m.Province)
						d.Since = earlier(d.Since, f.since)
						d.Until = earlier(d.Until, f.until)
					}
				}
			}

			if len(concerned) == 1 {
				d.Command = strings.Replace(d.Command, "CODE", string(d.Members[0]), 1)
			}

			if len(concerned) > 0 {
				d.Title = i18n.Sentence("%s: %s", namesOf(concerned), t.title)
				d.Text = both(t.text)
				d.Who = both(t.who)
				all = append(all, d)
			}
		}
	}

	return all
}

func forkDue(v *registry.View) []api.Due {
	if !v.IsContested {
		return nil
	}

	return []api.Due{{
		Kind:    "fork",
		Level:   api.LevelUrgent,
		Who:     both(signers),
		Command: saveProof,
		Title:   i18n.Sentence("The national list has forked"),
		Text: i18n.Sentence(
			"Two fully signed lists have the same number, so all credentials are indeterminate. Save the proof, find out who signed, and drop those keys in the next list.",
		),
	}}
}

// rootNotice is how long before a root expires it is reported. Every authority below it needs a new
// certificate by then.
const rootNotice = 180 * day

// listDue returns what expires in the national list.
func listDue(l *api.CountryList, now trust.Time) (all []api.Due) {
	if level := renewal(l.Issued, l.NextUpdate, now); level != api.LevelOK {
		d := api.Due{
			Kind:    "national-list",
			Level:   level,
			Who:     both(signers),
			Command: "hutong national sign",
			Until:   l.NextUpdate,
			Title:   i18n.Sentence("National list %d expires soon", l.Sequence),
			Text: i18n.Sentence(
				"After its expiry, all credentials are indeterminate. Sign the next list, even without a change.",
			),
		}
		if now > l.NextUpdate {
			d.Title = i18n.Sentence("National list %d has expired", l.Sequence)
		}

		all = append(all, d)
	}

	for _, root := range l.Roots {
		if now <= root.Until && root.Until < now+rootNotice {
			all = append(all, api.Due{
				Kind:  "root",
				Level: api.LevelNotice,
				Who:   both(coordinator),
				Until: root.Until,
				Title: i18n.Sentence("The root %s expires soon", api.Sentence{
					ZH: "“" + root.Name + "”",
					EN: strconv.Quote(root.Name),
				}),
				Text: i18n.Sentence(
					"The authorities below it cannot issue afterwards. List its successor before that.",
				),
			})
		}
	}

	return all
}

// rootCRLNotice is the age of the national list from which its CRLs are reported. The list lacks
// their nextUpdate. Their own age is no measure, because a root may issue only one CRL a year.
const rootCRLNotice = 31 * day

// rootCRLsDue reminds the coordinator of the roots' CRLs, which only a signed list brings up to date.
func rootCRLsDue(n *national.Document, now trust.Time) []api.Due {
	since := n.Issued + rootCRLNotice
	if now < since || !hasRootCRL(n) {
		return nil
	}

	return []api.Due{{
		Kind:    "root-crl",
		Level:   api.LevelNotice,
		Who:     both(coordinator),
		Command: "hutong national root crl FILE",
		Since:   since,
		Title:   i18n.Sentence("The roots' CRLs in the national list are over a month old"),
		Text: i18n.Sentence(
			"A CA that a root has revoked since may still be trusted. Import each root's newest CRL, and sign the next list.",
		),
	}}
}

// hasRootCRL reports whether n has a CRL of a root that it still lists.
func hasRootCRL(n *national.Document) bool {
	for _, root := range n.Roots {
		for _, crl := range n.RevokedCertificates {
			if bytes.Equal(crl.Issuer, root.RawSubject) {
				return true
			}
		}
	}

	return false
}

func (c Config) draftsDue() (all []api.Due) {
	if c.Drafts == nil {
		return nil
	}

	for _, draft := range c.Drafts() {
		d := api.Due{
			Kind:    "draft",
			Level:   api.LevelWarning,
			Who:     both(signers),
			Command: "hutong national sign --node URL",
			Since:   draft.Issued,
			Title:   i18n.Sentence("National list %d waits for %d signatures", draft.Number, draft.Missing),
			Text:    i18n.Sentence("It changes nothing."),
		}
		if draft.Emergency {
			d.Kind = "emergency"
			d.Level = api.LevelUrgent
			d.Title = i18n.Sentence("Emergency. %s", d.Title)
		}

		if len(draft.Changes) > 0 {
			d.Text = andMore(draft.Changes[0], len(draft.Changes)-1)
		}

		d.Command += " --digest " + draft.Digest.String()[:16]
		all = append(all, d)
	}

	return all
}

func andMore(first api.Sentence, more int) api.Sentence {
	if more == 0 {
		return first
	}

	return i18n.Sentence("%s (and %d more)", first, more)
}

// warningsDue returns one item for all recent warnings about changes, and marks their members.
func (c Config) warningsDue(members []*member) []api.Due {
	if c.Warnings == nil {
		return nil
	}

	warnings := c.Warnings()
	d := api.Due{
		Kind:    suspect.kind,
		Level:   suspect.level,
		Who:     both(coordinator),
		Command: "hutong national show changes",
	}
	var concerned []*api.Member
	total := 0
	for _, w := range warnings {
		at := slices.IndexFunc(members, func(m *member) bool { return m.Province == w.Province })
		if at < 0 {
			continue
		}

		m := members[at]
		if total == 0 {
			d.Text = i18n.Sentence("%s: %s", m.Name, w.Text)
		}

		total = total + 1 + w.More
		d.Since = earlier(d.Since, w.Time)
		if !slices.Contains(d.Members, m.Province) {
			concerned = append(concerned, &m.Member)
			d.Members = append(d.Members, m.Province)
			if m.Standing != registry.StandingSuspended {
				m.find(suspect, w.Time, 0)
			}
		}
	}

	if total == 0 {
		return nil
	}

	d.Title = i18n.Sentence("%s: a recent change looks wrong", namesOf(concerned))
	d.Text = andMore(d.Text, total-1)
	return []api.Due{d}
}
