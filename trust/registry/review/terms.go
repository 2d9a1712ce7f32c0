package review

import (
	"slices"
	"strings"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/pattern"
)

// compareCounterFields notes the types whose counter fields change. Only a new field is a risk.
func (d *Difference) compareCounterFields(old, new *list.List) {
	for _, c := range new.Counter {
		oldFields := old.CounterFieldsOf(c.Type)
		line := phrase.New("counters immediately see these fields of type %s: %s",
			c.Type, strings.Join(c.Fields, ", "))
		if slices.ContainsFunc(c.Fields, func(name string) bool { return !slices.Contains(oldFields, name) }) {
			d.recordChange(riskCounterFields, "", line)
		} else if !slices.Equal(oldFields, c.Fields) {
			d.recordChange(riskNone, "", line)
		}
	}

	for _, c := range old.Counter {
		if new.CounterFieldsOf(c.Type) == nil {
			d.recordChange(riskNone, "", phrase.New("counters do not immediately see any fields of type %s", c.Type))
		}
	}
}

// compareCodePatterns records changes to the code patterns. Adding a live pattern can make a code
// valid, and so can removing a printed pattern that overlapped a live pattern.
func (d *Difference) compareCodePatterns(old, new []pattern.Pattern) {
	hasLivePattern := slices.ContainsFunc(new, func(p pattern.Pattern) bool { return p.Kind == pattern.Live })
	for _, p := range new {
		if patternRisk := riskNone; !slices.Contains(old, p) {
			if p.Kind == pattern.Live {
				patternRisk = riskLiveCode
			}

			d.recordChange(patternRisk, "", phrase.DiffSets("code pattern", nil, []phrase.Text{p.Describe()})...)
		}
	}

	for _, p := range old {
		if patternRisk := riskNone; !slices.Contains(new, p) {
			if p.Kind == pattern.Printed && hasLivePattern {
				patternRisk = riskLiveCode
			}

			d.recordChange(patternRisk, "", phrase.DiffSets("code pattern", []phrase.Text{p.Describe()}, nil)...)
		}
	}
}

// CountIssuers counts the authorities with an anchor for a credential type.
func CountIssuers(anchors []list.Anchor, credentialType string) int {
	authorities := map[string]bool{}
	for i := range anchors {
		if anchors[i].IssuesType(credentialType) {
			authorities[anchors[i].Authority] = true
		}
	}

	return len(authorities)
}

func encryptionKeyIDs(l *list.List) []string {
	if l.EncryptionKey == nil {
		return nil
	}

	return []string{l.EncryptionKey.ID().Short()}
}

// describeIntervalChange describes an anchor's new interval and its effect.
func describeIntervalChange(interval uint32) phrase.Text {
	if interval == 0 {
		return phrase.New("no longer has a heartbeat interval: its credentials can be valid even if its authority has stopped reporting")
	}

	return phrase.New("must send a heartbeat every %s: without one, no credential of its authority is valid",
		time.Duration(interval)*time.Second)
}

// isRaisedCoverageStart reports whether the start of coverage has moved as it does after an
// authority's first heartbeat. Such a move makes nothing valid, and affects no verdict about the
// present.
func isRaisedCoverageStart(old, new list.Coverage, issuedAt trust.Time) bool {
	return old.Interval > 0 && new.Interval > 0 && old.Since < new.Since && new.Since <= issuedAt
}

// recordRaisedCoverageStarts records one change for all anchors, because there may be thousands.
func (d *Difference) recordRaisedCoverageStarts(starts []trust.Time) {
	if len(starts) == 0 {
		return
	}

	d.recordChange(riskNone, "", phrase.New("anchors whose status coverage starts later, normally at their first heartbeat: %d (%s)",
		len(starts), formatDateRange(starts)))
}
