package review

import (
	"bytes"
	"slices"
	"strings"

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
	id := new.ID
	if !bytes.Equal(old.Certificate, new.Certificate) {
		d.note(riskIdentity, id, phrase.New("certificate: %s → %s", sm3.Sum(old.Certificate), sm3.Sum(new.Certificate)))
	}

	if old.Authority != new.Authority {
		d.note(riskIdentity, id, phrase.New("authority: %s → %s", old.Authority, new.Authority))
	}

	if !slices.Equal(old.Roles, new.Roles) {
		d.note(riskIdentity, id, phrase.New("roles: %s → %s", rolesText(old), rolesText(new)))
	}

	if old.Name != new.Name {
		d.note(routine, id, phrase.New("name: %s → %s", old.Name, new.Name))
	}

	d.compareStanding(old, new)
	d.compareSet(id, "type", routine, old.CredentialTypes, new.CredentialTypes)
	d.compareSet(id, "format", routine, old.Formats, new.Formats)
	d.compareSet(id, "subject", riskVouching, old.Subjects, new.Subjects)
	if old.StatusSigner != new.StatusSigner {
		d.note(riskStatusSigner, id, signerChange(old.StatusSigner, new.StatusSigner))
	}

	d.note(riskStatusSigner, id, phrase.DiffSets("status key", keyIDs(old.StatusKeys), keyIDs(new.StatusKeys))...)
	d.compareCoverage(id, old.StatusCoverage, new.StatusCoverage)
	d.note(riskCRL, id, phrase.DiffSets("CRL address", without(old.CRLs, new.CRLs), nil)...)
	if added := without(new.CRLs, old.CRLs); len(added) > 0 {
		c, _ := certs.Parse(new.Certificate) // nodes reject an anchor without one
		foreign := d.noteForeignCRLs(id, c, added)
		d.noteTechnical(routine, id, phrase.DiffSets("CRL address", nil, without(added, foreign))...)
	}
}

func signerChange(old, new list.SignerKind) phrase.Text {
	return phrase.New("status signer: %s → %s", signerName(old), signerName(new))
}

func signerName(kind list.SignerKind) phrase.Text {
	if kind == list.SignerOperator {
		return phrase.New("the operator")
	}

	return phrase.New("the authority")
}

// compareSet notes the members that a grant gains, with their risk, and those that it loses.
func (d *Difference) compareSet(id, name string, gain risk, old, new []string) {
	d.note(gain, id, phrase.DiffSets(name, nil, without(new, old))...)
	for _, line := range phrase.DiffSets(name, without(old, new), nil) {
		d.note(
			riskHolders,
			id,
			phrase.New(
				"%s: such credentials that it has already issued become invalid everywhere; to stop only new credentials, suspend or withdraw the anchor instead",
				line,
			),
		)
	}
}

// without returns the members of all that are not in others.
func without(all, others []string) []string {
	drop := make(map[string]bool, len(others))
	for _, s := range others {
		drop[s] = true
	}

	return slices.DeleteFunc(slices.Clone(all), func(s string) bool { return drop[s] })
}

// periodsOf returns all statuses of an anchor, oldest first.
func periodsOf(a *list.Anchor) []list.Period {
	return append(slices.Clone(a.History), list.Period{Status: a.Status, Since: a.Since, Reason: a.Reason})
}

func periodText(p list.Period) phrase.Text {
	return phrase.New("%s since %s", phrase.Word(p.Status), p.Since).WithNote(p.Reason)
}

// compareStanding notes every period of status, because one list may add several, and the record of
// a compromise.
func (d *Difference) compareStanding(old, new *list.Anchor) {
	id := new.ID
	was := periodsOf(old)
	is := periodsOf(new)
	for i := range max(len(was), len(is)) {
		switch {
		case i >= len(is):
			d.note(riskDates, id, phrase.New("loses the period %s", periodText(was[i])))
		case i >= len(was):
			r := riskHolders
			if is[i].Status == list.Granted {
				r = riskRegrant
			}

			d.note(r, id, phrase.New("status: %s → %s", phrase.Word(is[i-1].Status), periodText(is[i])))
		case was[i].Status != is[i].Status || was[i].Since != is[i].Since:
			d.note(riskDates, id, phrase.New("status: %s → %s", periodText(was[i]), periodText(is[i])))
		case was[i].Reason != is[i].Reason:
			d.note(routine, id, phrase.New("reason: %s → %s", was[i].Reason, is[i].Reason))
		}
	}

	if was, is := compromiseText(old), compromiseText(new); was.String() != is.String() {
		if old.LastTrustedIndex != nil {
			is = phrase.New("%s; it was: %s", is, was)
		}

		d.note(riskCompromise, id, is)
	}
}

func compromiseText(a *list.Anchor) phrase.Text {
	if a.LastTrustedIndex == nil {
		return phrase.New("key not compromised")
	}

	return phrase.New("key compromised since %s, last trusted log position %d", a.CompromisedSince, *a.LastTrustedIndex)
}

func (d *Difference) compareCoverage(id string, old, new list.Coverage) {
	if old.Kind != new.Kind || old.Since != new.Since {
		d.note(riskCoverage, id, phrase.New("status coverage: %s → %s", coverageMeaning(old), coverageMeaning(new)))
	}

	if old.Interval != new.Interval {
		if weakerInterval(old, new) {
			d.note(riskCoverage, id, phrase.New("%s; it was: %s", intervalChange(new.Interval), intervalText(old)))
		} else {
			d.note(routine, id, intervalChange(new.Interval))
		}
	}
}

// weakerInterval reports whether an authority may send no heartbeat for longer under new.
func weakerInterval(old, new list.Coverage) bool {
	return old.Interval != 0 && (new.Interval == 0 || new.Interval > old.Interval)
}

// coverageMeaning is coverageText for a reader who does not know the values of a trust list.
func coverageMeaning(c list.Coverage) phrase.Text {
	if c.Kind == list.CoverageLog {
		return phrase.New("revocations reported since %s", c.Since)
	}

	return phrase.New("revocations not reported")
}

func coverageText(c list.Coverage) phrase.Text {
	if c.Since.IsZero() {
		return phrase.New("%s", c.Kind)
	}

	return phrase.New("%s since %s", c.Kind, c.Since)
}

func intervalText(c list.Coverage) phrase.Text {
	if c.Interval == 0 {
		return phrase.New("no heartbeat interval")
	}

	return phrase.New("an issuer heartbeat every %d s", c.Interval)
}

// noteForeignCRLs notes and returns the addresses that c does not name. c may be nil.
func (d *Difference) noteForeignCRLs(id string, c *certs.Certificate, addresses []string) (foreign []string) {
	foreign = addresses
	if c != nil {
		foreign = without(addresses, c.CRLAddresses())
	}

	for _, address := range foreign {
		d.note(riskCRL, id, phrase.New("+ CRL address %s, which its certificate does not name", address))
	}

	return foreign
}

func rolesText(a *list.Anchor) string {
	roles := make([]string, len(a.Roles))
	for i, r := range a.Roles {
		roles[i] = string(r)
	}

	return strings.Join(roles, " ")
}
