package review

import (
	"slices"
	"strings"
	"time"

	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/pattern"
)

// compareCounter notes the types whose counter fields change. Only a new field is a risk.
func (d *Difference) compareCounter(old, new *list.List) {
	for _, c := range new.Counter {
		was := old.CounterFieldsOf(c.Type)
		line := phrase.New("a counter sees these fields of the type %s at once: %s",
			c.Type, strings.Join(c.Fields, ", "))
		if slices.ContainsFunc(c.Fields, func(name string) bool { return !slices.Contains(was, name) }) {
			d.note(riskCounter, "", line)
		} else if !slices.Equal(was, c.Fields) {
			d.note(routine, "", line)
		}
	}

	for _, c := range old.Counter {
		if new.CounterFieldsOf(c.Type) == nil {
			d.note(routine, "", phrase.New("a counter sees no field of the type %s at once", c.Type))
		}
	}
}

// compareCodes notes the patterns. A new live one can make a code valid, and so can the end of a
// printed one that overlapped a live one.
func (d *Difference) compareCodes(old, new []pattern.Pattern) {
	live := slices.ContainsFunc(new, func(p pattern.Pattern) bool { return p.Kind == pattern.Live })
	for _, p := range new {
		if r := routine; !slices.Contains(old, p) {
			if p.Kind == pattern.Live {
				r = riskLiveCode
			}

			d.note(r, "", phrase.DiffSets("code pattern", nil, []phrase.Text{p.Describe()})...)
		}
	}

	for _, p := range old {
		if r := routine; !slices.Contains(new, p) {
			if p.Kind == pattern.Printed && live {
				r = riskLiveCode
			}

			d.note(r, "", phrase.DiffSets("code pattern", []phrase.Text{p.Describe()}, nil)...)
		}
	}
}

// IssuersOf counts the authorities with an anchor for a credential type.
func IssuersOf(anchors []list.Anchor, credentialType string) int {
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

// intervalChange describes an anchor's new interval and its effect.
func intervalChange(interval uint32) phrase.Text {
	if interval == 0 {
		return phrase.New(
			"no longer has a heartbeat interval: its credentials can be valid although its authority has stopped reporting",
		)
	}

	return phrase.New("must send a heartbeat every %s: without one, no credential of its authority is valid",
		time.Duration(interval)*time.Second)
}
