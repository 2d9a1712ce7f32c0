package coordinator

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/cmd/internal/admin/sheet"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// PutTypes adds entries to the catalogue of the draft, or replaces those with the same codes. It
// changes all or nothing.
func (c *Coordinator) PutTypes(entries []national.CredentialType, now trust.Time) error {
	if err := c.CheckEditable(); err != nil {
		return err
	}

	draft := c.Draft
	draft.Catalogue = slices.Concat(entries, c.Draft.Catalogue)
	slices.SortStableFunc(draft.Catalogue, func(a, b national.CredentialType) int {
		return cmp.Compare(a.Code, b.Code)
	})

	draft.Catalogue = slices.CompactFunc(draft.Catalogue, func(a, b national.CredentialType) bool {
		return a.Code == b.Code
	})

	return c.saveDraft(draft, now)
}

// RemoveType removes an entry from the catalogue of the draft. That invalidates no credential.
func (c *Coordinator) RemoveType(code string, now trust.Time) error {
	if err := c.CheckEditable(); err != nil {
		return err
	}

	draft := c.Draft
	draft.Catalogue = nil
	for _, t := range c.Draft.Catalogue {
		if t.Code != code {
			draft.Catalogue = append(draft.Catalogue, t)
		}
	}

	return c.saveDraft(draft, now)
}

// typeColumns have the Chinese names of GB/T 36902, where it has the column.
var typeColumns = []sheet.Column{
	{EN: "code", ZH: "证照类型代码"},
	{EN: "name", ZH: "证照类型名称"},
	{EN: "defined-by", ZH: "证照定义机构"},
	{EN: "name-en", ZH: "英文名称", Optional: true},
	{EN: "sensitive", ZH: "敏感", Optional: true},
	{EN: "nationwide", ZH: "全国互认", Optional: true},
}

var yesOrNo = map[string]bool{
	"yes":   true,
	"y":     true,
	"true":  true,
	"1":     true,
	"是":     true,
	"no":    false,
	"n":     false,
	"false": false,
	"0":     false,
	"否":     false,
}

// maxFaults is the number of faulty rows that ReadTypes reports.
const maxFaults = 10

// ReadTypes parses a CSV file of credential types (docs/coordinate/routine.md). An empty or absent
// optional cell keeps the value that the type has in known, so that a ministry's plain table never
// removes the mark "sensitive". The error names the first faulty rows.
func ReadTypes(file []byte, known national.Catalogue) (entries []national.CredentialType, _ error) {
	rows, err := sheet.Read(file, typeColumns, 2*national.MaxCatalogueEntries)
	if err != nil {
		return nil, err
	}

	var faults []error
	first := map[string]int{}
	for _, row := range rows {
		if row.Empty() {
			continue
		}

		t, err := typeOfRow(row, known)
		if err == nil && first[t.Code] != 0 {
			err = fmt.Errorf("row %d has the same code", first[t.Code])
		}

		if err == nil {
			entries = append(entries, t)
			first[t.Code] = row.Number
		} else if len(faults) < maxFaults {
			faults = append(faults, fmt.Errorf("row %d: %w", row.Number, err))
		}
	}

	if len(faults) > 0 {
		return nil, errors.Join(faults...)
	}

	if len(entries) == 0 {
		return nil, errors.New("the spreadsheet has no credential types")
	}

	return entries, nil
}

func typeOfRow(row sheet.Row, known national.Catalogue) (national.CredentialType, error) {
	codes, err := row.Codes("code")
	if err != nil {
		return national.CredentialType{}, err
	}

	code := strings.Join(codes, " ")
	t, _ := known.Find(code)
	t.Code = code
	t.NameZH = row.Text("name")
	t.DefinedBy = row.Text("defined-by")
	t.NameEN = cmp.Or(row.Text("name-en"), t.NameEN)
	t.Kind = cmp.Or(row.Text("nationwide"), t.Kind)
	if cell := row.Text("sensitive"); cell != "" {
		var understood bool
		if t.Sensitive, understood = yesOrNo[strings.ToLower(cell)]; !understood {
			return t, fmt.Errorf("column sensitive: %.20q, want yes, no or nothing", cell)
		}
	}

	if strings.Contains(t.NameZH+t.DefinedBy, "??") {
		return t, fmt.Errorf(
			"column name: the spreadsheet program has changed it to %.40q; type it again and save as CSV UTF-8",
			t.NameZH,
		)
	}

	return t, t.Check()
}
