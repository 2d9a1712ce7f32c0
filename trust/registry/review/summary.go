package review

import (
	"cmp"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// Up to these numbers, routine changes are shown one by one. With more they are counted, so that
// they stay within a screen.
const (
	fewAnchors = 4 // new anchors; each takes five lines
	fewValues  = 2 // CAs or kinds of terms, in a group of new anchors
	fewChanges = 6
)

// A Section is a group of changes.
type Section struct {
	Heading   phrase.Text
	Lines     []phrase.Text
	Dangerous int  // number of changes, if they are dangerous
	Shortened bool // some changes are only counted; never with Dangerous
}

// Summarize returns what a signer must read. Every dangerous change is in it with the name of its
// anchor, however many there are.
func (d *Difference) Summarize() (sections []Section) {
	var other []change
	for _, same := range groupBy(d.changes, func(c change) risk { return c.risk }) {
		if r := same[0].risk; r == routine {
			other = same
		} else {
			sections = append(sections, Section{
				Heading:   riskHeadings[r],
				Dangerous: len(same),
				Lines:     merged(same, len(same)),
			})
		}
	}

	var named []phrase.Text
	var plain []addition
	for _, a := range d.added {
		if a.dangerous {
			named = append(named, a.describe()...)
		} else {
			plain = append(plain, a)
		}
	}

	if len(named) > 0 {
		sections = append(sections, Section{Heading: phrase.New("The new anchors among these"), Lines: named})
	}

	if len(plain) > 0 {
		sections = append(sections, summarizeAdded(plain))
	}

	if len(other) > 0 {
		most := fewChanges
		if len(plain) > 2 { // they have taken most of the screen
			most = 0
		}

		sections = append(sections, summarizeRoutine(other, most))
	}

	return sections
}

// groupBy returns the groups in the order of their first members.
func groupBy[T any, K comparable](all []T, key func(T) K) (groups [][]T) {
	at := map[K]int{}
	for _, x := range all {
		k := key(x)
		if _, ok := at[k]; !ok {
			at[k] = len(groups)
			groups = append(groups, nil)
		}

		groups[at[k]] = append(groups[at[k]], x)
	}

	return groups
}

// merged returns one line for the anchors that have the same change, and names up to most of them.
func merged(changes []change, most int) (lines []phrase.Text) {
	for _, same := range groupBy(changes, func(c change) string { return c.what.String() }) {
		if len(same) == 1 {
			lines = append(lines, same[0].text())
			continue
		}

		ids := make([]string, len(same))
		for i, c := range same {
			ids[i] = c.anchor
		}

		lines = append(lines, phrase.New("%d anchors (%s): %s", len(ids), someOf(ids, most), same[0].what))
	}

	return lines
}

// someOf joins up to most names.
func someOf(names []string, most int) string {
	if len(names) > most {
		return strings.Join(names[:most], " ") + " …"
	}

	return strings.Join(names, " ")
}

// summarizeRoutine shows up to most changes. Of more, it shows one of each kind.
func summarizeRoutine(changes []change, most int) Section {
	s := Section{Heading: phrase.New("Other changes"), Lines: merged(changes, fewAnchors)}
	if len(s.Lines) > most {
		s.Lines = nil
		for _, kind := range groupBy(changes, kindOf) {
			line := kind[0].text()
			if len(kind) > 1 {
				line = phrase.New("%d changes such as: %s", len(kind), line)
			}

			s.Lines = append(s.Lines, line)
		}
	}

	s.Shortened = len(s.Lines) < len(changes)
	return s
}

// kindOf returns the words of a change without its data.
func kindOf(c change) string {
	kind := c.what.Format
	for _, arg := range c.what.Args {
		if word, ok := arg.(phrase.Text); ok {
			kind += word.Format
		}
	}

	return kind
}

// summarizeAdded groups new anchors by their roles.
func summarizeAdded(added []addition) Section {
	s := Section{Heading: phrase.New("New anchors: %d", len(added)), Shortened: len(added) > fewAnchors}
	if !s.Shortened {
		for _, a := range added {
			s.Lines = append(s.Lines, a.describe()...)
		}

		return s
	}

	for _, group := range groupBy(added, func(a addition) string { return rolesText(a.Anchor) }) {
		s.Lines = append(s.Lines, describeGroup(group)...)
	}

	return s
}

// describeGroup describes new anchors with the same roles: their number, their dates, and how many
// have each CA and each kind of terms.
func describeGroup(group []addition) []phrase.Text {
	var ids []string
	var starts, ends []trust.Time
	var traits []phrase.Text
	authorities := map[string]bool{}
	types := map[string]bool{}
	for _, a := range group {
		ids = append(ids, a.ID)
		starts = append(starts, periodsOf(a.Anchor)[0].Since)
		authorities[a.Authority] = true
		for _, t := range a.CredentialTypes {
			types[t] = true
		}

		if a.certificate != nil {
			ends = append(ends, a.certificate.NotAfter)
		}

		traits = append(traits, a.traits()...)
	}

	head := phrase.New("+ %d with role %s: %s", len(group), rolesText(group[0].Anchor), someOf(ids, 3))
	if c := group[0].certificate; len(group) == 1 && c != nil {
		head = phrase.New("%s, %s, SM3 %s", head, c.SubjectText, c.Digest().Short())
	} else if len(types) > 0 {
		head = phrase.New("%s (%d authorities, %d types)", head, len(authorities), len(types))
	}

	lines := []phrase.Text{head, phrase.New("  grants start %s; certificates end %s", span(starts), span(ends))}
	if len(types) == 0 {
		return lines
	}

	for _, kind := range groupBy(traits, func(t phrase.Text) string { return t.Format }) {
		values := groupBy(kind, phrase.Text.String)
		slices.SortStableFunc(values, func(a, b []phrase.Text) int { return cmp.Compare(len(b), len(a)) })
		for _, same := range values[:min(len(values), fewValues)] {
			lines = append(lines, phrase.New("  %d: %s", len(same), same[0]))
		}

		if rest := values[min(len(values), fewValues):]; len(rest) > 0 {
			lines = append(lines, phrase.New("  %d: other values", len(slices.Concat(rest...))))
		}
	}

	return lines
}

// traits returns the terms of a new anchor that others may share.
func (a addition) traits() (traits []phrase.Text) {
	if c := a.certificate; c != nil {
		traits = append(traits, phrase.New("certified by %s", c.IssuerText))
		if len(a.CRLs) == 0 && len(c.CRLAddresses()) > 0 {
			traits = append(traits, phrase.New("the CRL that the certificate names is not fetched"))
		}
	}

	if a.HasRole(list.RoleIssuer) && a.statesStatuses() {
		traits = append(
			traits,
			phrase.New("signer %s, coverage %s, %s",
				a.StatusSigner, a.StatusCoverage.Kind, intervalText(a.StatusCoverage)),
		)
	}

	if a.wasEverStopped() {
		traits = append(traits, phrase.New("suspended, withdrawn or compromised at some time"))
	}

	return traits
}

// span returns the first and the last of some days.
func span(times []trust.Time) string {
	if len(times) == 0 {
		return "–"
	}

	return strings.Join(slices.Compact([]string{day(slices.Min(times)), day(slices.Max(times))}), " … ")
}
