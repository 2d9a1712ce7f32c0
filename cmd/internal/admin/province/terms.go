package province

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/review"
)

// An AnchorTermsChange describes changes to an anchor's grant. Empty fields change nothing.
type AnchorTermsChange struct {
	AddTypes, DropTypes     []string
	AddFormats, DropFormats []string
	Name                    string
	StatusSince             trust.Time // the corrected start of the current status
	StatusSigner            list.SignerKind
	HeartbeatInterval       *uint32  // in seconds, for the whole authority; 0 removes the interval
	AddCRLs, DropCRLs       []string // addresses
	Force                   bool     // add types that the national list does not grant, or that look misspelt
}

// ChangeAnchorTerms changes an anchor's grant in the draft. It returns one line per change, with
// the effect on existing credentials. It fails if nodes would reject the result or if a status
// would be lost.
func (l *TrustList) ChangeAnchorTerms(
	id string,
	terms AnchorTermsChange,
	now trust.Time,
) (*list.Anchor, []phrase.Text, error) {
	if err := l.checkHasNationalList(); err != nil {
		return nil, nil, err
	}

	draft := l.Draft.clone()
	anchor := draft.findAnchor(id)
	if anchor == nil {
		return nil, nil, fmt.Errorf("changing an anchor: unknown id %.70q; ids in the draft: %s",
			id, draft.describeAnchorIDs())
	}

	if err := review.CheckAnchorNames(now, terms.Name); err != nil {
		return nil, nil, err
	}

	oldAnchor := *anchor
	if err := l.membership.checkCredentialTypes(terms.AddTypes, terms.Force); err != nil {
		return nil, nil, err
	}

	addedFormats, err := canonicalFormatNames(terms.AddFormats)
	if err != nil {
		return nil, nil, err
	}

	anchor.CredentialTypes, err = applySetChanges("type", anchor.CredentialTypes, terms.AddTypes, terms.DropTypes)
	if err != nil {
		return nil, nil, err
	}

	droppedFormats := slices.Clone(terms.DropFormats)
	for i, name := range droppedFormats {
		if canonicalName, err := formats.ParseName(name); err == nil && !slices.Contains(anchor.Formats, name) {
			droppedFormats[i] = canonicalName
		}
	}

	if anchor.Formats, err = applySetChanges("format", anchor.Formats, addedFormats, droppedFormats); err != nil {
		return nil, nil, err
	}

	anchor.Name = cmp.Or(terms.Name, anchor.Name)
	anchor.Since = cmp.Or(terms.StatusSince, anchor.Since)
	anchor.StatusSigner = cmp.Or(terms.StatusSigner, anchor.StatusSigner)

	// An issuer that was enrolled without coverage starts to report statuses when it gets terms for them.
	setsStatusTerms := terms.StatusSigner != "" || terms.HeartbeatInterval != nil
	if setsStatusTerms && anchor.StatusCoverage.Kind == list.CoverageNone {
		grant := AnchorGrant{Roles: anchor.Roles}
		anchor.StatusCoverage = findPositiveStarts(draft.Anchors).newCoverage(anchor.Authority, grant, now, now)
	}

	isSingleSigner := anchor.Single || isNationalSingleSigner(l.membership.NationalList, anchor.Certificate)
	if len(terms.AddCRLs) > 0 && isSingleSigner {
		return nil, nil, fmt.Errorf("changing anchor %s: nodes cannot check a CRL for a single signer", id)
	}

	if anchor.CRLs, err = applySetChanges("CRL", anchor.CRLs, terms.AddCRLs, terms.DropCRLs); err != nil {
		return nil, nil, err
	}

	if len(anchor.CRLs) == 0 {
		anchor.CRLs = nil // so that the field is omitted from the list
	}

	if terms.HeartbeatInterval != nil {
		setHeartbeatInterval(draft.Anchors, anchor, *terms.HeartbeatInterval)
	}

	changes := review.AnchorChanges(&oldAnchor, anchor)
	for i := range draft.Anchors {
		if sibling := &draft.Anchors[i]; sibling != anchor && sibling.Authority == anchor.Authority {
			changes = append(changes, review.AnchorChanges(&l.Draft.Anchors[i], sibling)...)
		}
	}

	if len(changes) == 0 {
		return nil, nil, fmt.Errorf("changing anchor %s: there is nothing to change", id)
	}

	nextList, err := l.buildList(draft, now, signing.DefaultLifetimeDays)
	if err != nil {
		return nil, nil, err
	}

	if l.LastPublished() != nil {
		if err := nextList.CheckKeepsHistory(l.LastPublished()); err != nil {
			return nil, nil, err
		}
	}

	changesStatusTerms := terms.StatusSigner != "" || anchor.StatusCoverage.Kind != oldAnchor.StatusCoverage.Kind
	if changesStatusTerms && anchor.StatusSigner == list.SignerSelf && anchor.StatusCoverage.Kind == list.CoverageLog &&
		!draft.hasStatusKey(anchor.Authority) {
		return nil, nil, errNoStatusKey
	}

	return anchor, changes, l.saveDraft(draft, now)
}

func applySetChanges(noun string, values, toAdd, toDrop []string) ([]string, error) {
	values = slices.Clone(values)
	for _, value := range toDrop {
		index := slices.Index(values, value)
		if index < 0 {
			return nil, fmt.Errorf("there is no %s %.70q to drop; current values: %s",
				noun, value, strings.Join(values, " "))
		}

		values = slices.Delete(values, index, index+1)
	}

	for _, value := range toAdd {
		if !slices.Contains(values, value) {
			values = append(values, value)
		}
	}

	return values, nil
}

// canonicalFormatNames converts format names to the spelling that trust lists use.
func canonicalFormatNames(names []string) ([]string, error) {
	canonicalNames := make([]string, len(names))
	for i, name := range names {
		var err error
		if canonicalNames[i], err = formats.ParseName(name); err != nil {
			return nil, err
		}
	}

	return canonicalNames, nil
}

// DiscardRuleChanges resets everything that `hutong province set` changes in the draft to its value
// in the last published list. Keys stay, because the nodes may have them.
func (l *TrustList) DiscardRuleChanges(now trust.Time) error {
	draft := l.Draft.clone()
	lastList := cmp.Or(l.LastPublished(), new(list.Document))
	draft.ApprovalAbove = lastList.ApprovalAbove
	draft.Codes = lastList.Codes
	draft.Counter = lastList.Counter
	draft.CompleteTypes = lastList.CompleteTypes
	draft.OpenedTypes = lastList.OpenedTypes
	return l.saveDraft(draft, now)
}

// DiscardAnchorChanges resets the anchor id, or all anchors if id is empty, to the last published
// list.
func (l *TrustList) DiscardAnchorChanges(id string, now trust.Time) error {
	draft := l.Draft.clone()
	draft.Anchors = slices.DeleteFunc(draft.Anchors, func(a list.Anchor) bool { return id == "" || a.ID == id })
	if id != "" && len(draft.Anchors) == len(l.Draft.Anchors) {
		return fmt.Errorf("unknown anchor id %.70q; valid ids: %s", id, draft.describeAnchorIDs())
	}

	if l.LastPublished() != nil {
		for _, a := range l.LastPublished().Anchors {
			if id == "" || a.ID == id {
				draft.insertAnchor(a)
			}
		}
	}

	return l.saveDraft(draft, now)
}
