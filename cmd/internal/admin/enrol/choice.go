package enrol

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/review"
)

// A Pick is an entry of a Menu that the operator has chosen.
type Pick struct {
	Entry *Row
	// IsNamed is true if the answer had the entry's number or fingerprint, and not only Proposed.
	IsNamed bool
	// IsPlatform is true if the answer had the entry's fingerprint, and its authority is in the register.
	IsPlatform bool
	// Code and Name replace the authority of a row for which HasOpenAuthority is true, unless they are
	// empty.
	Code, Name string
}

// HasOpenAuthority reports whether the operator may say which authority the row belongs to. A listed
// anchor and its renewal keep their authority.
func (r *Row) HasOpenAuthority() bool { return r.IsIssuer() && !r.IsListed && r.Renews == "" }

// A Choice is what an answer to a Menu enrols.
type Choice struct {
	// Rows has copies of the chosen entries, of the seal makers and CAs that come with them, and of the
	// routine renewals.
	Rows []*Row

	menu         *Menu
	rowsByNumber map[int]*Row // several entries may share a row; see addPick
	isPicked     map[*Row]bool
}

// Choose returns the choice that consists of picks, which may be empty, and of what the register
// chooses. It does not change the menu.
func (m *Menu) Choose(picks []Pick) *Choice {
	c := &Choice{menu: m, rowsByNumber: map[int]*Row{}, isPicked: map[*Row]bool{}}
	rowsByAnchor := map[renewalID]*Row{}
	for _, pick := range picks {
		c.isPicked[c.addPick(pick, rowsByAnchor)] = true
	}

	for _, entry := range m.Registered {
		if c.rowsByNumber[entry.Number] == nil {
			c.addPick(Pick{Entry: entry}, rowsByAnchor)
		}
	}

	for _, pick := range picks {
		c.addNeededRows(pick.Entry, pick.IsNamed)
	}

	for _, entry := range m.Registered {
		c.addNeededRows(entry, false)
	}

	for _, renewal := range m.Routine {
		c.Rows = append(c.Rows, copyForImport(renewal))
	}

	return c
}

func copyForImport(original *Row) *Row {
	row := *original
	row.Err = nil
	row.AllowSingle = !row.ChainsToRoot
	return &row
}

// addPick adds and returns the row of a pick. A certificate appears twice in the menu if only some of its
// samples name the authority. The first row then gains the grants of the second.
func (c *Choice) addPick(pick Pick, rowsByAnchor map[renewalID]*Row) *Row {
	row := copyForImport(pick.Entry)
	row.IsPlatform = pick.IsPlatform
	row.Name = cmp.Or(pick.Name, row.Name)
	if pick.Code != "" {
		row.Authority = pick.Code
		row.ID = province.ProposeAnchorID(pick.Code, row.Certificate)
		row.IsAuthorityConfirmed = true
		row.IsRegistered = false // the register has vouched for a different authority
		row.HasProposedTerms = true
	}

	anchor := renewalID{row.Certificate.Digest(), row.ID}
	first := rowsByAnchor[anchor]
	if first == nil || row.ID == "" { // the renewal of a platform has no id
		rowsByAnchor[anchor] = row
		c.Rows = append(c.Rows, row)
		c.rowsByNumber[row.Number] = row
		return row
	}

	union := func(a, b []string) []string { return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b)))) }
	first.Types = union(first.Types, row.Types)
	first.Formats = union(first.Formats, row.Formats)
	c.rowsByNumber[row.Number] = first
	return first
}

// addNeededRows adds the CAs and seal makers of a chosen row. A seal maker comes only with a signer
// that the operator has named, so the word Proposed brings none that is not proposed itself.
func (c *Choice) addNeededRows(row *Row, isNamed bool) {
	for _, needed := range row.Needs {
		isEntry := needed.Number > 0
		if !isEntry || c.rowsByNumber[needed.Number] != nil || !c.menu.CanChoose(needed) {
			continue
		}

		if !needed.ChainsToRoot && !c.menu.BringsMakersWithoutChain {
			continue // anybody can make such a certificate
		}

		if isNamed || needed.isCA() {
			neededCopy := copyForImport(needed)
			c.Rows = append(c.Rows, neededCopy)
			c.rowsByNumber[needed.Number] = neededCopy
			c.addNeededRows(needed, isNamed)
		}
	}
}

// ForcePicks sets Force for the rows that the operator picked, but not for those that come with them.
func (c *Choice) ForcePicks() {
	for row := range c.isPicked {
		row.Force = true
	}
}

// CheckPicks returns the Err of each row that the operator picked. Any other row with an Err is only
// left out, because the operator has no way to remove it from the answer.
func (c *Choice) CheckPicks() error {
	var errs []error
	for _, row := range c.Rows {
		switch {
		case row.Err == nil || !c.isPicked[row]:
		case errors.Is(row.Err, review.ErrIdentityNumber):
			errs = append(errs, fmt.Errorf("signer %d cannot be enrolled; leave it out: %w", row.Number, row.Err))
		default:
			errs = append(errs, fmt.Errorf("signer %d cannot be enrolled; correct its credit code or leave it out: %w",
				row.Number, row.Err))
		}
	}

	return errors.Join(errs...)
}

// Plan plans the import of the rows, and fails like CheckPicks. It sets the Err of the other rows that
// cannot be imported, and leaves them out of the plan.
func (c *Choice) Plan(trustList *province.TrustList, now trust.Time) (*province.ImportPlan, error) {
	for {
		plan, err := PlanImport(trustList, c.Rows, now)
		if err != nil {
			return nil, err
		}

		if err := c.CheckPicks(); err != nil {
			return nil, err
		}

		// PlanImport skips the rows that have failed, so every round has fewer rows.
		if !slices.ContainsFunc(plan.Results, func(r province.ImportResult) bool { return r.Err != nil }) {
			return plan, nil
		}
	}
}

// LeftOut returns the entries that are not chosen, followed by the rows that cannot be imported.
func (c *Choice) LeftOut() (rows []*Row) {
	for _, entry := range c.menu.Entries {
		if c.rowsByNumber[entry.Number] == nil {
			rows = append(rows, entry)
		}
	}

	for _, row := range c.Rows {
		if row.Err != nil {
			rows = append(rows, row)
		}
	}

	return rows
}

// HasNewAuthority reports whether a chosen issuer belongs to an authority that is new to the draft.
func (c *Choice) HasNewAuthority() bool { return slices.ContainsFunc(c.Rows, c.isOfNewAuthority) }

func (c *Choice) isOfNewAuthority(row *Row) bool {
	return row.HasOpenAuthority() && c.menu.ListedName(row.Authority) == ""
}

// MarkManual removes the heartbeat interval from the new authorities of the named signers.
// Each name is resolved by Menu.Find. If one matches entries but no chosen signer of a
// new authority, MarkManual returns an error and changes nothing.
func (c *Choice) MarkManual(names []string) error {
	isManual := map[string]bool{} // by credit code
	for _, name := range names {
		entries, err := c.menu.Find(name)
		if err != nil {
			return err
		}

		hasMatch := false
		for _, entry := range entries {
			if row := c.rowsByNumber[entry.Number]; row != nil && c.isOfNewAuthority(row) {
				isManual[row.Authority] = true
				hasMatch = true
			}
		}

		if !hasMatch && len(entries) > 0 {
			return fmt.Errorf("signer %d is not one of the new authorities that you have chosen", entries[0].Number)
		}
	}

	for _, row := range c.Rows {
		if isManual[row.Authority] {
			row.HeartbeatInterval = 0
		}
	}

	return nil
}
