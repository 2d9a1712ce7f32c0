package enrol

import (
	"errors"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/node/base/sheet"
	"github.com/hutong-project/hutong/trust/crypto/certs"
	"github.com/hutong-project/hutong/trust/registry/national"
	"github.com/hutong-project/hutong/trust/registry/review"
)

// RegisterProfileDir is the folder for the connectors' profiles of an enrolment with a Register.
const RegisterProfileDir = "authorities"

var registerColumns = []sheet.Column{authorityColumn, {NameEN: "name", NameZH: "名称", Alias: "机构名称|机关名称|单位名称|机构全称"}}

// A Register is the province's own list of its authorities' credit codes and official names. Like a
// spreadsheet, it is a person's answer, so it must not come from the store whose samples it judges.
// The methods of a nil Register find nothing.
type Register struct {
	Name   string  // the file's name, after which the connectors' tokens are named; see ProgramSheet
	Unused []error // why rows choose nothing, in the order of the rows

	namesByCode map[string]string
}

type registerRow struct {
	number     int
	code, name string
	err        error
}

// ReadRegister reads the register in file, which was read from path. It fails if no row is usable.
func ReadRegister(path string, file []byte) (_ *Register, err error) {
	r := &Register{namesByCode: map[string]string{}}
	if r.Name, err = sheetNameOf(path); err != nil {
		return nil, err
	}

	records, err := sheet.Read(file, registerColumns, maxRows)
	if err != nil {
		return nil, err
	}

	var rows []*registerRow
	for _, record := range slices.DeleteFunc(records, sheet.Row.IsEmpty) {
		row := &registerRow{number: record.Number, name: record.Text("name")}
		if row.code, row.err = readAuthority(record); row.err == nil {
			row.err = national.CheckText("name", row.name)
		}

		rows = append(rows, row)
	}

	// Names that differ only in spaces or character width would look the same to a clerk.
	codeOf := func(row *registerRow) string { return row.code }
	nameOf := func(row *registerRow) string { return sheet.Compact(row.name) }
	rejectConflicts(rows, codeOf, nameOf, func(other int) error {
		return fmt.Errorf("row %d has the same code with a different name", other)
	})
	rejectConflicts(rows, nameOf, codeOf, func(other int) error {
		return fmt.Errorf("row %d has the same name with a different code", other)
	})

	for _, row := range rows {
		if row.err != nil {
			r.Unused = append(r.Unused, fmt.Errorf("row %d of the register chooses nothing: %w", row.number, row.err))
		} else if r.namesByCode[row.code] == "" {
			r.namesByCode[row.code] = row.name
		}
	}

	if len(r.namesByCode) == 0 {
		return nil, errors.Join(append(r.Unused[:min(len(r.Unused), 3)], errEmptyRegister)...)
	}

	return r, nil
}

var errEmptyRegister = errors.New("the register has no usable row; give each authority one row with its credit code and its full official name")

// rejectConflicts gives an error to every row whose key also occurs with a different value. A row that
// is unusable itself still counts, because its name may be that of a namesake.
func rejectConflicts(rows []*registerRow, keyOf, valueOf func(*registerRow) string, newError func(other int) error) {
	firstByKey := map[string]*registerRow{}
	rivalByKey := map[string]*registerRow{} // the first row that contradicts the first
	for _, row := range rows {
		key := keyOf(row)
		if first := firstByKey[key]; first == nil {
			firstByKey[key] = row
		} else if rivalByKey[key] == nil && valueOf(first) != valueOf(row) {
			rivalByKey[key] = row
		}
	}

	for _, row := range rows {
		other := rivalByKey[keyOf(row)]
		if other == nil || row.err != nil {
			continue
		}

		if valueOf(other) == valueOf(row) {
			other = firstByKey[keyOf(row)]
		}

		row.err = newError(other.number)
	}
}

// Count returns the number of authorities.
func (r *Register) Count() int { return len(r.namesByCode) }

// NameOf returns the official name of the authority with a credit code, or "".
func (r *Register) NameOf(code string) string {
	if r == nil {
		return ""
	}

	return r.namesByCode[code]
}

// identifies reports whether cert is a registered authority's own: a CA has certified the authority's
// code in it, or else it has exactly the authority's name and no other code. InstitutionName would
// also match the authority's employees.
func (r *Register) identifies(cert *certs.Certificate, authority string) bool {
	name := r.NameOf(authority)
	owner := review.OwnerOf(cert)
	if name == "" || (owner.Code != "" && !owner.MatchesAuthority(authority)) {
		return false
	}

	return owner.IsCertified || cert.OwnerName() == name
}

// applyRegister marks the row of an issuer that the register vouches for. The row then gets no remark
// about its code, but any other remark still leaves it to a person.
//
// A person has already decided whose a listed certificate is. That covers further types only if the
// anchor has some, because one without may be an employee's or a holder's additional signature.
func (b *rowBuilder) applyRegister(row *Row) {
	if !row.IsIssuer() || !row.ChainsToRoot || b.register.NameOf(row.Authority) == "" {
		return
	}

	isListedIssuer := row.IsListed && len(row.listedAnchor.CredentialTypes) > 0
	row.IsRegistered = isListedIssuer || b.register.identifies(row.Certificate, row.Authority)
	if row.IsRegistered && row.HasOpenAuthority() {
		row.Name = b.register.NameOf(row.Authority)
	}
}

// selectRegistered returns the entries that the register chooses: the issuers that it vouches for and
// that no remark speaks against, and likewise the makers of their seals.
func selectRegistered(rows []*Row) (entries []*Row) {
	isChosen := map[*Row]bool{}
	for _, row := range rows {
		if !row.IsRegistered || !row.HasConsent {
			continue
		}

		isChosen[row] = true
		for _, needed := range row.Needs {
			isChosen[needed] = needed.HasConsent
		}
	}

	for _, row := range rows {
		if isChosen[row] && row.Number > 0 {
			entries = append(entries, row)
		}
	}

	return entries
}

// AuthoritiesWithoutSigner returns the sorted names of the register's authorities that have no issuer, either in the
// draft or in the choice. There must be a register.
func (c *Choice) AuthoritiesWithoutSigner() (names []string) {
	isChosen := map[string]bool{}
	for _, row := range c.Rows {
		if row.IsIssuer() && row.Err == nil {
			isChosen[row.Authority] = true
		}
	}

	for code, name := range c.menu.Register.namesByCode {
		if !isChosen[code] && c.menu.ListedName(code) == "" {
			names = append(names, name)
		}
	}

	slices.Sort(names)
	return names
}
