package review

import (
	"cmp"
	"reflect"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// A risk is a kind of change that can let a forgery pass, hide a revocation, or turn holders away.
// The constants are ordered from most to least severe.
type risk int

const (
	riskAnchorIdentity risk = iota
	riskAuthorityMismatch
	riskSingleSigner
	riskCASubjects
	riskRegrant
	riskCompromise
	riskDates
	riskStatusSigner
	riskCoverage
	riskCRL
	riskFewerApprovals
	riskAdditionalCertificate
	riskTimestamp
	riskLiveCode
	riskEpoch
	riskProvinceKeys
	riskCompleteTypes
	riskCounterFields
	riskOpenedTypes
	riskInvalidation
	riskNone // a routine change
)

// riskHeadings tell the signer why a change is dangerous.
var riskHeadings = [riskNone]phrase.Text{
	riskAnchorIdentity:        phrase.New("An anchor is removed or its identity changes"),
	riskAuthorityMismatch:     phrase.New("A certificate and its anchor name different authorities"),
	riskSingleSigner:          phrase.New("No CA vouches for these single signers; confirm each fingerprint with its authority"),
	riskCASubjects:            phrase.New("A CA can issue certificates that sign for these subjects"),
	riskRegrant:               phrase.New("A suspended, withdrawn or compromised key is granted again"),
	riskCompromise:            phrase.New("The record of a stolen key changes"),
	riskDates:                 phrase.New("A date moves, which changes verdicts on past credentials"),
	riskStatusSigner:          phrase.New("Other keys can revoke and reinstate credentials"),
	riskCoverage:              phrase.New("Status coverage changes, so a revocation may go unnoticed"),
	riskCRL:                   phrase.New("CRLs no longer come from where the certificate says"),
	riskFewerApprovals:        phrase.New("Fewer status changes need a second officer"),
	riskAdditionalCertificate: phrase.New("An additional certificate signs for a listed authority"),
	riskTimestamp:             phrase.New("A timestamping authority can attest to any time for every authority"),
	riskLiveCode:              phrase.New("Showing such a code can make a credential valid, so it must never be printed"),
	riskEpoch:                 phrase.New("A new epoch can introduce different list keys and drop logged statuses"),
	riskProvinceKeys:          phrase.New("A key of the province changes"),
	riskCompleteTypes:         phrase.New("Genuine credentials from issuers that are missing from this list become invalid"),
	riskCounterFields:         phrase.New("Everybody who checks such a credential sees these fields without asking"),
	riskOpenedTypes:           phrase.New("Open types, rights to all types and counter fields apply to a sensitive type"),
	riskInvalidation:          phrase.New("Credentials stop being valid"),
}

// A change is one difference between two trust lists.
type change struct {
	risk        risk
	anchorID    string // empty for a change to the list itself
	description phrase.Text
	isTechnical bool // it is about a key, a digest or an address
}

func (c change) text() phrase.Text {
	if c.anchorID == "" {
		return c.description
	}

	return phrase.New("anchor %s %s", c.anchorID, c.description)
}

// A Difference holds all changes between two trust lists, except for their numbers and dates.
type Difference struct {
	changes      []change // sorted by risk
	addedAnchors []addedAnchor
}

func (d *Difference) recordChange(r risk, anchorID string, lines ...phrase.Text) {
	for _, line := range lines {
		d.changes = append(d.changes, change{risk: r, anchorID: anchorID, description: line})
	}
}

func (d *Difference) recordTechnicalChange(r risk, anchorID string, lines ...phrase.Text) {
	for _, line := range lines {
		d.changes = append(d.changes, change{risk: r, anchorID: anchorID, description: line, isTechnical: true})
	}
}

// Lines describes every change, the dangerous ones first.
func (d *Difference) Lines() (lines []phrase.Text) {
	for _, c := range d.changes {
		lines = append(lines, c.text())
	}

	for _, a := range d.addedAnchors {
		lines = append(lines, a.describe()...)
	}

	return lines
}

// Compare returns the changes from old to new. For a province's first list, pass an empty list as
// old.
func Compare(old, new *list.List) *Difference { return compare(old, new, indexAnchors(old.Anchors)) }

func compare(old, new *list.List, oldIndex anchorIndex) *Difference {
	diff := &Difference{}
	inNewList := map[string]bool{}
	var raisedStarts []trust.Time
	for i := range new.Anchors {
		a := &new.Anchors[i]
		inNewList[a.ID] = true
		switch oldAnchor := oldIndex.byID[a.ID]; {
		case oldAnchor == nil:
			diff.recordNewAnchor(a, oldIndex)
		case isRaisedCoverageStart(oldAnchor.StatusCoverage, a.StatusCoverage, new.Issued):
			raisedStarts = append(raisedStarts, a.StatusCoverage.Since)
			raisedAnchor := *oldAnchor
			raisedAnchor.StatusCoverage.Since = a.StatusCoverage.Since
			diff.compareAnchor(&raisedAnchor, a)
		case !reflect.DeepEqual(oldAnchor, a): // describing an anchor takes much longer
			diff.compareAnchor(oldAnchor, a)
		}
	}

	diff.recordRaisedCoverageStarts(raisedStarts)
	for _, a := range old.Anchors {
		if !inNewList[a.ID] {
			diff.recordChange(riskAnchorIdentity, a.ID, phrase.New("is removed, which no node will accept"))
		}
	}

	if old.Number != 0 && old.Epoch != new.Epoch {
		diff.recordChange(riskEpoch, "", phrase.New("epoch %d follows epoch %d", new.Epoch, old.Epoch))
	}

	diff.compareKeys(old, new)
	diff.compareCompleteTypes(old, new)
	diff.compareCounterFields(old, new)
	diff.compareOpenedTypes(old, new)
	diff.compareCodePatterns(old.Codes, new.Codes)
	oldLimit := old.ApprovalAbove
	newLimit := new.ApprovalAbove
	if oldLimit != 0 && (newLimit == 0 || newLimit > oldLimit) {
		diff.recordChange(riskFewerApprovals, "",
			phrase.New("%s; the limit was %d", DescribeApprovalRule(newLimit), oldLimit))
	} else if newLimit != oldLimit {
		diff.recordChange(riskNone, "", DescribeApprovalRule(newLimit))
	}

	peerLines := func(l *list.List) (lines []string) {
		for _, p := range l.Peers {
			lines = append(lines, p.ID+" "+strings.Join(p.Addrs, " "))
		}

		return lines
	}

	diff.recordTechnicalChange(riskNone, "", phrase.DiffSets("supply point", old.SupplyPoints, new.SupplyPoints)...)
	diff.recordTechnicalChange(riskNone, "", phrase.DiffSets("peer", peerLines(old), peerLines(new))...)
	diff.recordTechnicalChange(riskNone, "",
		phrase.DiffSets("extension", old.Extensions.ReviewLines(), new.Extensions.ReviewLines())...)
	slices.SortStableFunc(diff.changes, func(a, b change) int { return cmp.Compare(a.risk, b.risk) })
	return diff
}

// compareCompleteTypes records the types for which the province begins or ceases to state that it
// has listed all issuers.
func (d *Difference) compareCompleteTypes(old, new *list.List) {
	for _, t := range new.CompleteTypes {
		if !slices.Contains(old.CompleteTypes, t) {
			d.recordChange(riskCompleteTypes, "",
				phrase.New("all issuers of the type %s are listed; authorities: %d", t, CountIssuers(new.Anchors, t)))
		}
	}

	for _, t := range old.CompleteTypes {
		if !slices.Contains(new.CompleteTypes, t) {
			d.recordChange(riskNone, "", phrase.New("the type %s may have issuers that are not listed", t))
		}
	}
}

// compareKeys records changes to the province's keys. The keys in the first list replace nothing,
// so they carry no risk.
func (d *Difference) compareKeys(old, new *list.List) {
	operatorKeyRisk := riskStatusSigner
	otherKeyRisk := riskProvinceKeys
	if old.Number == 0 {
		operatorKeyRisk = riskNone
		otherKeyRisk = riskNone
	}

	d.recordTechnicalChange(
		operatorKeyRisk,
		"",
		phrase.DiffSets("operator status key",
			describeStatusKeys(old.OperatorStatusKeys), describeStatusKeys(new.OperatorStatusKeys))...,
	)
	d.recordTechnicalChange(otherKeyRisk, "",
		phrase.DiffSets("encryption key", encryptionKeyIDs(old), encryptionKeyIDs(new))...)
	shortDigests := func(l *list.List) (digests []string) {
		for _, d := range l.SubjectKeyDigests() {
			digests = append(digests, d.Short())
		}

		return digests
	}

	lines := phrase.DiffSets("subject key", shortDigests(old), shortDigests(new))
	if len(lines) == 0 && !slices.Equal(old.SubjectKeyDigests(), new.SubjectKeyDigests()) {
		lines = append(lines, phrase.New("subject keys, newest first: %s", strings.Join(shortDigests(new), " ")))
	} else if slices.Contains(new.EarlierSubjectKeys, old.SubjectKeyDigest) {
		lines = append(lines, phrase.New("subject key %s becomes an earlier key", old.SubjectKeyDigest.Short()))
	}

	d.recordTechnicalChange(otherKeyRisk, "", lines...)
}

// DescribeApprovalRule describes a value of list.List.ApprovalAbove.
func DescribeApprovalRule(dailyLimit uint32) phrase.Text {
	if dailyLimit == 0 {
		return phrase.New("no status change needs a second officer")
	}

	return phrase.New("final changes, certificates and more than %d changes a day need a second officer", dailyLimit)
}

// describeStatusKeys describes keys with their spans, so that closing a span appears as a change.
func describeStatusKeys(keys []list.StatusKey) []phrase.Text {
	lines := make([]phrase.Text, len(keys))
	for i, k := range keys {
		lines[i] = phrase.New("%s from %d", k.Key.ID().Short(), k.From)
		if k.Until != nil {
			lines[i] = phrase.New("%s from %d until %d", k.Key.ID().Short(), k.From, *k.Until)
		}
	}

	return lines
}
