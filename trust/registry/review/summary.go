package review

import (
	"cmp"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// Routine changes are shown individually up to these limits. Above a limit they are only counted,
// so that the summary fits on one screen.
const (
	maxShownAnchors = 4 // new anchors; each takes five lines
	maxShownValues  = 2 // CAs or kinds of terms, in a group of new anchors
	maxShownChanges = 6
)

// A Section is a group of changes.
type Section struct {
	Heading        phrase.Text
	Lines          []phrase.Text
	DangerousCount int  // zero in a section of routine changes
	IsShortened    bool // some changes are only counted; never true of dangerous changes
}

// Summarize returns the sections that a signer must read. They include every dangerous change with
// the name of its anchor, however many there are.
func (d *Difference) Summarize() (sections []Section) {
	var routineChanges []change
	for _, group := range groupBy(d.changes, func(c change) risk { return c.risk }) {
		if r := group[0].risk; r == riskNone {
			routineChanges = group
		} else {
			sections = append(sections, Section{
				Heading:        riskHeadings[r],
				DangerousCount: len(group),
				Lines:          mergeChanges(group, len(group)),
			})
		}
	}

	var dangerousAnchorLines []phrase.Text
	var routineAdditions, successors []addedAnchor
	for _, a := range d.addedAnchors {
		switch {
		case a.predecessor != nil:
			successors = append(successors, a)
		case a.isDangerous:
			dangerousAnchorLines = append(dangerousAnchorLines, a.describe()...)
		default:
			routineAdditions = append(routineAdditions, a)
		}
	}

	if len(dangerousAnchorLines) > 0 {
		sections = append(
			sections,
			Section{Heading: phrase.New("New anchors affected by these changes"), Lines: dangerousAnchorLines},
		)
	}

	if len(successors) > 0 {
		sections = append(sections, summarizeSuccessors(successors))
	}

	if len(routineAdditions) > 0 {
		sections = append(sections, summarizeAdded(routineAdditions))
	}

	if len(routineChanges) > 0 {
		maxLines := maxShownChanges
		if len(routineAdditions) > 2 { // the new anchors fill most of the screen
			maxLines = 0
		}

		sections = append(sections, summarizeRoutine(routineChanges, maxLines))
	}

	return sections
}

// groupBy groups items by key, and returns the groups in the order of their first members.
func groupBy[T any, K comparable](items []T, key func(T) K) (groups [][]T) {
	indexByKey := map[K]int{}
	for _, x := range items {
		k := key(x)
		if _, ok := indexByKey[k]; !ok {
			indexByKey[k] = len(groups)
			groups = append(groups, nil)
		}

		groups[indexByKey[k]] = append(groups[indexByKey[k]], x)
	}

	return groups
}

// mergeChanges returns one line for each set of anchors that have the same change. A line names at
// most maxNames anchors.
func mergeChanges(changes []change, maxNames int) (lines []phrase.Text) {
	for _, group := range groupBy(changes, func(c change) string { return c.description.String() }) {
		if len(group) == 1 {
			lines = append(lines, group[0].text())
			continue
		}

		ids := make([]string, len(group))
		for i, c := range group {
			ids[i] = c.anchorID
		}

		lines = append(
			lines,
			phrase.New("%d anchors (%s): %s", len(ids), joinTruncated(ids, maxNames), group[0].description),
		)
	}

	return lines
}

// joinTruncated joins at most limit names, and adds an ellipsis if there are more.
func joinTruncated(names []string, limit int) string {
	if len(names) > limit {
		return strings.Join(names[:limit], " ") + " …"
	}

	return strings.Join(names, " ")
}

// summarizeRoutine shows all changes if they fit in maxLines lines, and otherwise one example of
// each kind.
func summarizeRoutine(changes []change, maxLines int) Section {
	section := Section{Heading: phrase.New("Other changes"), Lines: mergeChanges(changes, maxShownAnchors)}
	if len(section.Lines) > maxLines {
		section.Lines = nil
		for _, group := range groupBy(changes, changeWording) {
			line := group[0].text()
			if len(group) > 1 {
				line = phrase.New("%d changes such as: %s", len(group), line)
			}

			section.Lines = append(section.Lines, line)
		}
	}

	section.IsShortened = len(section.Lines) < len(changes)
	return section
}

// changeWording returns the fixed wording of a change, without its data.
func changeWording(c change) string {
	wording := c.description.Format
	for _, arg := range c.description.Args {
		if word, ok := arg.(phrase.Text); ok {
			wording += word.Format
		}
	}

	return wording
}

// summarizeAdded groups new anchors by their roles.
func summarizeAdded(additions []addedAnchor) Section {
	section := Section{
		Heading:     phrase.New("New anchors: %d", len(additions)),
		IsShortened: len(additions) > maxShownAnchors,
	}
	if !section.IsShortened {
		for _, a := range additions {
			section.Lines = append(section.Lines, a.describe()...)
		}

		return section
	}

	for _, group := range groupBy(additions, func(a addedAnchor) string { return rolesText(a.Anchor).String() }) {
		section.Lines = append(section.Lines, describeGroup(group)...)
	}

	return section
}

// describeGroup describes new anchors with the same roles: their number, their dates, and how many
// have each CA and each kind of terms.
func describeGroup(group []addedAnchor) []phrase.Text {
	var ids []string
	var grantStartTimes, expiryTimes []trust.Time
	var traits []phrase.Text
	authorities := map[string]bool{}
	types := map[string]bool{}
	for _, a := range group {
		ids = append(ids, a.ID)
		grantStartTimes = append(grantStartTimes, periodsOf(a.Anchor)[0].Since)
		authorities[a.Authority] = true
		for _, t := range a.CredentialTypes {
			types[t] = true
		}

		if a.certificate != nil {
			expiryTimes = append(expiryTimes, a.certificate.NotAfter)
		}

		traits = append(traits, a.traits()...)
	}

	heading := phrase.New("+ %d with role %s: %s", len(group), rolesText(group[0].Anchor), joinTruncated(ids, 3))
	if c := group[0].certificate; len(group) == 1 && c != nil {
		heading = phrase.New("%s, %s, SM3 %s", heading, c.SubjectText, c.Digest().Short())
	} else if len(types) > 0 {
		heading = phrase.New("%s (%d authorities, %d types)", heading, len(authorities), len(types))
	}

	lines := []phrase.Text{
		heading,
		phrase.New("  grants start %s; certificates expire %s",
			formatDateRange(grantStartTimes), formatDateRange(expiryTimes)),
	}
	if len(types) == 0 {
		return lines
	}

	for _, traitsOfKind := range groupBy(traits, func(t phrase.Text) string { return t.Format }) {
		traitsByValue := groupBy(traitsOfKind, phrase.Text.String)
		slices.SortStableFunc(traitsByValue, func(a, b []phrase.Text) int { return cmp.Compare(len(b), len(a)) })
		for _, equalTraits := range traitsByValue[:min(len(traitsByValue), maxShownValues)] {
			lines = append(lines, phrase.New("  %d: %s", len(equalTraits), equalTraits[0]))
		}

		if rest := traitsByValue[min(len(traitsByValue), maxShownValues):]; len(rest) > 0 {
			lines = append(lines, phrase.New("  %d: other values", len(slices.Concat(rest...))))
		}
	}

	return lines
}

// traits returns the terms of a new anchor that other anchors may share.
func (a addedAnchor) traits() (traits []phrase.Text) {
	if c := a.certificate; c != nil {
		traits = append(traits, phrase.New("certified by %s", c.IssuerText))
		if len(a.CRLs) == 0 && len(c.CRLAddresses()) > 0 {
			traits = append(traits, phrase.New("the CRL named in the certificate is not fetched"))
		}
	}

	if a.HasRole(list.RoleIssuer) && a.reportsStatuses() {
		traits = append(
			traits,
			phrase.New("signer %s, coverage %s, %s", phrase.TermOf("signer", a.StatusSigner),
				phrase.TermOf("coverage", a.StatusCoverage.Kind), intervalText(a.StatusCoverage)),
		)
	}

	if a.wasEverInactive() {
		traits = append(traits, phrase.New("suspended, withdrawn or compromised at some time"))
	}

	return traits
}

// formatDateRange formats the dates of the earliest and the latest of times.
func formatDateRange(times []trust.Time) string {
	if len(times) == 0 {
		return "–"
	}

	return strings.Join(slices.Compact([]string{formatDate(slices.Min(times)), formatDate(slices.Max(times))}), " … ")
}
