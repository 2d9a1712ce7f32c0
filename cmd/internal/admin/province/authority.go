package province

import (
	"errors"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/review"
)

// ErrGrantNeedsID is returned when all the anchors of an authority are to be granted at once.
var ErrGrantNeedsID = errors.New("--grant needs the id of an anchor, because granting a whole authority could revive a missing seal; `hutong province anchor list` shows the ids")

// CanIssue reports whether the anchor's roles let it sign credentials or copies in its authority's
// name. Anchors in the other roles serve all authorities.
func CanIssue(anchor *list.Anchor) bool {
	return anchor.HasRole(list.RoleIssuer) || anchor.HasRole(list.RoleCopyMaker)
}

// AnchorsOf returns the anchors of an authority, in the order of their ids.
func (d *Draft) AnchorsOf(authority string) (anchors []*list.Anchor) {
	for i := range d.Anchors {
		if d.Anchors[i].Authority == authority {
			anchors = append(anchors, &d.Anchors[i])
		}
	}

	return anchors
}

// NamesAuthority reports whether text is a credit code, and not the id of an anchor.
func (d *Draft) NamesAuthority(text string) bool {
	return review.IsCreditCode(text) && d.findAnchor(text) == nil
}

// RenameAuthority gives all the issuing anchors of an authority a new name, and returns the ids of
// those that changed. It fails if none did.
func (l *TrustList) RenameAuthority(authority, name string, now trust.Time) ([]string, error) {
	if err := review.CheckAnchorNames(now, name); err != nil {
		return nil, err
	}

	return l.changeIssuingAnchors(authority, now, func(anchor *list.Anchor) (bool, error) {
		isChanged := anchor.Name != name
		anchor.Name = name
		return isChanged, nil
	})
}

// ChangeAuthorityStatus sets the status of all the issuing anchors of an authority, and returns the
// ids of those that changed. It fails if none did. A withdrawn anchor stays withdrawn, because its
// key may have been lost. Likewise, it refuses to grant anchors: one may be suspended because its
// seal is missing.
func (l *TrustList) ChangeAuthorityStatus(
	authority string,
	change AnchorStatusChange,
	now trust.Time,
) ([]string, error) {
	if !change.CompromisedSince.IsZero() {
		return nil, errors.New("--compromised-since applies to one key; specify the id of its anchor")
	}

	if change.Status == list.Granted {
		return nil, ErrGrantNeedsID
	}

	return l.changeIssuingAnchors(authority, now, func(anchor *list.Anchor) (bool, error) {
		if anchor.Status == change.Status || anchor.Status == list.Withdrawn {
			return false, nil
		}

		// A renewed certificate may have been granted after the authority was dissolved.
		anchorChange := change
		if !change.EffectiveAt.IsZero() && len(anchor.History) == 0 {
			anchorChange.EffectiveAt = max(change.EffectiveAt, anchor.Since+1)
		}

		return true, startStatusPeriod(anchor, anchorChange, now)
	})
}

// changeIssuingAnchors applies change to each issuing anchor of an authority, and saves all the
// changes or none.
func (l *TrustList) changeIssuingAnchors(
	authority string,
	now trust.Time,
	change func(*list.Anchor) (isChanged bool, _ error),
) (changedIDs []string, _ error) {
	draft := l.Draft.clone()
	anchors := slices.DeleteFunc(draft.AnchorsOf(authority), func(a *list.Anchor) bool { return !CanIssue(a) })
	if len(anchors) == 0 {
		return nil, fmt.Errorf("authority %s has no issuing anchor in the draft; `hutong province anchor list` shows the anchors",
			authority)
	}

	for _, anchor := range anchors {
		isChanged, err := change(anchor)
		if err != nil {
			return nil, err
		}

		if isChanged {
			changedIDs = append(changedIDs, anchor.ID)
		}
	}

	if len(changedIDs) == 0 {
		return nil, fmt.Errorf("changing authority %s: there is nothing to change; the status of a withdrawn anchor can be changed only by its id",
			authority)
	}

	return changedIDs, l.saveDraft(draft, now)
}
