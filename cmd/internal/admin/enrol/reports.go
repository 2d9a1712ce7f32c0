package enrol

import (
	"bytes"
	"errors"
	"maps"
	"slices"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A ReportReader reads the province's status log, as client.Client.SignerReports does.
type ReportReader func(api.SignerReportsRequest) (api.SignerReports, error)

// WithoutLog is the ReportReader of a province that has no nodes yet. It always fails.
func WithoutLog(api.SignerReportsRequest) (api.SignerReports, error) {
	return api.SignerReports{}, errors.New("the province has no status log yet")
}

// signerReports is what the status log says against the signers of all renewals.
type signerReports struct {
	byCertificate, bySeal map[trust.Subject][]api.SignerReport
	lostSealByAuthority   map[string]api.SignerReport
}

// reviewReports adds a remark to each renewal whose old seal may be lost or revoked. Whoever has such
// a seal may also have had it renewed.
func (b *rowBuilder) reviewReports(readReports ReportReader) {
	reports, err := b.fetchReports(readReports)
	for _, row := range b.rows {
		b.reviewTheft(row, reports)
	}

	for _, r := range b.renewals {
		if err != nil {
			r.row.addRemark("the status log could not be read; check that the old seal was not reported as lost or revoked")
			continue
		}

		for _, cert := range b.relatedCertificates(r) {
			for _, report := range reports.byCertificate[certificateSubject(cert)] {
				// CAs routinely revoke the certificate that they have replaced.
				if report.Status != statuslog.StatusSuperseded || cert == r.row.Certificate {
					r.row.addRemarkOnce(phrase.New("the status log reports this signer's certificate with serial number %s as revoked, suspended or ended; ask the authority why, because a theft or a revocation without a reason requires a new key",
						cert.SerialText))
				}
			}
		}

		for seal := range r.seals {
			if len(reports.bySeal[seal]) > 0 {
				r.row.addRemarkOnce(phrase.New("the status log reports a seal in the samples as lost, suspended or ended; ask the authority why"))
			}
		}

		// The log does not say which certificate a seal belongs to, so every loss that the authority
		// has reported since the old certificate started counts.
		for _, old := range r.predecessors {
			report, found := reports.lostSealByAuthority[old.Authority]
			if found && province.CanIssue(old.Anchor) && report.Recorded >= old.Certificate.NotBefore {
				r.row.addRemarkOnce(phrase.New("authority %s reported a seal as lost or suspended at %s; ask whether it was the seal of anchor %s",
					old.Authority, report.Recorded, old.ID))
			}
		}
	}
}

// hasListedKey reports whether row would add a genuine certificate for a listed key. Anybody can make a
// certificate without a chain that has a listed key and a revoked serial number.
func (b *rowBuilder) hasListedKey(row *Row) bool {
	return row.ChainsToRoot && !row.IsListed && len(b.signers.WithKey(row.Certificate)) > 0
}

// reviewTheft advises a withdrawal if the certificate of row has a listed key, and is revoked as stolen.
// A CRL names serial numbers, so a forgery that carries the listed certificate is valid until then.
// reports is nil if the status log could not be read.
func (b *rowBuilder) reviewTheft(row *Row, reports *signerReports) {
	if !b.hasListedKey(row) {
		return
	}

	// A compromise that one anchor states applies to all the anchors of its key.
	keyOwners := b.signers.WithKey(row.Certificate)
	isCompromised := func(s *province.ListedSigner) bool { return !s.CompromisedSince.IsZero() }
	if slices.ContainsFunc(keyOwners, isCompromised) {
		return
	}

	entry, isRevoked := b.keyDir.NationalList.Revocation(row.Certificate)
	if (isRevoked && entry.ReportsCompromise()) || reports.hasTheftOf(row.Certificate, keyOwners) {
		row.addCaution("this certificate is revoked as stolen, but its key is listed, so forgeries that carry the listed certificate may be valid; ask the authority when the key was stolen, run `hutong province anchor change %s --withdraw --compromised-since TIME --last-trusted POSITION --reason TERM`, and publish",
			keyOwners[len(keyOwners)-1].ID)
		row.Alerts = append(row.Alerts, row.Cautions[len(row.Cautions)-1])
	}
}

// hasTheftOf reports whether a CRL or the authority of one of keyOwners has revoked cert as stolen. r
// may be nil.
func (r *signerReports) hasTheftOf(cert *certs.Certificate, keyOwners []*province.ListedSigner) bool {
	if r == nil {
		return false
	}

	return slices.ContainsFunc(r.byCertificate[certificateSubject(cert)], func(report api.SignerReport) bool {
		isReporter := func(s *province.ListedSigner) bool { return s.Authority == report.Authority }
		isCredible := report.Authority == statuslog.CRLAuthority || slices.ContainsFunc(keyOwners, isReporter)
		return isCredible && report.Status == statuslog.StatusRevoked && !report.WithoutReason
	})
}

// relatedCertificates returns the new certificate, and all listed ones with the old or the new key.
func (b *rowBuilder) relatedCertificates(r *renewal) []*certs.Certificate {
	related := []*certs.Certificate{r.row.Certificate}
	for _, s := range slices.Concat(b.signers.WithKey(r.match.Certificate), b.signers.WithKey(r.row.Certificate)) {
		if !slices.ContainsFunc(related, s.Certificate.SameIssuerAndSerial) {
			related = append(related, s.Certificate)
		}
	}

	return related
}

func certificateSubject(cert *certs.Certificate) trust.Subject {
	return statuslog.CertificateSubject(cert.Issuer(), cert.SerialDER)
}

// fetchReports makes as few requests as possible, and none if no row resembles an anchor.
func (b *rowBuilder) fetchReports(readReports ReportReader) (*signerReports, error) {
	var certificates, seals []trust.Subject
	var authorities []string
	for _, r := range b.renewals {
		seals = slices.AppendSeq(seals, maps.Keys(r.seals))
		for _, cert := range b.relatedCertificates(r) {
			certificates = append(certificates, certificateSubject(cert))
		}

		for _, old := range r.predecessors {
			authorities = append(authorities, old.Authority)
		}
	}

	for _, row := range b.rows {
		if b.hasListedKey(row) {
			certificates = append(certificates, certificateSubject(row.Certificate))
		}
	}

	slices.SortFunc(certificates, func(a, b trust.Subject) int { return bytes.Compare(a[:], b[:]) })
	certificates = slices.Compact(certificates)

	reports := &signerReports{
		byCertificate:       map[trust.Subject][]api.SignerReport{},
		bySeal:              map[trust.Subject][]api.SignerReport{},
		lostSealByAuthority: map[string]api.SignerReport{},
	}
	for start := 0; start < max(len(certificates), len(seals), len(authorities)); start += api.MaxSignerReportItems {
		response, err := readReports(api.SignerReportsRequest{
			Certificates: requestItems(certificates, start),
			Seals:        requestItems(seals, start),
			Authorities:  requestItems(authorities, start),
		})
		if err != nil {
			return nil, err
		}

		for _, report := range response.Certificates {
			reports.byCertificate[report.Subject] = append(reports.byCertificate[report.Subject], report)
		}

		for _, report := range response.Seals {
			reports.bySeal[report.Subject] = append(reports.bySeal[report.Subject], report)
		}

		for _, report := range response.Authorities {
			reports.lostSealByAuthority[report.Authority] = report
		}
	}

	return reports, nil
}

// requestItems returns the items from start onwards that fit into one request.
func requestItems[T any](items []T, start int) []T {
	if start >= len(items) {
		return nil
	}

	return items[start:min(start+api.MaxSignerReportItems, len(items))]
}
