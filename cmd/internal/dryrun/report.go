package dryrun

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/verdict"
)

// An Outcome is how a sample fares under one list if nothing has been revoked. It is not the result
// of a verdict.
type Outcome string

// The outcomes.
const (
	Passes        Outcome = "passes"
	Fails         Outcome = "fails"
	Indeterminate Outcome = "indeterminate"
	Foreign       Outcome = "other-province" // another province's list decides
	Unread        Outcome = "unread"         // the file is no credential
)

// A Change is what the draft does to a sample.
type Change string

// The changes.
const (
	StopsPassing  Change = "stops-passing"
	StartsPassing Change = "starts-passing"
	StillNot      Change = "still-not-passing"
	StillPasses   Change = "still-passes"
	NotJudged     Change = "not-judged" // Foreign or Unread
)

// Changes lists the changes, worst first.
var Changes = []Change{StopsPassing, StartsPassing, StillNot, StillPasses, NotJudged}

// A Report is the result of a dry run.
type Report struct {
	DryRun   bool           `json:"dryRun"` // always true: statuses were not read
	Province trust.Province `json:"province"`
	Draft    uint64         `json:"draft"`            // its number
	InForce  *ListName      `json:"inForce,omitzero"` // absent if no list counts
	National NationalName   `json:"national"`
	Samples  int            `json:"samples"`
	Groups   []Group        `json:"groups"` // by Changes, then by reasons, then the largest first

	Rejected []Rejected `json:"rejectedAnchors"` // of the draft
	Untried  []string   `json:"untriedAnchors"`  // new or changed, and used by no sample
}

// A ListName identifies a published trust list.
type ListName struct {
	Number uint64       `json:"number"`
	Digest trust.Digest `json:"digest"`
}

// A NationalName identifies the national list that a dry run used. The key directory may have an
// older one than the nodes.
type NationalName struct {
	Sequence uint64     `json:"sequence"`
	Issued   trust.Time `json:"issued"`
}

// A Rejected is an anchor that every node would reject.
type Rejected struct {
	list.RefusedAnchor
	Already bool `json:"already"` // also in the list in force
}

// A Group is the samples of one anchor or authority that fare alike.
type Group struct {
	Change Change  `json:"change"`
	Before Outcome `json:"before,omitzero"` // absent with NotJudged
	After  Outcome `json:"after"`
	// Reasons are those against the samples under the draft or, with StartsPassing, under the list
	// in force. They have no details.
	Reasons   []verdict.Reason `json:"reasons"`
	Authority string           `json:"authority,omitzero"` // without an anchor, only what the samples claim
	Anchor    string           `json:"anchor,omitzero"`
	Count     int              `json:"count"`
	Example   string           `json:"example"`          // a file
	Correct   []phrase.Text    `json:"correct,omitzero"` // what would make them pass

	kinds, formats []string
	earliest       trust.Time // of issue
}

// Count returns the number of samples with a change.
func (r *Report) Count(c Change) (n int) {
	for _, g := range r.Groups {
		if g.Change == c {
			n += g.Count
		}
	}

	return n
}

// Harms reports whether the draft stops a sample from passing, or has an anchor that nodes would
// reject for the first time.
func (r *Report) Harms() bool {
	return r.Count(StopsPassing) > 0 || slices.ContainsFunc(r.Rejected, func(a Rejected) bool { return !a.Already })
}

// report takes a nil inForce if no list counts.
func report(cfg Config, inForce, draft *supposition, samples []sample) *Report {
	r := &Report{
		DryRun:   true,
		Province: cfg.Draft.Province,
		Draft:    cfg.Draft.Number,
		Samples:  len(samples),
		Groups:   groups(samples),
	}
	r.National = NationalName{cfg.National.Sequence, cfg.National.Issued}
	var before, after []finding
	for _, s := range samples {
		before = append(before, s.before)
		after = append(after, s.after)
	}

	used := map[string]bool{}
	was := map[string]string{}
	rejected := map[string]bool{}
	draft.exercise(used, after)
	if inForce != nil {
		r.InForce = &ListName{cfg.InForce.Number, cfg.InForce.Digest}
		inForce.exercise(used, before)
		for _, a := range cfg.InForce.Anchors {
			was[a.ID] = encoded(a)
		}

		for _, a := range inForce.list.RefusedAnchors {
			rejected[a.ID] = true
		}
	}

	for _, a := range draft.list.RefusedAnchors {
		r.Rejected = append(r.Rejected, Rejected{a, rejected[a.ID]})
		used[a.ID] = true
	}

	for _, a := range cfg.Draft.Anchors {
		if !used[a.ID] && was[a.ID] != encoded(a) {
			r.Untried = append(r.Untried, a.ID)
		}
	}

	return r
}

func encoded(a list.Anchor) string {
	text, _ := strictjson.Marshal(a) // it was read from a list
	return string(text)
}

func groups(samples []sample) []Group {
	var all []Group
	at := map[string]int{}
	sizes := map[string]int{}
	alike := func(g Group) string { return fmt.Sprint(g.Change, g.Before, g.After, g.Reasons) }
	for _, s := range samples {
		first := s.group()
		key := fmt.Sprint(alike(first), " ", first.Authority, " ", first.Anchor)
		if _, ok := at[key]; !ok {
			at[key] = len(all)
			all = append(all, first)
		}

		all[at[key]].add(s.after)
		sizes[alike(first)]++
	}

	for i := range all {
		all[i].advise()
	}

	slices.SortStableFunc(all, func(a, b Group) int {
		return cmp.Or(slices.Index(Changes, a.Change)-slices.Index(Changes, b.Change),
			sizes[alike(b)]-sizes[alike(a)], cmp.Compare(alike(a), alike(b)), b.Count-a.Count)
	})

	return all
}

// group returns the empty group to which s belongs.
func (s sample) group() Group {
	g := Group{
		Before:    s.before.outcome,
		After:     s.after.outcome,
		Reasons:   s.after.reasons,
		Example:   s.file,
		Authority: cmp.Or(s.after.authority, s.before.authority),
		Anchor:    cmp.Or(s.after.anchor, s.before.anchor),
	}
	switch {
	case g.Before == Passes && g.After == Passes:
		g.Change = StillPasses
	case g.Before == Passes:
		g.Change = StopsPassing
	case g.After == Passes:
		g.Change = StartsPassing
		g.Reasons = s.before.reasons
	case g.After == Unread || g.After == Foreign:
		g.Change = NotJudged
		g.Before = ""
	default:
		g.Change = StillNot
	}

	return g
}

func (g *Group) add(f finding) {
	g.Count++
	if f.kind != "" && !slices.Contains(g.kinds, f.kind) {
		g.kinds = append(g.kinds, f.kind)
	}

	if !slices.Contains(g.formats, f.format) {
		g.formats = append(g.formats, f.format)
	}

	if !f.issued.IsZero() && (g.earliest.IsZero() || f.issued < g.earliest) {
		g.earliest = f.issued
	}
}
