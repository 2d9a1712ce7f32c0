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

// An Outcome is how a sample fares under one list if its authority has listed it as in force. It is
// not the result of a verdict.
type Outcome string

// The outcomes.
const (
	Passes        Outcome = "passes"
	Fails         Outcome = "fails"
	Indeterminate Outcome = "indeterminate"
	OtherProvince Outcome = "other-province" // another province's list decides
	Unread        Outcome = "unread"         // the file is not a credential
)

// A Change is what the draft does to a sample.
type Change string

// The changes.
const (
	StopsPassing    Change = "stops-passing"
	StartsPassing   Change = "starts-passing"
	StillNotPassing Change = "still-not-passing"
	StillPasses     Change = "still-passes"
	NotJudged       Change = "not-judged" // OtherProvince or Unread
)

// ChangesBySeverity lists the changes, worst first.
var ChangesBySeverity = []Change{StopsPassing, StartsPassing, StillNotPassing, StillPasses, NotJudged}

// A Report is the result of a dry run.
type Report struct {
	DryRun   bool            `json:"dryRun"` // always true: statuses were not read
	Province trust.Province  `json:"province"`
	Draft    uint64          `json:"draft"`            // the number of the draft
	InForce  *TrustListRef   `json:"inForce,omitzero"` // absent if no trust list is in force
	National NationalListRef `json:"national"`
	Samples  int             `json:"samples"`
	Groups   []Group         `json:"groups"` // sorted as in ChangesBySeverity, then by reasons, then largest first

	RejectedAnchors []RejectedAnchor `json:"rejectedAnchors"` // in the draft
	UntriedAnchors  []string         `json:"untriedAnchors"`  // new or changed, but not used by any sample
}

// A TrustListRef identifies a published trust list.
type TrustListRef struct {
	Number uint64       `json:"number"`
	Digest trust.Digest `json:"digest"`
}

// A NationalListRef identifies the national list that a dry run used. The key directory may have an
// older national list than the nodes.
type NationalListRef struct {
	Sequence uint64     `json:"sequence"`
	Issued   trust.Time `json:"issued"`
}

// A RejectedAnchor is an anchor that every node would reject.
type RejectedAnchor struct {
	list.RefusedAnchor
	Already bool `json:"already"` // also rejected in the list in force
}

// A Group summarises the samples of one anchor or authority that have the same outcomes and
// reasons.
type Group struct {
	Change Change  `json:"change"`
	Before Outcome `json:"before,omitzero"` // absent with NotJudged
	After  Outcome `json:"after"`
	// Reasons explains why the samples do not pass under the draft or, with StartsPassing, under
	// the list in force. The reasons have no details.
	Reasons   []verdict.Reason `json:"reasons"`
	Authority string           `json:"authority,omitzero"` // without an anchor, only what the samples claim
	Anchor    string           `json:"anchor,omitzero"`
	Count     int              `json:"count"`
	Example   string           `json:"example"`          // the path of one sample
	Correct   []phrase.Text    `json:"correct,omitzero"` // what would make them pass

	credentialTypes, formats []string
	earliestIssuedAt         trust.Time
}

// Count returns the number of samples with the given change.
func (r *Report) Count(c Change) (n int) {
	for _, g := range r.Groups {
		if g.Change == c {
			n += g.Count
		}
	}

	return n
}

// CheckNoRegressions returns a refusal with the code trust.Contradiction if the report has regressions.
// An enrolment must then save nothing.
func (r *Report) CheckNoRegressions() error {
	if !r.HasRegressions() {
		return nil
	}

	return trust.Refuse(trust.Contradiction,
		"a sample would stop passing, or the nodes would reject an anchor, so nothing was saved; if an earlier change to the draft is the cause and is intended, publish it first")
}

// HasRegressions reports whether the draft stops a sample from passing, or has an anchor that nodes
// would reject for the first time.
func (r *Report) HasRegressions() bool {
	return r.Count(StopsPassing) > 0 ||
		slices.ContainsFunc(r.RejectedAnchors, func(a RejectedAnchor) bool { return !a.Already })
}

// newReport summarises the judged samples. inForceSim is nil if no trust list is in force.
func newReport(cfg Config, inForceSim, draftSim *simulation, samples []judgedSample) *Report {
	r := &Report{
		DryRun:   true,
		Province: cfg.Draft.Province,
		Draft:    cfg.Draft.Number,
		Samples:  len(samples),
		Groups:   groupSamples(samples),
	}
	r.National = NationalListRef{cfg.NationalList.Sequence, cfg.NationalList.Issued}
	var inForceResults, draftResults []sampleResult
	for _, s := range samples {
		inForceResults = append(inForceResults, s.inForceResult)
		draftResults = append(draftResults, s.draftResult)
	}

	usedAnchors := map[string]bool{}
	oldAnchorJSON := map[string]string{}
	alreadyRejected := map[string]bool{}
	draftSim.markUsedAnchors(usedAnchors, draftResults)
	if inForceSim != nil {
		r.InForce = &TrustListRef{cfg.ListInForce.Number, cfg.ListInForce.Digest}
		inForceSim.markUsedAnchors(usedAnchors, inForceResults)
		for _, a := range cfg.ListInForce.Anchors {
			oldAnchorJSON[a.ID] = anchorJSON(a)
		}

		for _, a := range inForceSim.trustList.RefusedAnchors {
			alreadyRejected[a.ID] = true
		}
	}

	for _, a := range draftSim.trustList.RefusedAnchors {
		r.RejectedAnchors = append(r.RejectedAnchors, RejectedAnchor{a, alreadyRejected[a.ID]})
		usedAnchors[a.ID] = true
	}

	for _, a := range cfg.Draft.Anchors {
		if !usedAnchors[a.ID] && oldAnchorJSON[a.ID] != anchorJSON(a) {
			r.UntriedAnchors = append(r.UntriedAnchors, a.ID)
		}
	}

	return r
}

func anchorJSON(a list.Anchor) string {
	text, _ := strictjson.Marshal(a) // cannot fail, because the anchor was read from a list
	return string(text)
}

func groupSamples(samples []judgedSample) []Group {
	var groups []Group
	indexByKey := map[string]int{}
	countByOutcome := map[string]int{}
	outcomeKey := func(g Group) string { return fmt.Sprint(g.Change, g.Before, g.After, g.Reasons) }
	for _, s := range samples {
		group := s.newGroup()
		key := fmt.Sprint(outcomeKey(group), " ", group.Authority, " ", group.Anchor)
		if _, ok := indexByKey[key]; !ok {
			indexByKey[key] = len(groups)
			groups = append(groups, group)
		}

		groups[indexByKey[key]].add(s.draftResult)
		countByOutcome[outcomeKey(group)]++
	}

	for i := range groups {
		groups[i].addCorrections()
	}

	slices.SortStableFunc(groups, func(a, b Group) int {
		return cmp.Or(
			slices.Index(ChangesBySeverity, a.Change)-slices.Index(ChangesBySeverity, b.Change),
			countByOutcome[outcomeKey(b)]-countByOutcome[outcomeKey(a)],
			cmp.Compare(outcomeKey(a), outcomeKey(b)),
			b.Count-a.Count,
		)
	})

	return groups
}

// newGroup returns the empty group to which s belongs.
func (s judgedSample) newGroup() Group {
	g := Group{
		Before:    s.inForceResult.outcome,
		After:     s.draftResult.outcome,
		Reasons:   s.draftResult.reasons,
		Example:   s.file,
		Authority: cmp.Or(s.draftResult.authority, s.inForceResult.authority),
		Anchor:    cmp.Or(s.draftResult.anchorID, s.inForceResult.anchorID),
	}
	switch {
	case g.Before == Passes && g.After == Passes:
		g.Change = StillPasses
	case g.Before == Passes:
		g.Change = StopsPassing
	case g.After == Passes:
		g.Change = StartsPassing
		g.Reasons = s.inForceResult.reasons
	case g.After == Unread || g.After == OtherProvince:
		g.Change = NotJudged
		g.Before = ""
	default:
		g.Change = StillNotPassing
	}

	return g
}

func (g *Group) add(result sampleResult) {
	g.Count++
	if result.credentialType != "" && !slices.Contains(g.credentialTypes, result.credentialType) {
		g.credentialTypes = append(g.credentialTypes, result.credentialType)
	}

	if !slices.Contains(g.formats, result.format) {
		g.formats = append(g.formats, result.format)
	}

	if !result.issuedAt.IsZero() && (g.earliestIssuedAt.IsZero() || result.issuedAt < g.earliestIssuedAt) {
		g.earliestIssuedAt = result.issuedAt
	}
}
