package issuing

import (
	"errors"
	"slices"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

var errNotAffirmable = errors.New("the summary does not show that the file is unchanged since it was sealed; send the file itself")

// licenceSummary returns the summary of an examined credential with an identifier or a handle.
func (p *presentedCredential) licenceSummary() *api.FileSummary {
	summary := &api.FileSummary{Identifier: p.Identifier, Examined: true, Affirmable: p.affirmationErr == nil}
	if p.Identifier == "" {
		summary.Subject = p.Subject
	}

	if summary.Affirmable {
		issuance := statement.NewIssuance(p.credential)
		summary.Issuance = issuance.Subject
		summary.Start = issuance.StartsAt
		summary.Expires = statement.OwnExpiry(p.credential)
	}

	return summary
}

// withSummary is like withPresentedCredential, for a request whose body is an api.FileSummary.
func (h *Handler) withSummary(c *route.Call, f func(*route.LocalLog, *presentedCredential) error) error {
	var summary api.FileSummary
	if err := c.ReadJSON(h.TokenBodyQuota, route.MaxSmallBodyBytes, &summary); err != nil {
		return err
	}

	localLog, err := h.Registry.OpenLocalLog(c.R.Context(), route.Linearizable, 0, h.Now())
	if err != nil {
		return err
	}
	defer localLog.Close()

	cred, err := h.examineSummary(localLog, c.Principal.Authority, &summary)
	if err != nil {
		return err
	}

	return f(localLog, cred)
}

// examineSummary reads the current history of a file that is known only by its summary.
func (h *Handler) examineSummary(
	localLog *route.LocalLog,
	authority string,
	summary *api.FileSummary,
) (*presentedCredential, error) {
	subjectRef := api.Event{Identifier: summary.Identifier}
	if !summary.Subject.IsZero() {
		subjectRef.Subject = &summary.Subject
	}

	hasRanges := summary.Ranges != nil
	hasSubjectRef := subjectRef != api.Event{}
	if hasRanges == hasSubjectRef {
		return nil, trust.Refuse(trust.Malformed, "specify exactly one of ranges, identifier and subject")
	}

	cred := &presentedCredential{History: api.History{Events: []api.LoggedEvent{}}}
	if !summary.Affirmable || (hasSubjectRef && summary.Issuance.IsZero()) {
		cred.affirmationErr = errNotAffirmable
	}

	if hasRanges {
		return cred, h.examineRanges(localLog, authority, summary, cred)
	}

	history, err := h.historyOfSubjectRef(localLog, authority, subjectRef)
	if err != nil {
		return nil, err
	}

	cred.History = history
	cred.Summary = summary
	return cred, nil
}

// examineRanges completes cred for the summary of a file without an identifier.
func (h *Handler) examineRanges(
	localLog *route.LocalLog,
	authority string,
	summary *api.FileSummary,
	cred *presentedCredential,
) error {
	if err := checkRangeCount(summary.Ranges); err != nil {
		return err
	}

	history, err := h.readFileHistory(localLog, authority, summary.Ranges)
	if err != nil {
		return err
	}

	// The last digest names the file itself. If it was miscopied, a change would affect nothing.
	if !summary.Examined {
		if err := statement.CheckRangesKnown(history.ranges[len(history.ranges)-1:]); err != nil {
			cred.affirmationErr = err
			return nil
		}
	}

	if summary.Unclaimed && len(history.entries) == 0 {
		isClaimed, err := isAffirmedByOther(localLog, authority, history.subjects)
		if err != nil {
			return err
		}

		if isClaimed {
			cred.affirmationErr = errAffirmedByOther
			return nil
		}
	}

	return cred.setFileHistory(localLog, summary, history)
}

// isAffirmedByOther reports whether a different authority has affirmed any of the subjects.
func isAffirmedByOther(localLog *route.LocalLog, authority string, subjects []trust.Subject) (bool, error) {
	affirmations, err := localLog.Events("", statuslog.KindAffirmation, subjects...)
	return slices.ContainsFunc(affirmations, func(e statuslog.Entry) bool { return e.Authority != authority }), err
}
