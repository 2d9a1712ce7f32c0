package issuing

import (
	"context"
	"maps"
	"math"
	"slices"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/server/route"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/revocation"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// handleSignerReports tells an operator who is about to list renewed certificates which of the old
// ones were lost or revoked. The trust list does not show that.
func (h *Handler) handleSignerReports(c *route.Call) error {
	var req api.SignerReportsRequest
	if err := c.ReadJSON(h.TokenBodyQuota, route.MaxSmallBodyBytes, &req); err != nil {
		return err
	}

	if n := max(len(req.Certificates), len(req.Seals), len(req.Authorities)); n > api.MaxSignerReportItems {
		return trust.Refuse(trust.Malformed, "a list in the request has %d items, must have at most %d",
			n, api.MaxSignerReportItems)
	}

	localLog, err := h.Registry.OpenLocalLog(c.R.Context(), route.Linearizable, 0, h.Now())
	if err != nil {
		return err
	}
	defer localLog.Close()

	var out api.SignerReports
	if out.Certificates, err = readReports(localLog, statuslog.KindCertificate, req.Certificates); err != nil {
		return err
	}

	if out.Seals, err = readReports(localLog, statuslog.KindSeal, req.Seals); err != nil {
		return err
	}

	if out.Authorities, err = findLostSeals(c.R.Context(), localLog, req.Authorities); err != nil {
		return err
	}

	return c.WritePrivateJSON(out)
}

func readReports(log *route.LocalLog, kind statuslog.Kind, subjects []trust.Subject) ([]api.SignerReport, error) {
	reports := []api.SignerReport{}
	for _, subject := range subjects {
		entries, err := log.Events("", kind, subject)
		if err != nil {
			return nil, err
		}

		reports = append(reports, foldReports(entries)...)
	}

	return reports, nil
}

// findLostSeals returns each authority's latest report of a seal that is not valid and did not end
// in an orderly way. The log has no index of seals by authority, so it reads all events about seals.
func findLostSeals(ctx context.Context, log *route.LocalLog, authorities []string) ([]api.SignerReport, error) {
	reports := []api.SignerReport{}
	if len(authorities) == 0 {
		return reports, nil
	}

	latestByAuthority := map[string]api.SignerReport{}
	visitSeal := func(_ trust.Subject, entries []statuslog.Entry) error {
		for _, report := range foldReports(entries) {
			isOrderlyEnd := report.Status == statuslog.StatusCancelled || report.Status == statuslog.StatusSuperseded
			if !isOrderlyEnd && report.Recorded >= latestByAuthority[report.Authority].Recorded {
				latestByAuthority[report.Authority] = report
			}
		}

		return ctx.Err()
	}

	if err := log.ReadTx.EachSubject(log.Province.Code, statuslog.KindSeal, trust.Subject{}, visitSeal); err != nil {
		return nil, err
	}

	for _, authority := range authorities {
		if report, found := latestByAuthority[authority]; found {
			reports = append(reports, report)
		}
	}

	return reports, nil
}

// foldReports folds each authority's entries about one subject, and returns the states other than
// valid.
func foldReports(entries []statuslog.Entry) (reports []api.SignerReport) {
	entriesByAuthority := map[string][]statuslog.Entry{}
	for _, e := range entries {
		entriesByAuthority[e.Authority] = append(entriesByAuthority[e.Authority], e)
	}

	for _, authority := range slices.Sorted(maps.Keys(entriesByAuthority)) {
		state := statuslog.Fold(entriesByAuthority[authority], math.MaxInt64)
		if state.Entry != nil && state.Status != statuslog.StatusValid {
			reports = append(reports, api.SignerReport{
				Subject:       state.Entry.Subject,
				Authority:     authority,
				Status:        state.Status,
				Recorded:      state.Entry.Recorded,
				WithoutReason: revocation.IsRevokedWithoutReason(entriesByAuthority[authority]),
			})
		}
	}

	return reports
}
