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

// emitWithImpliedRows calls visit with a superseded row for each lower version of the licence in r, and then with r.
// If r is valid, it sets r.VersionSubjects.
func (p *parser) emitWithImpliedRows(r *rules.Row, visit func(rules.Row) error) error {
	impliedRows, err := p.impliedRows(r)
	if err != nil {
		return err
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

// impliedRows returns a row for each version that r supersedes, the highest first. It leaves out a version whose
// supersession has been undone in the log.
func (p *parser) impliedRows(r *rules.Row) (rows []rules.Row, _ error) {
	// Superseding is final, so a row whose own status is unknown implies nothing.
	hasLowerVersions := r.Version > 1 && r.Key.Kind() == statuslog.KindCredential
	if !hasLowerVersions || r.Flaw.LeavesStatusUnknown() {
		return nil, nil
	}

	nowWithSkew := trust.TimeOf(p.now) + rules.MaxClockSkew
	for _, name := range statement.SupersededVersions(r.Name, r.Status, r.EffectiveAt, nowWithSkew) {
		lowerRow, err := p.newSupersededRow(name, r)
		if err != nil {
			return nil, err
		}

		isUndone := p.logView != nil && p.logView.IsSupersessionUndone(&lowerRow, r)
		if !isUndone {
			rows = append(rows, lowerRow)
		}
	}

	return rows, nil
}

// newSupersededRow returns the row for the identifier name, with the times of the version that supersedes it.
func (p *parser) newSupersededRow(name string, higherRow *rules.Row) (rules.Row, error) {
	r := rules.Row{
		Name:                   name,
		Status:                 statuslog.StatusSuperseded,
		EffectiveAt:            higherRow.EffectiveAt,
		StatusChangedAt:        higherRow.StatusChangedAt,
		ExpiryChangedAt:        higherRow.ExpiryChangedAt,
		ImpliedByHigherVersion: true,
	}
	subject, err := p.resolveIdentifier(&r)
	r.Key = rules.NewRowKey(statuslog.KindCredential, subject)
	r.Flaw = 0 // resolveIdentifier may have set one, which is reported for higherRow
	return r, err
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
