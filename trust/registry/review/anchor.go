package review

import (
	"bytes"
	"slices"

	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// AnchorChanges describes the changes to one anchor.
func AnchorChanges(old, new *list.Anchor) []phrase.Text {
	var d Difference
	d.compareAnchor(old, new)
	return d.Lines()
}

func (d *Difference) compareAnchor(old, new *list.Anchor) {
	anchorID := new.ID
	if !bytes.Equal(old.Certificate, new.Certificate) {
		d.recordChange(
			riskAnchorIdentity,
			anchorID,
			phrase.New("certificate: %s → %s", sm3.Sum(old.Certificate), sm3.Sum(new.Certificate)),
		)
	}

	if old.Authority != new.Authority {
		d.recordChange(riskAnchorIdentity, anchorID, phrase.New("authority: %s → %s", old.Authority, new.Authority))
	}

	if !slices.Equal(old.Roles, new.Roles) {
		d.recordChange(riskAnchorIdentity, anchorID, phrase.New("roles: %s → %s", rolesText(old), rolesText(new)))
	}

	switch {
	case new.Single && !old.Single:
		d.recordChange(riskSingleSigner, anchorID, describeSingleSigner(new))
	case old.Single && !new.Single:
		d.recordChange(riskNone, anchorID, phrase.New("no longer marked as a single signer"))
	}

	if old.Name != new.Name {
		d.recordChange(riskNone, anchorID, phrase.New("name: %s → %s", old.Name, new.Name))
	}

	d.compareStatuses(old, new)
	d.compareSet(anchorID, "type", riskNone, old.CredentialTypes, new.CredentialTypes)
	d.compareSet(anchorID, "format", riskNone, old.Formats, new.Formats)
	d.compareSet(anchorID, "subject", riskCASubjects, old.Subjects, new.Subjects)
	if old.StatusSigner != new.StatusSigner {
		d.recordChange(riskStatusSigner, anchorID, describeSignerChange(old.StatusSigner, new.StatusSigner))
	}

	d.recordChange(
		riskStatusSigner,
		anchorID,
		phrase.DiffSets("status key", describeStatusKeys(old.StatusKeys), describeStatusKeys(new.StatusKeys))...)
	d.compareCoverage(anchorID, old.StatusCoverage, new.StatusCoverage)
	d.recordChange(riskCRL, anchorID, phrase.DiffSets("CRL address", subtract(old.CRLs, new.CRLs), nil)...)
	if addedAddresses := subtract(new.CRLs, old.CRLs); len(addedAddresses) > 0 {
		cert, _ := certs.Parse(new.Certificate) // nodes reject an anchor with an unreadable certificate
		foreignAddresses := d.recordForeignCRLs(anchorID, cert, addedAddresses)
		d.recordTechnicalChange(
			riskNone,
			anchorID,
			phrase.DiffSets("CRL address", nil, subtract(addedAddresses, foreignAddresses))...)
	}
}

func describeSingleSigner(a *list.Anchor) phrase.Text {
	return phrase.New("listed as a single signer: %s, SM3 %s", a.Name, sm3.Sum(a.Certificate))
}

func describeSignerChange(old, new list.SignerKind) phrase.Text {
	return phrase.New("status signer: %s → %s", signerName(old), signerName(new))
}

func signerName(kind list.SignerKind) phrase.Text {
	if kind == list.SignerOperator {
		return phrase.New("the operator")
	}

	return phrase.New("the authority")
}

// compareSet records the members that a grant gains, with the risk gainRisk, and those that it
// loses.
func (d *Difference) compareSet(anchorID, name string, gainRisk risk, old, new []string) {
	d.recordChange(gainRisk, anchorID, phrase.DiffSets(name, nil, subtract(new, old))...)
	for _, line := range phrase.DiffSets(name, subtract(old, new), nil) {
		d.recordChange(
			riskInvalidation,
			anchorID,
			phrase.New("%s: such credentials that it has already issued become invalid everywhere; to stop only new credentials, suspend or withdraw the anchor instead",
				line),
		)
	}
}

// subtract returns the values that are not in toRemove.
func subtract(values, toRemove []string) []string {
	isRemoved := make(map[string]bool, len(toRemove))
	for _, s := range toRemove {
		isRemoved[s] = true
	}

	return slices.DeleteFunc(slices.Clone(values), func(s string) bool { return isRemoved[s] })
}

// periodsOf returns all statuses of an anchor, oldest first.
func periodsOf(a *list.Anchor) []list.Period {
	return append(slices.Clone(a.History), list.Period{Status: a.Status, Since: a.Since, Reason: a.Reason})
}

func periodText(p list.Period) phrase.Text {
	return phrase.New("%s since %s", phrase.Word(p.Status), p.Since).WithNote(p.Reason)
}

// compareStatuses records the changes to every status period, because one list may add several, and
// to the record of a compromise.
func (d *Difference) compareStatuses(old, new *list.Anchor) {
	anchorID := new.ID
	oldPeriods := periodsOf(old)
	newPeriods := periodsOf(new)
	for i := range max(len(oldPeriods), len(newPeriods)) {
		switch {
		case i >= len(newPeriods):
			d.recordChange(riskDates, anchorID, phrase.New("loses the period %s", periodText(oldPeriods[i])))
		case i >= len(oldPeriods):
			statusRisk := riskInvalidation
			if newPeriods[i].Status == list.Granted {
				statusRisk = riskRegrant
			}

			d.recordChange(
				statusRisk,
				anchorID,
				phrase.New("status: %s → %s", phrase.Word(newPeriods[i-1].Status), periodText(newPeriods[i])),
			)
		case oldPeriods[i].Status != newPeriods[i].Status || oldPeriods[i].Since != newPeriods[i].Since:
			d.recordChange(
				riskDates,
				anchorID,
				phrase.New("status: %s → %s", periodText(oldPeriods[i]), periodText(newPeriods[i])),
			)
		case oldPeriods[i].Reason != newPeriods[i].Reason:
			d.recordChange(
				riskNone,
				anchorID,
				phrase.New("reason: %s → %s", oldPeriods[i].Reason, newPeriods[i].Reason),
			)
		}
	}

	if oldText, newText := compromiseText(old), compromiseText(new); oldText.String() != newText.String() {
		if old.LastTrustedIndex != nil {
			newText = phrase.New("%s; previously: %s", newText, oldText)
		}

		d.recordChange(riskCompromise, anchorID, newText)
	}
}

func compromiseText(a *list.Anchor) phrase.Text {
	if a.LastTrustedIndex == nil {
		return phrase.New("key not compromised")
	}

	return phrase.New("key compromised since %s, last trusted log position %d", a.CompromisedSince, *a.LastTrustedIndex)
}

func (d *Difference) compareCoverage(anchorID string, old, new list.Coverage) {
	if old.Kind != new.Kind || old.Since != new.Since {
		d.recordChange(
			riskCoverage,
			anchorID,
			phrase.New("status coverage: %s → %s", explainCoverage(old), explainCoverage(new)),
		)
	}

	if old.Interval != new.Interval {
		if isWeakerInterval(old, new) {
			d.recordChange(
				riskCoverage,
				anchorID,
				phrase.New("%s; previously: %s", describeIntervalChange(new.Interval), intervalText(old)),
			)
		} else {
			d.recordChange(riskNone, anchorID, describeIntervalChange(new.Interval))
		}
	}

	if isWeakerPositive(old, new) {
		d.recordChange(riskCoverage, anchorID, phrase.New("%s; previously: %s", positiveText(new), positiveText(old)))
	} else if old.PositiveSince != new.PositiveSince {
		d.recordChange(riskNone, anchorID, positiveText(new))
	}
}

// isWeakerPositive reports whether new ends or postpones the positive coverage of old.
func isWeakerPositive(old, new list.Coverage) bool {
	return !old.PositiveSince.IsZero() && !new.IsPositiveAt(old.PositiveSince)
}

func positiveText(c list.Coverage) phrase.Text {
	if c.PositiveSince.IsZero() {
		return phrase.New("a licence that the authority has not listed counts as valid")
	}

	return phrase.New("from %s, a licence that the authority has not listed is indeterminate", c.PositiveSince)
}

// isWeakerInterval reports whether an authority may go longer without a heartbeat under new than
// under old.
func isWeakerInterval(old, new list.Coverage) bool {
	return old.Interval != 0 && (new.Interval == 0 || new.Interval > old.Interval)
}

// explainCoverage is coverageText for a reader who does not know the values of a trust list.
func explainCoverage(c list.Coverage) phrase.Text {
	if c.Kind == list.CoverageLog {
		return phrase.New("revocations reported since %s", c.Since)
	}

	return phrase.New("revocations not reported")
}

func coverageText(c list.Coverage) phrase.Text {
	if c.Since.IsZero() {
		return phrase.New("%s", phrase.TermOf("coverage", c.Kind))
	}

	return phrase.New("%s since %s", phrase.TermOf("coverage", c.Kind), c.Since)
}

func intervalText(c list.Coverage) phrase.Text {
	if c.Interval == 0 {
		return phrase.New("no heartbeat interval")
	}

	return phrase.New("an issuer heartbeat every %d s", c.Interval)
}

// recordForeignCRLs records and returns the addresses that cert does not name. cert may be nil.
func (d *Difference) recordForeignCRLs(
	anchorID string,
	cert *certs.Certificate,
	addresses []string,
) (foreignAddresses []string) {
	foreignAddresses = addresses
	if cert != nil {
		foreignAddresses = subtract(addresses, cert.CRLAddresses())
	}

	for _, address := range foreignAddresses {
		d.recordChange(riskCRL, anchorID, phrase.New("+ CRL address %s, which its certificate does not name", address))
	}

	return foreignAddresses
}

func rolesText(a *list.Anchor) (text phrase.Text) {
	for i, role := range a.Roles {
		if i == 0 {
			text = phrase.New("%s", phrase.TermOf("anchor", role))
		} else {
			text = phrase.New("%s %s", text, phrase.TermOf("anchor", role))
		}
	}

	return text
}
