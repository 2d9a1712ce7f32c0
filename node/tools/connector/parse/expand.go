package parse

import (
	"slices"

	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential/identifier"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// A source row that names a sealed file becomes one row for each signed range. These rows follow
// the same rules as any licence. In addition, the last range of a valid row is affirmed, and an
// earlier range that was affirmed before is restricted to the row's terms.

// expandRow calls visit with each row that results from one source row and its file, which is nil
// if the source row names none. It returns the errors of parse and visit.
func (p *parser) expandRow(sourceRow *source.Row, file *sealedFile, visit func(rules.Row) error) error {
	if file != nil && file.identifier != "" {
		return p.expandIdentifiedFile(sourceRow, file.identifier, visit)
	}

	licenceRow, err := p.emitLicenceRows(sourceRow, file != nil, visit)
	if err != nil {
		return err
	}

	if file == nil {
		return nil
	}

	return p.emitFileRows(sourceRow, file, &licenceRow, visit)
}

// emitFileRows calls visit with a row for each signed range of file, linked to licenceRow. A file without a range
// causes no event, but gets one row for the report.
func (p *parser) emitFileRows(
	sourceRow *source.Row,
	file *sealedFile,
	licenceRow *rules.Row,
	visit func(rules.Row) error,
) error {
	ranges := file.Ranges
	status, _ := p.parseStatus(sourceRow)
	if status != statuslog.StatusValid {
		ranges = unionDigests(file.seenRanges, ranges) // a file that was replaced is still in somebody's hands
	}

	if len(ranges) == 0 {
		r, err := p.parseUnusableFile(sourceRow, file)
		if err != nil {
			return err
		}

		return visit(r)
	}

	for _, digest := range ranges {
		r, err := p.parse(sourceRow, func(_ *source.Row, r *rules.Row) error {
			p.fillRangeRow(file, digest, licenceRow, r)
			return nil
		})
		if err != nil {
			return err
		}

		if file.expiresBefore(&r) {
			r.AddFlaw(rules.ProblemFileExpiry)
		}

		if err := visit(r); err != nil {
			return err
		}
	}

	return nil
}

// parseUnusableFile returns the row that reports a file without a signed range.
func (p *parser) parseUnusableFile(sourceRow *source.Row, file *sealedFile) (rules.Row, error) {
	setKeyAndName := func(_ *source.Row, r *rules.Row) error {
		r.Name = file.name
		r.Flaw = file.flaw
		markUnnamed(r, sourceRow)

		awaitsEnrolment, err := p.awaitsEnrolment(file)
		r.SetUnlistedSigner(awaitsEnrolment)
		return err
	}

	return p.parse(sourceRow, setKeyAndName)
}

// awaitsEnrolment reports whether a file cannot pass until its signer is enrolled and the authority
// affirms it. That is not true of a different authority's file, which that authority may have affirmed.
func (p *parser) awaitsEnrolment(file *sealedFile) (bool, error) {
	if file.unlistedSigner == nil {
		return false, nil
	}

	code := file.unlistedSigner.OrganizationCode()
	if code == "" || code == p.authority.Authority {
		return true, nil
	}

	isOtherAuthority, err := p.isListed(code)
	return !isOtherAuthority, err
}

// expandIdentifiedFile is expandRow for a file that contains the identifier id. Verifiers look the
// file up by that identifier, whatever the row calls the licence. So the source row is expanded as if it had no
// file: under its own name if it has one, and under id if that is different.
func (p *parser) expandIdentifiedFile(sourceRow *source.Row, id string, visit func(rules.Row) error) error {
	visit, err := p.withStops(sourceRow, visit) // an officer may have acted against the licence's other name
	if err != nil {
		return err
	}

	rowIdentifier := sourceRow.Fields[source.ColumnIdentifier]
	if namesLicence(sourceRow) {
		if err := p.expandRow(sourceRow, nil, visit); err != nil {
			return err
		}
	}

	if identifier.Canonical(rowIdentifier) == identifier.Canonical(id) {
		return nil
	}

	if _, _, err := identifier.ParseLicence(identifier.Canonical(id)); err != nil {
		id = identifier.VerbatimPrefix + id // it is not a typing mistake in the table
	}

	identifiedRow := *sourceRow
	identifiedRow.Fields[source.ColumnIdentifier] = id
	return p.expandRow(&identifiedRow, nil, visit)
}

// emitLicenceRows calls visit with the rows about the licence of sourceRow, as opposed to its file.
// It returns the row to which the file is linked: the licence's, or else its key's. That is zero if sourceRow names
// only a file.
func (p *parser) emitLicenceRows(
	sourceRow *source.Row,
	hasFile bool,
	visit func(rules.Row) error,
) (licenceRow rules.Row, err error) {
	fields := &sourceRow.Fields

	// The key keeps its row even if the licence has an identifier, because older files may still be
	// linked to the key.
	var keyRow rules.Row
	if hasFile && isUsableLicenceKey(fields[source.ColumnLicenceKey]) {
		if keyRow, err = p.parseLicenceKey(sourceRow); err != nil {
			return rules.Row{}, err
		}

		// A final status concerns only this file. It must not count as the table having shown an
		// officer's suspension of the key, because it may be held and then taken back.
		if !keyRow.Status.IsFinal() {
			if err := visit(keyRow); err != nil {
				return rules.Row{}, err
			}
		}
	}

	if hasFile && !namesLicence(sourceRow) {
		return keyRow, nil
	}

	if licenceRow, err = p.parse(sourceRow, p.setKeyAndName); err != nil {
		return rules.Row{}, err
	}

	hasUsableIdentifier := fields[source.ColumnIdentifier] != "" && licenceRow.Key.Kind() == statuslog.KindCredential
	licenceRow.HasLinkedFile = hasFile && hasUsableIdentifier
	if err := p.emitWithImpliedRows(&licenceRow, visit); err != nil {
		return rules.Row{}, err
	}

	licenceRow.ReplacedKeySubject = keyRow.Key.Subject() // only the file's rows store it
	return licenceRow, nil
}

// fillRangeRow makes r the row about one range of a file. As for an identifier, the row's key is
// the subject under the oldest subject key.
func (p *parser) fillRangeRow(file *sealedFile, digest trust.Digest, licenceRow, r *rules.Row) {
	isLinkedToLicence := licenceRow.Key.Kind() == statuslog.KindCredential
	if isLinkedToLicence {
		r.LicenceSubjects = licenceRow.AllSubjects()
		r.UsesLicenceKey = licenceRow.UsesLicenceKey
		r.ReplacedKeySubject = licenceRow.ReplacedKeySubject
		r.Version = licenceRow.Version
		r.VersionSubjects = licenceRow.VersionSubjects
	}

	r.RangeDigest = digest
	r.Subjects = p.rangeSubjects(digest)
	r.Name = file.name
	oldestSubject := r.Subjects[len(p.subjectKeys)-1]
	r.Key = rules.NewRowKey(statuslog.KindFile, oldestSubject)
	r.AffirmsFile = file.Whole && digest == file.Ranges[len(file.Ranges)-1] // only the last range covers the file
	if file.isMissingOrAltered {
		r.Flaw = rules.ProblemBadFile
	} else if r.LicenceSubjects == nil { // the next copy of the file would escape an officer's revocation
		r.Flaw = rules.ProblemNoKey
	}

	if r.AffirmsFile {
		for _, earlierRange := range slices.Backward(file.Ranges[:len(file.Ranges)-1]) {
			r.EarlierRangeSubjects = append(r.EarlierRangeSubjects, p.rangeSubjects(earlierRange)...)
		}
	}
}

// rangeSubjects returns the subject of a signed range under each subject key, the oldest key last.
func (p *parser) rangeSubjects(d trust.Digest) (subjects []trust.Subject) {
	for _, k := range p.subjectKeys {
		subjects = append(subjects, k.FileSubject(d))
	}

	return subjects
}
