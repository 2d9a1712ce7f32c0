package enrol

import (
	"slices"
	"strings"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// A renewal that is listed in advance inherits the grants of that day. If the old anchor gains a type
// or format later, the successor needs it too, or those licences are turned away after the changeover.

// An extension proposes the missing types and formats of an old anchor for its listed successor.
type extension struct {
	row    *Row // the successor's row
	oldRow *Row // nil if the survey does not have the old certificate
	oldID  string
}

// extendSuccessors proposes the extensions for which the survey has the old or the new certificate.
func (b *rowBuilder) extendSuccessors() (extensions []extension) {
	rowsByID := map[string]*Row{}
	isSurveyed := map[trust.Digest]bool{}
	for _, row := range b.rows {
		if row.IsListed {
			rowsByID[row.ID] = row
			isSurveyed[row.Certificate.Digest()] = true
		}
	}

	isInSurvey := func(s *province.ListedSigner) bool { return isSurveyed[s.Certificate.Digest()] }
	plannedGrants := func(s *province.ListedSigner) (types, formats []string) {
		if row := rowsByID[s.ID]; row != nil {
			return row.Types, row.Formats
		}

		return s.CredentialTypes, s.Formats
	}

	for _, old := range b.signers.All() {
		successors := b.signers.FindListedSuccessors(old)
		isRetired := old.Certificate.NotAfter.Add(list.ExpiredReportPeriod) < b.now
		isAffected := isInSurvey(old) || slices.ContainsFunc(successors, isInSurvey)
		types, formats := plannedGrants(old)
		hasAllGrants := func(s *province.ListedSigner) bool {
			nextTypes, nextFormats := plannedGrants(s)
			return len(subtract(types, nextTypes))+len(subtract(formats, nextFormats)) == 0
		}
		if isRetired || !isAffected || slices.ContainsFunc(successors, hasAllGrants) {
			continue
		}

		for _, next := range successors {
			if rowsByID[next.ID] == nil {
				rowsByID[next.ID] = b.addListedRow(next)
			}

			row := rowsByID[next.ID]
			b.reviewExtension(row, old, next)
			row.Types = slices.Concat(row.Types, subtract(types, row.Types))
			row.Formats = slices.Concat(row.Formats, subtract(formats, row.Formats))
			if len(successors) > 1 {
				row.addRemark("several certificates could renew anchor %s; ask the authority which one does", old.ID)
			}

			extensions = append(extensions, extension{row, rowsByID[old.ID], old.ID})
		}
	}

	return extensions
}

func (b *rowBuilder) addListedRow(signer *province.ListedSigner) *Row {
	row := &Row{}
	row.Certificate = signer.Certificate
	row.copyTermsFrom(signer.Anchor)
	b.appendRow(row)
	b.applyRegister(row)
	return row
}

// reviewExtension adds a remark if a person must decide whether row, which lists next, gains the grants
// of old. It must be called before row gains them, and before reviewReports.
func (b *rowBuilder) reviewExtension(row *Row, old, next *province.ListedSigner) {
	missing := slices.Concat(subtract(old.CredentialTypes, row.Types), subtract(old.Formats, row.Formats))
	if len(missing) > 0 {
		row.addRemark("anchor %s already has %s; give consent unless that was left out here on purpose",
			old.ID, strings.Join(missing, " "))
	}

	match := b.signers.FindPredecessor(row.Certificate, old.Roles[0], old.Authority)
	isSoleMatch := match != nil && match.ID == old.ID && match.Rival == nil
	isInferred := isSoleMatch && match.MismatchErr == nil
	if !isInferred && next.RenewedID() == "" {
		row.addRemark("ask the authority whether this certificate renews anchor %s", old.ID)
	}

	b.renewals = append(b.renewals, &renewal{
		row:          row,
		match:        province.Predecessor{ListedSigner: old},
		predecessors: []*province.ListedSigner{old},
	})
}

// finish explains the extension, and withdraws its consent if the old anchor's row has none. It must
// be called after reviewRows.
func (e extension) finish() {
	e.row.addRemark("as the successor of anchor %s, this anchor needs the same types and formats", e.oldID)
	if e.oldRow != nil && !e.oldRow.HasConsent {
		e.row.HasConsent = false
	}
}

func subtract(values, excluded []string) []string {
	return slices.DeleteFunc(slices.Clone(values), func(v string) bool { return slices.Contains(excluded, v) })
}
