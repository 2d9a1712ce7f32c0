package review

import (
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// An addition is a new anchor.
type addition struct {
	*list.Anchor
	certificate *certs.Certificate // nil if it is unreadable
	dangerous   bool               // a change with a risk names it
}

// An anchorIndex finds the anchors of the earlier list that a new one resembles.
type anchorIndex struct {
	byID        map[string]*list.Anchor
	byAuthority map[string][]*list.Anchor
	stopped     map[trust.KeyID]string // the ID of a suspended, withdrawn or compromised anchor, by its key
}

func indexAnchors(anchors []list.Anchor) anchorIndex {
	x := anchorIndex{map[string]*list.Anchor{}, map[string][]*list.Anchor{}, map[trust.KeyID]string{}}
	for i := range anchors {
		a := &anchors[i]
		x.byID[a.ID] = a
		x.byAuthority[a.Authority] = append(x.byAuthority[a.Authority], a)
		if a.Status == list.Granted && a.CompromisedSince.IsZero() {
			continue
		}

		if c, err := certs.Parse(a.Certificate); err == nil {
			x.stopped[c.CanonicalKeyID()] = a.ID
		}
	}

	return x
}

// add notes a new anchor and its risks. A grant that starts in the past is none by itself: it
// covers existing licences.
func (d *Difference) add(a *list.Anchor, listed anchorIndex) {
	before := len(d.changes)
	c, _ := certs.Parse(a.Certificate) // the review warns that nodes reject an anchor without one
	if c != nil {
		// a CA is listed for the authority that relies on it
		if owner := OwnerOf(c); !c.IsCA && owner.Code != "" && !owner.Is(a.Authority) {
			d.note(
				riskOtherAuthority,
				a.ID,
				phrase.New("is listed as %s, but its certificate names %s", a.Authority, owner.Code),
			)
		}

		if id := listed.stopped[c.CanonicalKeyID()]; id != "" {
			d.note(riskRegrant, a.ID, phrase.New("has the key of anchor %s", id))
		}
	}

	d.note(riskVouching, a.ID, phrase.DiffSets("subject", nil, a.Subjects)...)
	d.noteForeignCRLs(a.ID, c, a.CRLs)
	if a.HasRole(list.RoleTimestamp) {
		d.note(riskTimeStamp, a.ID, phrase.New("is new"))
	}

	if siblings := listed.byAuthority[a.Authority]; len(siblings) > 0 {
		d.compareSiblings(a, siblings)
	}

	d.added = append(d.added, addition{a, c, len(d.changes) > before})
}

// compareSiblings notes what a new anchor changes for an authority that has others. Statuses belong
// to the authority, so the keys of any of its anchors count for the credentials of all.
func (d *Difference) compareSiblings(a *list.Anchor, siblings []*list.Anchor) {
	d.note(riskStatusSigner, a.ID, phrase.DiffSets("status key", nil, keyIDs(a.StatusKeys))...)
	operated := func(a *list.Anchor) bool { return a.StatusSigner == list.SignerOperator }
	if operated(a) && !slices.ContainsFunc(siblings, operated) {
		d.note(riskStatusSigner, a.ID, signerChange(list.SignerSelf, list.SignerOperator))
	}

	if !a.MayIssueAny() {
		return
	}

	d.note(riskFurtherCertificate, a.ID, phrase.New("is new"))
	weaker := func(old *list.Anchor) bool {
		was := old.StatusCoverage
		is := a.StatusCoverage
		return (was.Kind == list.CoverageLog && is.Kind != was.Kind) || weakerInterval(was, is)
	}

	if i := slices.IndexFunc(siblings, weaker); i >= 0 && a.HasRole(list.RoleIssuer) {
		d.compareCoverage(a.ID, siblings[i].StatusCoverage, a.StatusCoverage)
	}
}

// describe returns everything about the anchor.
func (a addition) describe() []phrase.Text {
	terms := phrase.Join(slices.Concat(a.grants(), a.standing(), a.keysAndAddresses())...)
	head := phrase.New("+ anchor %s: %s (%s), %s", a.ID, a.Name, a.Authority, terms)

	return append([]phrase.Text{head}, a.certificateLines()...)
}

// standing describes the periods of status, and a compromise.
func (a addition) standing() (lines []phrase.Text) {
	for _, p := range periodsOf(a.Anchor) {
		lines = append(lines, periodText(p))
	}

	if a.LastTrustedIndex != nil {
		lines = append(lines, compromiseText(a.Anchor))
	}

	return lines
}

// wasEverStopped reports whether the anchor is or was suspended, withdrawn or compromised.
func (a addition) wasEverStopped() bool {
	return len(a.History) > 0 || a.Status != list.Granted || a.LastTrustedIndex != nil
}

func (a addition) keysAndAddresses() []phrase.Text {
	return slices.Concat(
		phrase.DiffSets("subject", nil, a.Subjects),
		phrase.DiffSets("status key", nil, keyIDs(a.StatusKeys)),
		phrase.DiffSets("CRL address", nil, a.CRLs),
	)
}

func (a addition) certificateLines() (lines []phrase.Text) {
	if c := a.certificate; c != nil {
		lines = append(
			lines,
			phrase.New("  certificate of %s, from %s to %s", c.SubjectText, day(c.NotBefore), day(c.NotAfter)),
		)
	}

	return append(lines, phrase.New("  SM3 %s", sm3.Sum(a.Certificate)))
}

// grants describes the roles, and what the anchor may issue and say about statuses.
func (a addition) grants() []phrase.Text {
	parts := []phrase.Text{phrase.New("with role %s", rolesText(a.Anchor))}
	types := strings.Join(a.CredentialTypes, " ")
	if a.HasRole(list.RoleCopyMaker) {
		parts = append(parts, phrase.New("only copies of %s", types))
	} else if types != "" {
		parts = append(parts, phrase.New("types %s, formats %s", types, strings.Join(a.Formats, " ")))
	}

	if a.statesStatuses() {
		parts = append(
			parts,
			phrase.New("statuses signed by %s, coverage %s", a.StatusSigner, coverageText(a.StatusCoverage)),
		)
	}

	if a.StatusCoverage.Interval != 0 {
		parts = append(parts, intervalText(a.StatusCoverage))
	}

	return parts
}

// statesStatuses reports whether the anchor's signer and coverage have any effect.
func (a addition) statesStatuses() bool {
	return (a.HasRole(list.RoleIssuer) && len(a.CredentialTypes) > 0) ||
		a.StatusSigner != list.SignerSelf ||
		a.StatusCoverage.Kind != list.CoverageNone
}

// day returns the date of t in Beijing.
func day(t trust.Time) string { return t.Std().In(trust.ChinaZone).Format("2006-01-02") }
