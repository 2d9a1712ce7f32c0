package enrol

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// anchorIDPrefixesByRole maps roles to the prefixes of their anchor ids. An issuer's id starts with
// its authority code instead.
var anchorIDPrefixesByRole = map[list.Role]string{list.RoleSealMaker: "maker", list.RoleTimestamp: "stamp"}

// A rowBuilder is the working state of ProposeRows.
type rowBuilder struct {
	keyDir         *province.Province
	register       *Register // may be nil
	certPool       *certs.Pool
	rows           []*Row
	caRowsByDigest map[trust.Digest]*Row
	now            trust.Time

	signers        *province.SignerIndex
	renewals       []*renewal
	renewalsByID   map[renewalID]*renewal
	hasRenewalRows map[[2]trust.Digest]bool // by the old and the new certificate
}

// ProposeRows returns the spreadsheet for a survey, with the rows that need a decision first. A row
// has consent if it changes nothing, or if an import would accept it without a warning. In
// addition, a seal maker needs a signer with consent who has used its seal, and a CA needs a row
// that depends on it. A certificate that resembles a listed one has consent only if it is the sole
// successor, and readReports finds nothing against it. If readReports fails, those rows say so.
func (s *Survey) ProposeRows(keyDir *province.Province, readReports ReportReader, now trust.Time) ([]*Row, error) {
	if keyDir.NationalList == nil {
		return nil, province.ErrNoNationalList
	}

	builder := &rowBuilder{
		keyDir:         keyDir,
		register:       s.Register,
		certPool:       keyDir.TrustList.CertPool(s.certificates),
		caRowsByDigest: map[trust.Digest]*Row{},
		now:            now,
		renewalsByID:   map[renewalID]*renewal{},
		hasRenewalRows: map[[2]trust.Digest]bool{},
	}
	builder.signers = keyDir.TrustList.IndexSigners(builder.certPool)
	rowsBySigner := builder.addSigners(s)
	builder.reviewRenewals()
	extensions := builder.extendSuccessors()
	builder.reviewReports(readReports)

	for maker, stats := range s.statsBySigner {
		for sealUser := range stats.sealUsers {
			row := rowsBySigner[sealUser]
			if !slices.Contains(row.Needs, rowsBySigner[maker]) {
				row.Needs = append(row.Needs, rowsBySigner[maker])
				slices.SortFunc(row.Needs, compareRows)
			}
		}
	}

	for _, cert := range s.certificates {
		isSameCert := func(root *certs.Certificate) bool { return root.Digest() == cert.Digest() }
		if cert.IsCA && !slices.ContainsFunc(keyDir.NationalList.Roots, isSameCert) {
			builder.ensureCARow(cert)
		}
	}

	renewals, neededDigests := builder.findRenewals()
	for _, r := range builder.caRowsByDigest {
		r.renewsCA = neededDigests[r.Certificate.Digest()]
		isUnused := r.SampleCount == 0 && !r.renewsCA
		if isUnused && r.ChainsToRoot && !r.IsListed {
			r.addRemark("no sample needs this CA")
		}
	}

	slices.SortFunc(builder.rows, compareRows)
	if err := builder.reviewRows(now); err != nil {
		return nil, err
	}

	for _, e := range extensions {
		e.finish()
	}

	for _, r := range renewals {
		r.addRemark("this is an additional certificate for the key of a CA in use; verdicts choose the one that fits")
	}

	for _, r := range builder.renewals {
		if len(r.predecessors) > 1 {
			r.row.addRemark("this row renews %d anchors that share a certificate, such as %s; each keeps its own name and terms",
				len(r.predecessors), r.predecessors[0].ID)
		}
	}

	for signer, row := range rowsBySigner {
		hasUserWithConsent := slices.ContainsFunc(
			slices.Collect(maps.Keys(s.statsBySigner[signer].sealUsers)),
			func(sealUser signerID) bool {
				return rowsBySigner[sealUser].HasConsent
			},
		)
		isNewSealMaker := signer.role == list.RoleSealMaker && !row.IsListed && !row.renewsSameKey
		if isNewSealMaker && row.HasConsent && !hasUserWithConsent {
			row.HasConsent = false
			row.addRemark("no signer with consent has used its seals")
		}

		if s.statsBySigner[signer].madeSealAfterExpiry {
			row.addRemark("this seal maker made a seal after its certificate had expired; if it is listed, verdicts only mention this in a note")
		}
	}

	slices.SortStableFunc(builder.rows, func(a, b *Row) int {
		return cmp.Compare(b.urgency(), a.urgency())
	})

	return builder.rows, nil
}

// urgency is highest for a row that needs a decision, and lowest for one without remarks.
func (r *Row) urgency() int {
	if !r.HasConsent {
		return 2
	}

	return min(len(r.Remarks), 1)
}

// addSigners adds the rows of the samples' signers and of the bare certificates, and returns the former.
func (b *rowBuilder) addSigners(s *Survey) map[signerID]*Row {
	rowsBySigner := map[signerID]*Row{}
	hasSamples := map[trust.Digest]bool{}
	signers := slices.SortedFunc(maps.Keys(s.statsBySigner), compareSigners)
	for _, signer := range signers {
		rowsBySigner[signer] = b.addRenewalRows(signer, s.statsBySigner[signer])
		hasSamples[signer.certDigest] = true
	}

	for _, cert := range s.bareCertificates {
		if !hasSamples[cert.Digest()] {
			b.addBareCertificate(cert)
		}
	}

	// The remaining signers can only take over from an anchor that nothing above renews.
	isRenewed := map[string]bool{}
	for id, r := range b.renewalsByID {
		if r.match.MismatchErr == nil {
			isRenewed[id.anchorID] = true
		}
	}

	for _, signer := range signers {
		if rowsBySigner[signer] == nil {
			rowsBySigner[signer] = b.addRenamedRow(signer, s.statsBySigner[signer], isRenewed)
		}

		if rowsBySigner[signer] == nil {
			rowsBySigner[signer] = b.addSignerRow(signer, s.statsBySigner[signer])
		}
	}

	return rowsBySigner
}

func compareSigners(a, b signerID) int {
	return cmp.Or(
		bytes.Compare(a.certDigest[:], b.certDigest[:]),
		cmp.Compare(a.role, b.role),
		cmp.Compare(a.authority, b.authority),
	)
}

// findRenewals returns the rows of the unlisted, unrevoked certificates that have the name and key
// of a CA in use. Licences depend on them once the other certificate expires or is revoked.
// neededDigests identifies the certificates on their paths.
func (b *rowBuilder) findRenewals() (renewals []*Row, neededDigests map[trust.Digest]bool) {
	neededDigests = map[trust.Digest]bool{}
	for _, row := range b.caRowsByDigest {
		if _, revoked := b.keyDir.NationalList.Revocation(row.Certificate); revoked || row.IsListed {
			continue
		}

		isOtherInUse := func(c *certs.Certificate) bool {
			otherRow := b.caRowsByDigest[c.Digest()]
			hasSamples := otherRow != nil && otherRow.SampleCount > 0
			return otherRow != row && (hasSamples || b.keyDir.TrustList.HasCertificate(c))
		}

		path, err := b.findPathToRoot(row.Certificate)
		if err != nil || !slices.ContainsFunc(b.certPool.Renewals(row.Certificate), isOtherInUse) {
			continue
		}

		renewals = append(renewals, row)
		for _, c := range path {
			neededDigests[c.Digest()] = true
		}
	}

	return renewals, neededDigests
}

func (b *rowBuilder) findPathToRoot(c *certs.Certificate) ([]*certs.Certificate, error) {
	return b.keyDir.TrustList.FindPathToRoot(b.certPool, c, budget.New(budget.Second, nil))
}

func compareRows(a, b *Row) int {
	return cmp.Or(
		slices.Compare(a.Roles, b.Roles),
		cmp.Compare(a.Authority, b.Authority),
		cmp.Compare(a.Certificate.NotBefore, b.Certificate.NotBefore),
		bytes.Compare(a.Certificate.Raw, b.Certificate.Raw),
		cmp.Compare(a.ID, b.ID),
	)
}

func (r *Row) addRemark(format string, args ...any) {
	r.Remarks = append(r.Remarks, phrase.New(format, args...))
}

// addRemarkOnce adds a remark unless the row has one with the same wording, because a platform's row
// could get it for thousands of authorities.
func (r *Row) addRemarkOnce(remark phrase.Text) {
	if !slices.ContainsFunc(r.Remarks, func(t phrase.Text) bool { return t.Format == remark.Format }) {
		r.Remarks = append(r.Remarks, remark)
	}
}

func (r *Row) addCaution(format string, args ...any) {
	caution := phrase.New(format, args...)
	r.Remarks = append(r.Remarks, caution)
	r.Cautions = append(r.Cautions, caution)
}

// addSignerRow adds the row of a signer, seal maker or timestamp service, and the rows of its CAs.
func (b *rowBuilder) addSignerRow(signer signerID, stats *signerStats) *Row {
	cert := stats.certificate
	row := &Row{
		SampleCount:   stats.sampleCount,
		FirstSignedAt: stats.firstSignedAt,
		LastSignedAt:  stats.lastSignedAt,
		AnchorSpec: province.AnchorSpec{
			Certificate: cert,
			ID: province.ProposeAnchorID(
				cmp.Or(anchorIDPrefixesByRole[signer.role], signer.authority, string(signer.role)),
				cert,
			),
			Name:         province.ProposeAnchorName(cert, signer.role),
			Authority:    signer.authority,
			CRLAddresses: b.keyDir.TrustList.UsableCRLAddresses(cert),
			AnchorGrant: province.AnchorGrant{
				Roles:   []list.Role{signer.role},
				Types:   slices.Sorted(maps.Keys(stats.types)),
				Formats: slices.Sorted(maps.Keys(stats.formats)),
			},
		},
	}
	if stats.isAuthorityClaimed {
		row.ClaimedAuthority = signer.authority
		row.IsClaimedOnlyByFolder = !stats.isAuthoritySealed
	}

	switch {
	case signer.role == list.RoleIssuer:
		b.keyDir.TrustList.SetGrantDefaults(&row.AnchorGrant, row.Authority, false, nil)
	case signer.authority == "":
		row.Authority = b.keyDir.Request.Authority
	}

	b.addCARows(row, b.addRow(row, signer.authority == ""))
	if stats.isFirstSigner {
		b.applyRegister(row)
	}

	isNewIssuer := signer.role == list.RoleIssuer && !row.IsListed
	if isNewIssuer && stats.sampleCount == 0 {
		row.addRemark("this certificate signed no sample and resembles no anchor; add a sample, or confirm the fingerprint with the authority and fill in the row")
	} else if isNewIssuer && !stats.isFirstSigner {
		row.addCaution("this signer only co-signed files, and may be a holder; if this is an authority's second key, enter that authority's name and code")
	} else if isNewIssuer && row.IssuesOnlyBareFiles() && !row.IsRegistered {
		row.addCaution("companies and individuals sign files too; check that this signer is an issuing authority")
	}

	if signer.role == list.RoleTimestamp && !row.IsListed {
		row.addCaution("anybody can add a timestamp to a file; check that the province trusts this service")
	}

	return row
}

// addCARows makes row depend on the intermediate CAs of its path.
func (b *rowBuilder) addCARows(row *Row, certPath []*certs.Certificate) {
	for n := 1; n < len(certPath)-1; n++ {
		caRow := b.ensureCARow(certPath[n])
		caRow.SampleCount += row.SampleCount
		row.Needs = append(row.Needs, caRow)
	}
}

// ensureCARow returns the row of a CA, and adds it if it is missing.
func (b *rowBuilder) ensureCARow(cert *certs.Certificate) *Row {
	if b.caRowsByDigest[cert.Digest()] == nil {
		b.caRowsByDigest[cert.Digest()] = &Row{AnchorSpec: b.keyDir.TrustList.CAAnchorSpec(cert)}
		b.addRow(b.caRowsByDigest[cert.Digest()], true)
	}

	return b.caRowsByDigest[cert.Digest()]
}

// addRow is like appendRow, but if the draft already lists the certificate in the same role, the row
// gets the terms of that anchor.
func (b *rowBuilder) addRow(row *Row, matchAnyAuthority bool) []*certs.Certificate {
	var listedAnchor *list.Anchor
	for i := range b.keyDir.TrustList.Draft.Anchors {
		anchor := &b.keyDir.TrustList.Draft.Anchors[i]
		// A CA can link other certificates to a root, whatever its role.
		roleMatches := anchor.HasRole(row.Roles[0]) || row.Roles[0] == list.RoleCA
		authorityMatches := matchAnyAuthority || anchor.Authority == row.Authority
		if !roleMatches || !authorityMatches || !bytes.Equal(anchor.Certificate, row.Certificate.Raw) {
			continue
		}

		allowsFormat := func(a *list.Anchor) bool { return slices.ContainsFunc(row.Formats, a.AllowsFormat) }
		if listedAnchor == nil || (allowsFormat(anchor) && !allowsFormat(listedAnchor)) {
			listedAnchor = anchor
		}
	}

	if listedAnchor != nil {
		row.copyTermsFrom(listedAnchor)
	}

	return b.appendRow(row)
}

// appendRow appends row and returns its path to a national root, or nil.
func (b *rowBuilder) appendRow(row *Row) []*certs.Certificate {
	b.rows = append(b.rows, row)
	path, err := b.findPathToRoot(row.Certificate)
	row.ChainsToRoot = err == nil
	hasGrant := b.keyDir.NationalEntry().SingleSigners
	isMarkedSingle := row.IsListed && row.listedAnchor.Single
	switch {
	case row.ChainsToRoot && isMarkedSingle:
		row.GainsChain = len(path) > 1
		row.CRLAddresses = b.keyDir.TrustList.UsableCRLAddresses(row.Certificate) // an import removes the mark
	case row.ChainsToRoot:
	case isMarkedSingle && hasGrant:
		row.ChainsToRoot = true // it is its own root
	case hasGrant && row.IsListed && !row.Certificate.IsCA:
		row.addRemark("cannot be imported as it is: %s", phrase.Message(province.ErrLostRoot.Error()))
	case hasGrant && !row.Certificate.IsCA:
		row.addRemark("no chain leads to a national root; look for the certificate of its CA %s first; otherwise, once the authority has confirmed the fingerprint, the province may vouch for it as a single signer",
			row.Certificate.IssuerText)
	default:
		row.addRemark("cannot be imported: no chain leads to a national root; if the authority confirms the certificate, add the certificate of its CA %s, or ask the coordinator to run `hutong national root add`, or to let the province list single signers",
			row.Certificate.IssuerText)
	}

	return path
}

// copyTermsFrom gives r the terms of its anchor, and keeps the types and formats that only the
// samples have.
func (r *Row) copyTermsFrom(anchor *list.Anchor) {
	union := func(listedValues, sampleValues []string) []string {
		return append(slices.Clip(listedValues), slices.DeleteFunc(sampleValues, func(x string) bool {
			return slices.Contains(listedValues, x)
		})...)
	}

	r.IsListed = true
	r.listedAnchor = anchor
	r.ID = anchor.ID
	r.Name = anchor.Name
	r.Authority = anchor.Authority
	r.CRLAddresses = anchor.CRLs
	r.AnchorGrant = province.AnchorGrant{
		Roles:             anchor.Roles,
		Types:             union(anchor.CredentialTypes, r.Types),
		Formats:           union(anchor.Formats, r.Formats),
		GrantedSince:      anchor.GrantedSince(),
		StatusSigner:      anchor.StatusSigner,
		HeartbeatInterval: anchor.StatusCoverage.Interval,
	}
	if anchor.Status != list.Granted {
		r.addRemark("the anchor is %s", phrase.Word(anchor.Status))
	}
}

// reviewRows plans an import of all rows that chain to a national root. It turns the findings into
// remarks, and gives consent to the rows that have no remarks.
func (b *rowBuilder) reviewRows(now trust.Time) error {
	rows := slices.DeleteFunc(slices.Clone(b.rows), func(r *Row) bool { return !r.ChainsToRoot })
	plan, err := PlanImport(b.keyDir.TrustList, rows, now)
	if err != nil {
		return err
	}

	for i, row := range rows {
		result := plan.Results[i]
		if result.Err != nil {
			row.addRemark("cannot be imported as it is: %s", phrase.Message(result.Err.Error()))
		}

		row.Remarks = append(row.Remarks, result.Warnings...)
		row.Cautions = append(row.Cautions, result.Warnings...)
		row.HasConsent = len(row.Remarks) == 0
		row.Remarks = append(row.Remarks, result.Notes...)
		if len(result.AddedGrants) > 0 {
			row.addRemark("not listed yet: %s", strings.Join(result.AddedGrants, " "))
		}
	}

	for _, result := range plan.Results[len(rows):] {
		for _, warning := range result.Warnings {
			rows[result.SpecIndex].addRemarkOnce(warning)
			rows[result.SpecIndex].HasConsent = false
		}
	}

	return nil
}

// PlanImport plans the import of the rows without an Err, and sets the Err of those that cannot be
// imported. The results are in the order of those rows.
func PlanImport(trustList *province.TrustList, rows []*Row, now trust.Time) (*province.ImportPlan, error) {
	rows = slices.DeleteFunc(slices.Clone(rows), func(r *Row) bool { return r.Err != nil })
	anchors := make([]province.AnchorSpec, len(rows))
	for i, r := range rows {
		anchors[i] = r.AnchorSpec
	}

	plan, err := trustList.PlanImport(anchors, now)
	if err != nil {
		return nil, err
	}

	for i, r := range rows {
		r.Err = plan.Results[i].Err
	}

	return plan, nil
}
