package parse

import (
	"slices"

	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A row of the source with a 证照标识 implies a row for each lower version. Package statement has
// the rules. Implied rows are compared with the log like any other, so a crash or a lost batch
// cannot leave a version behind.

// emitWithImpliedRows calls visit with r, which is the row about a licence, and with the rows that
// r implies. It sets r.VersionSubjects.
func (p *parser) emitWithImpliedRows(r *rules.Row, visit func(rules.Row) error) error {
	// Superseding is final, so a row whose own status is unknown implies nothing.
	hasLowerVersions := r.Version > 1 && r.Key.Kind() == statuslog.KindCredential
	if !hasLowerVersions || r.Flaw.LeavesStatusUnknown() {
		return visit(*r)
	}

	var impliedRows []rules.Row
	nowWithSkew := trust.TimeOf(p.now) + rules.MaxClockSkew
	for _, name := range statement.SupersededVersions(r.Name, r.Status, r.EffectiveAt, nowWithSkew) {
		lowerRow := rules.Row{
			Name:                   name,
			Status:                 statuslog.StatusSuperseded,
			EffectiveAt:            r.EffectiveAt,
			StatusChangedAt:        r.StatusChangedAt,
			ExpiryChangedAt:        r.ExpiryChangedAt,
			ImpliedByHigherVersion: true,
		}
		subject, err := p.resolveIdentifier(&lowerRow)
		if err != nil {
			return err
		}

		lowerRow.Key = rules.NewRowKey(statuslog.KindCredential, subject)
		lowerRow.Flaw = 0 // the flaw is reported for r
		if p.logView == nil || !p.logView.IsSupersessionUndone(&lowerRow, r) {
			impliedRows = append(impliedRows, lowerRow)
		}
	}

	if r.Status == statuslog.StatusValid && impliedRows != nil {
		setVersionSubjects(r, impliedRows)
	}

	for _, lowerRow := range impliedRows {
		if err := visit(lowerRow); err != nil {
			return err
		}
	}

	return visit(*r)
}

// setVersionSubjects gives r and its nearest lower versions, as far back as readers look, the subjects of them all.
// lowerRows starts with the highest version.
func setVersionSubjects(r *rules.Row, lowerRows []rules.Row) {
	nearestRows := lowerRows[:min(len(lowerRows), statement.MaxLookBackVersions)]
	r.VersionSubjects = slices.Clone(r.AllSubjects())
	for i := range nearestRows {
		r.VersionSubjects = append(r.VersionSubjects, nearestRows[i].AllSubjects()...)
	}

	for i := range nearestRows {
		nearestRows[i].VersionSubjects = r.VersionSubjects
	}
}
