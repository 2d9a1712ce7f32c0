package overview

import (
	"slices"
	"strings"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry"
)

// earliestNonZero returns the earlier of two times, ignoring a zero time.
func earliestNonZero(a, b trust.Time) trust.Time {
	if a == 0 || (b != 0 && b < a) {
		return b
	}

	return a
}

// memberDueItems returns one item for each problem and level, however many members have it.
func memberDueItems(members []*memberAssessment) (items []api.DueAction) {
	for _, problem := range allProblems {
		for _, level := range levels {
			item := api.DueAction{Kind: problem.kind, Level: level, Command: problem.command}
			var affectedMembers []*api.Member
			for _, m := range members {
				for _, f := range m.findings {
					if f.problemType == problem && f.level == level {
						affectedMembers = append(affectedMembers, &m.Member)
						item.Members = append(item.Members, m.Province)
						item.Since = earliestNonZero(item.Since, f.startedAt)
						item.Until = earliestNonZero(item.Until, f.deadline)
					}
				}
			}

			if len(affectedMembers) == 1 {
				item.Command = strings.Replace(item.Command, "CODE", string(item.Members[0]), 1)
			}

			if len(affectedMembers) > 0 {
				item.Title = i18n.Sentence("%s: %s", joinMemberNames(affectedMembers), problem.title)
				item.Text = toSentence(problem.text)
				item.Who = toSentence(problem.responsibleParty)
				items = append(items, item)
			}
		}
	}

	return items
}

func forkDueItems(v *registry.View) []api.DueAction {
	if !v.IsContested {
		return nil
	}

	return []api.DueAction{{
		Kind:    "fork",
		Level:   api.LevelUrgent,
		Who:     toSentence(partySigners),
		Command: saveProofCommand,
		Title:   i18n.Sentence("The national list has forked"),
		Text:    i18n.Sentence("Two fully signed lists have the same number, so all credentials are indeterminate. Save the proof, find out who signed, and drop those keys in the next list."),
	}}
}

func (c Config) draftDueItems() (items []api.DueAction) {
	if c.PendingDrafts == nil {
		return nil
	}

	for _, draft := range c.PendingDrafts() {
		item := api.DueAction{
			Kind:    "draft",
			Level:   api.LevelWarning,
			Who:     toSentence(partySigners),
			Command: "hutong national sign --node URL",
			Since:   draft.Issued,
			Title:   i18n.Sentence("National list %d is waiting for %d signatures", draft.Number, draft.Missing),
			Text:    i18n.Sentence("The draft contains no changes."),
		}
		if draft.Emergency {
			item.Kind = "emergency"
			item.Level = api.LevelUrgent
			item.Title = i18n.Sentence("Emergency. %s", item.Title)
		}

		if len(draft.Changes) > 0 {
			item.Text = withMoreCount(draft.Changes[0], len(draft.Changes)-1)
		}

		item.Command += " --digest " + draft.Digest.String()[:16]
		items = append(items, item)
	}

	return items
}

func withMoreCount(sentence api.Sentence, moreCount int) api.Sentence {
	if moreCount == 0 {
		return sentence
	}

	return i18n.Sentence("%s (and %d more)", sentence, moreCount)
}

// warningDueItems returns one item for all recent warnings about changes, and marks their members.
func (c Config) warningDueItems(members []*memberAssessment) []api.DueAction {
	if c.RecentWarnings == nil {
		return nil
	}

	warnings := c.RecentWarnings()
	item := api.DueAction{
		Kind:    problemSuspiciousChange.kind,
		Level:   problemSuspiciousChange.level,
		Who:     toSentence(partyCoordinator),
		Command: "hutong national show changes",
	}
	var affectedMembers []*api.Member
	warningCount := 0
	for _, w := range warnings {
		i := slices.IndexFunc(members, func(m *memberAssessment) bool { return m.Province == w.Province })
		if i < 0 {
			continue
		}

		m := members[i]
		if warningCount == 0 {
			item.Text = i18n.Sentence("%s: %s", m.Name, w.Text)
		}

		warningCount = warningCount + 1 + w.More
		item.Since = earliestNonZero(item.Since, w.Time)
		if !slices.Contains(item.Members, m.Province) {
			affectedMembers = append(affectedMembers, &m.Member)
			item.Members = append(item.Members, m.Province)
			if m.Standing != registry.StandingSuspended {
				m.addFinding(problemSuspiciousChange, w.Time, 0)
			}
		}
	}

	if warningCount == 0 {
		return nil
	}

	item.Title = i18n.Sentence("%s: a recent change looks suspicious", joinMemberNames(affectedMembers))
	item.Text = withMoreCount(item.Text, warningCount-1)
	return []api.DueAction{item}
}
