package issuing

import (
	"math"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// handleLookupRanges responds with the statuses of many files. With one request per file, an
// authority that affirms its archive would be throttled by api.rate.
func (h *Handler) handleLookupRanges(c *route.Call) error {
	var req api.RangesRequest
	if err := c.ReadJSON(h.TokenBodyQuota, route.MaxSmallBodyBytes, &req); err != nil {
		return err
	}

	if err := checkRangeCount(req.Ranges); err != nil {
		return err
	}

	localLog, err := h.Registry.OpenLocalLog(c.R.Context(), route.Linearizable, 0, h.Now())
	if err != nil {
		return err
	}
	defer localLog.Close()

	out := make([]api.RangeStatus, len(req.Ranges))
	for i, digest := range req.Ranges {
		if out[i], err = h.rangeStatus(localLog, c.Principal.Authority, digest); err != nil {
			return err
		}

		c.Audit.NoteSubjects(out[i].Subject)
	}

	return c.WritePrivateJSON(out)
}

func checkRangeCount(ranges []trust.Digest) error {
	if len(ranges) == 0 || len(ranges) > api.MaxRanges {
		return trust.Refuse(trust.Malformed, "the request has %d ranges, must have 1 to %d", len(ranges), api.MaxRanges)
	}

	return nil
}

func (h *Handler) rangeStatus(
	localLog *route.LocalLog,
	authority string,
	digest trust.Digest,
) (out api.RangeStatus, _ error) {
	history, err := h.readRangeHistory(localLog, authority, digest)
	if err != nil {
		return out, err
	}

	if out.Statuses, err = foldByAuthority(&localLog.Log, history.statusEntries); err != nil {
		return out, err
	}

	if out.Affirmations, err = foldByAuthority(&localLog.Log, history.affirmations); err != nil {
		return out, err
	}

	if out.AffirmedByOther, err = isAffirmedByOther(localLog, authority, history.subjects); err != nil {
		return out, err
	}

	out.Terms = statement.TermsOf(history.affirmations)
	out.Subject, err = route.SubjectInUse(&localLog.Log, authority, statuslog.KindFile, history.subjects)
	out.Subject = subjectForFileStatus(out.Subject, statuslog.Fold(history.statusEntries, math.MaxInt64))
	return out, err
}

// subjectForFileStatus returns the subject for a file's next status. A final status can be corrected,
// or settled if it is void, only under its own subject.
func subjectForFileStatus(subjectInUse trust.Subject, fileState statuslog.State) trust.Subject {
	if e := fileState.Entry; e != nil && e.Status.IsFinal() {
		return e.Subject
	}

	return subjectInUse
}

// A signedRangeHistory is what one authority has stated about one signed range of a file.
type signedRangeHistory struct {
	subjects      []trust.Subject // under every subject key
	statusEntries []statuslog.Entry
	affirmations  []statuslog.Entry
}

func (h *Handler) readRangeHistory(
	localLog *route.LocalLog,
	authority string,
	digest trust.Digest,
) (r signedRangeHistory, err error) {
	if r.subjects, err = h.SubjectKeys.FileSubjects(localLog.View, h.Province, digest); err != nil {
		return r, err
	}

	if r.statusEntries, err = localLog.Events(authority, statuslog.KindFile, r.subjects...); err != nil {
		return r, err
	}

	r.affirmations, err = localLog.Events(authority, statuslog.KindAffirmation, r.subjects...)
	return r, err
}
