package issuing

import (
	"context"
	"errors"
	"slices"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// checkLinkIdentifier refuses an affirmation whose identifier and link name different licences.
func (l authorityLog) checkLinkIdentifier(e *api.Event) error {
	subjects, err := l.subjectKeys.IdentifierSubjects(l.localLog.View, l.localLog.Province.Code, e.Identifier)
	if err != nil {
		return err
	}

	if !slices.Contains(subjects, *e.Licence) {
		return errors.New("licence: must be a subject of the identifier")
	}

	return nil
}

// followsVersions reports whether a numbered request moves files away from superseded licences, and
// statement.Relink.FollowsVersion is true of every such move. The leader cannot check that, because it
// receives only subjects. If another batch arrives after the check, the cluster refuses the number.
func (l authorityLog) followsVersions(ctx context.Context, change *statusChange) (bool, error) {
	isNextBatch := change.request.Number == l.localLog.Province.LastBatchNumbers[l.authority]+1
	identifiesLink := func(e api.Event) bool { return e.Licence != nil && e.Identifier != "" }
	if !isNextBatch || !slices.ContainsFunc(change.request.Events, identifiesLink) {
		return false, nil
	}

	lowerVersionCount := 0
	for _, e := range change.request.Events {
		lowerVersionCount += max(statement.LicenceVersion(e.Identifier)-1, 0)
	}

	if lowerVersionCount >= statuslog.MaxEvents { // as in statement.Expand, this bounds the lookups
		return false, statement.ErrTooManyEvents
	}

	keys, err := l.subjectKeys.ForProvince(l.localLog.View, l.localLog.Province.Code)
	if err != nil {
		return false, err
	}

	historyOf := func(kind statuslog.Kind, subject trust.Subject) ([]statuslog.Entry, error) {
		if err := ctx.Err(); err != nil {
			return nil, err
		}

		return l.readEntries(kind, subject)
	}

	relinks, err := findRelinksFromEndedLicences(change, historyOf)
	if err != nil {
		return false, err
	}

	for _, relink := range relinks {
		if follows, err := relink.FollowsVersion(keys, historyOf); err != nil || !follows {
			return false, err
		}
	}

	return len(relinks) > 0, nil
}

// findRelinksFromEndedLicences returns the moves of files away from licences with a final status.
func findRelinksFromEndedLicences(
	change *statusChange,
	historyOf statement.HistoryFunc,
) (relinks []statement.Relink, _ error) {
	for i, requestEvent := range change.request.Events { // the implied events have no links
		e := &change.expandedEvents[i]
		if e.Licence == nil {
			continue
		}

		affirmations, err := historyOf(e.Kind, e.Subject)
		if err != nil {
			return nil, err
		}

		for _, formerLicence := range statement.FormerLicences(affirmations, *e.Licence) {
			history, err := historyOf(statuslog.KindCredential, formerLicence)
			if err != nil {
				return nil, err
			}

			if statement.HasFinalStatus(history) {
				relink := statement.Relink{From: formerLicence, To: *e.Licence, Identifier: requestEvent.Identifier}
				relinks = append(relinks, relink)
			}
		}
	}

	return relinks, nil
}
