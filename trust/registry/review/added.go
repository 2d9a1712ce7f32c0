package review

import (
	"slices"
	"strings"
	"sync"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// An addedAnchor is an anchor that only the new list has.
type addedAnchor struct {
	*list.Anchor
	certificate *certs.Certificate // nil if it is unreadable
	isDangerous bool               // a risky change refers to this anchor
	predecessor *certs.Certificate // set only for a routine renewal; see RecognizeSuccessors
}

// An anchorIndex finds the anchors of the earlier list that a new anchor resembles.
type anchorIndex struct {
	byID        map[string]*list.Anchor
	byAuthority map[string][]*list.Anchor
	// inactiveIDsByKey returns the suspended, withdrawn or compromised anchors. It parses their
	// certificates when it is first called.
	inactiveIDsByKey func() map[trust.KeyID]string
}

func indexAnchors(anchors []list.Anchor) anchorIndex {
	index := anchorIndex{
		byID:             make(map[string]*list.Anchor, len(anchors)),
		byAuthority:      map[string][]*list.Anchor{},
		inactiveIDsByKey: sync.OnceValue(func() map[trust.KeyID]string { return indexInactiveAnchors(anchors) }),
	}
	for i := range anchors {
		a := &anchors[i]
		index.byID[a.ID] = a
		index.byAuthority[a.Authority] = append(index.byAuthority[a.Authority], a)
	}

	return index
}

func indexInactiveAnchors(anchors []list.Anchor) map[trust.KeyID]string {
	idsByKey := map[trust.KeyID]string{}
	for i := range anchors {
		a := &anchors[i]
		if a.Status == list.Granted && a.CompromisedSince.IsZero() {
			continue
		}

		if c, err := certs.Parse(a.Certificate); err == nil {
			idsByKey[c.CanonicalKeyID()] = a.ID
		}
	}

	return idsByKey
}

// recordNewAnchor records a new anchor and its risks. A grant that starts in the past is not a risk
// in itself, because it covers existing licences.
func (d *Difference) recordNewAnchor(anchor *list.Anchor, oldIndex anchorIndex) {
	prevChangeCount := len(d.changes)
	// The review warns that nodes reject an anchor with an unreadable certificate.
	cert, _ := certs.Parse(anchor.Certificate)
	if cert != nil {
		// A CA is exempt, because it is listed for the authority that relies on it.
		if owner := OwnerOf(cert); !cert.IsCA && owner.Code != "" && !owner.MatchesAuthority(anchor.Authority) {
			d.recordChange(
				riskAuthorityMismatch,
				anchor.ID,
				phrase.New("is listed as %s, but its certificate names %s", anchor.Authority, owner.Code),
			)
		}

		if id := oldIndex.inactiveIDsByKey()[cert.CanonicalKeyID()]; id != "" {
			d.recordChange(riskRegrant, anchor.ID, phrase.New("has the key of anchor %s", id))
		}
	}

	if anchor.Single {
		d.recordChange(riskSingleSigner, anchor.ID, describeSingleSigner(anchor))
	}

	d.recordChange(riskCASubjects, anchor.ID, phrase.DiffSets("subject", nil, anchor.Subjects)...)
	d.recordForeignCRLs(anchor.ID, cert, anchor.CRLs)
	if anchor.HasRole(list.RoleTimestamp) {
		d.recordChange(riskTimestamp, anchor.ID, phrase.New("is new"))
	}

	if siblings := oldIndex.byAuthority[anchor.Authority]; len(siblings) > 0 {
		d.compareWithSameAuthority(anchor, siblings)
	}

	d.addedAnchors = append(d.addedAnchors, addedAnchor{
		Anchor:      anchor,
		certificate: cert,
		isDangerous: len(d.changes) > prevChangeCount,
	})
}

// compareWithSameAuthority records what a new anchor changes for an authority that already has
// anchors. Statuses belong to the authority, so the status keys of any of its anchors count for the
// credentials of all of them.
func (d *Difference) compareWithSameAuthority(anchor *list.Anchor, siblings []*list.Anchor) {
	d.recordChange(
		riskStatusSigner,
		anchor.ID,
		phrase.DiffSets("status key", nil, describeStatusKeys(anchor.StatusKeys))...)
	isOperatorSigned := func(a *list.Anchor) bool { return a.StatusSigner == list.SignerOperator }
	if isOperatorSigned(anchor) && !slices.ContainsFunc(siblings, isOperatorSigned) {
		d.recordChange(riskStatusSigner, anchor.ID, describeSignerChange(list.SignerSelf, list.SignerOperator))
	}

	if !anchor.MayIssueAny() {
		return
	}

	d.recordChange(riskAdditionalCertificate, anchor.ID, phrase.New("is new"))
	isWeakerThan := func(old *list.Anchor) bool {
		oldCoverage := old.StatusCoverage
		newCoverage := anchor.StatusCoverage
		return (oldCoverage.Kind == list.CoverageLog && newCoverage.Kind != oldCoverage.Kind) ||
			isWeakerInterval(oldCoverage, newCoverage) || isWeakerPositive(oldCoverage, newCoverage)
	}

	if i := slices.IndexFunc(siblings, isWeakerThan); i >= 0 && anchor.HasRole(list.RoleIssuer) {
		d.compareCoverage(anchor.ID, siblings[i].StatusCoverage, anchor.StatusCoverage)
	}
}

// describe returns a full description of the anchor.
func (a addedAnchor) describe() []phrase.Text {
	details := phrase.Join(slices.Concat(a.grantLines(), a.statusLines(), a.keyAndAddressLines())...)
	headline := phrase.New("+ anchor %s: %s (%s), %s", a.ID, a.Name, a.Authority, details)

	return append([]phrase.Text{headline}, a.certificateLines()...)
}

// statusLines describes the anchor's status periods and any compromise.
func (a addedAnchor) statusLines() (lines []phrase.Text) {
	for _, p := range periodsOf(a.Anchor) {
		lines = append(lines, periodText(p))
	}

	if a.LastTrustedIndex != nil {
		lines = append(lines, compromiseText(a.Anchor))
	}

	return lines
}

// wasEverInactive reports whether the anchor is or was suspended, withdrawn or compromised.
func (a addedAnchor) wasEverInactive() bool {
	return len(a.History) > 0 || a.Status != list.Granted || a.LastTrustedIndex != nil
}

func (a addedAnchor) keyAndAddressLines() []phrase.Text {
	return slices.Concat(
		phrase.DiffSets("subject", nil, a.Subjects),
		phrase.DiffSets("status key", nil, describeStatusKeys(a.StatusKeys)),
		phrase.DiffSets("CRL address", nil, a.CRLs),
	)
}

func (a addedAnchor) certificateLines() (lines []phrase.Text) {
	if c := a.certificate; c != nil {
		lines = append(
			lines,
			phrase.New("  certificate of %s, from %s to %s",
				c.SubjectText, formatDate(c.NotBefore), formatDate(c.NotAfter)),
		)
	}

	return append(lines, phrase.New("  SM3 %s", sm3.Sum(a.Certificate)))
}

// grantLines describes the roles, and what the anchor may issue and say about statuses.
func (a addedAnchor) grantLines() []phrase.Text {
	parts := []phrase.Text{phrase.New("with role %s", rolesText(a.Anchor))}
	types := strings.Join(a.CredentialTypes, " ")
	if a.HasRole(list.RoleCopyMaker) {
		parts = append(parts, phrase.New("only copies of %s", types))
	} else if types != "" {
		parts = append(parts, phrase.New("types %s, formats %s", types, strings.Join(a.Formats, " ")))
	}

	if a.reportsStatuses() {
		parts = append(
			parts,
			phrase.New("statuses signed by %s, coverage %s",
				phrase.TermOf("signer", a.StatusSigner), coverageText(a.StatusCoverage)),
		)
	}

	if a.StatusCoverage.Interval != 0 {
		parts = append(parts, intervalText(a.StatusCoverage))
	}

	if !a.StatusCoverage.PositiveSince.IsZero() {
		parts = append(parts, positiveText(a.StatusCoverage))
	}

	return parts
}

// reportsStatuses reports whether the anchor's signer and coverage have any effect.
func (a addedAnchor) reportsStatuses() bool {
	return (a.HasRole(list.RoleIssuer) && len(a.CredentialTypes) > 0) ||
		a.StatusSigner != list.SignerSelf ||
		a.StatusCoverage.Kind != list.CoverageNone
}

// formatDate returns the date of t in Beijing.
func formatDate(t trust.Time) string { return t.Std().In(trust.ChinaZone).Format("2006-01-02") }
