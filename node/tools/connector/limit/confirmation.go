package limit

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/trust/crypto/sm3"
)

// confirmationCode returns the code that confirms a change in this state directory.
func (c *Checker) confirmationCode(description string) string {
	sum := sm3.Sum([]byte(c.Store.Salt), []byte(description))
	return fmt.Sprintf("%x", sum[:5])
}

// massChangeCode returns the code that confirms the rows up to a pass. It starts with that pass, so that the pass can
// be read back from a confirmed code, and the rest proves that the connector has issued it.
func (c *Checker) massChangeCode(pass uint64) string {
	return fmt.Sprint(pass, "-", c.confirmationCode(strconv.FormatUint(pass, 10)))
}

// passOfCode returns the pass up to which a confirmation code covers rows, or 0 if it covers none.
func passOfCode(code string) uint64 {
	passText, _, hasPass := strings.Cut(code, "-")
	if !hasPass {
		return 0
	}

	pass, _ := strconv.ParseUint(passText, 10, 64) // zero after an error
	return pass
}

// applyConfirmation clears the rows that a person has confirmed, and resets the daily budgets. It does nothing unless
// ConfirmedCode is that of a mass change which has not been cleared yet. rowCount is the table's present size.
//
// A confirmation code covers the rows up to a pass, not a digest of the change. A table that changes
// all day would invalidate a digest before anybody had read the report. A row that changes gets a
// later pass, so the rows up to a pass are among those that the person saw.
func (c *Checker) applyConfirmation(rowCount int) error {
	s := c.Store
	pass := passOfCode(c.ConfirmedCode)
	if c.ConfirmedCode != c.massChangeCode(pass) || pass <= s.ClearedPass {
		return nil
	}

	// The table looked incomplete in that pass, so the person has confirmed its size too.
	if pass > s.CompletePass {
		s.AcceptedRows = rowCount
	}

	s.ClearedPass = pass
	clear(s.Used[:])
	return c.Table.reset()
}

// Orphans returns the Hold that a new state directory needs before it acts on orphans, or nil.
// That hold delays no other row. Its code stays valid if the number of orphans falls, as it does
// when an officer marks some files as unlisted. Once no orphan is unconfirmed, it stores OrphansConfirmed.
func (c *Checker) Orphans() (*Hold, error) {
	if c.Store.OrphansConfirmed {
		return nil, nil
	}

	if count := c.OrphanCount; count > c.confirmedOrphanCount() {
		return &Hold{Code: c.orphansCode(count), Rows: c.Counts.Rows, WithoutRow: count}, nil
	}

	c.Store.OrphansConfirmed = true
	return nil, c.Store.SaveRecord()
}

// confirmedOrphanCount returns the number of orphans that ConfirmedCode covers, or 0 if it is a different code.
func (c *Checker) confirmedOrphanCount() int {
	countText, _, _ := strings.Cut(c.ConfirmedCode, "-")
	count, _ := strconv.Atoi(countText) // zero after an error
	if c.ConfirmedCode != c.orphansCode(count) {
		return 0
	}

	return count
}

// orphansCode returns the code that confirms up to count orphans. It starts with the count, so that the count can be
// read back from a confirmed code, and the rest proves that the connector has issued it.
func (c *Checker) orphansCode(count int) string {
	return fmt.Sprint(count, "-", c.confirmationCode(fmt.Sprint("orphans ", count)))
}

// Source returns the Hold that a state directory needs before it uses a source's name, or nil. profile has the
// authority's sources. A confirmed replacement also confirms the orphans, so it sets the store's OrphansConfirmed.
func (c *Checker) Source(name string, profile *api.AuthorityProfile) *Hold {
	s := c.Store
	hold := &Hold{Rows: c.Counts.Rows}
	switch isNewDirectory := s.Source == ""; {
	case !isNewDirectory && s.HighestInstance > s.Instance: // a different directory has claimed the name since this one
		hold.TakenOver = true
		hold.Replaces = true
	case isNewDirectory && profile.HasSource(name):
		hold.Replaces = true
	case isNewDirectory && len(profile.Sources) > 0:
		hold.AddsSource = true
	default:
		return nil
	}

	if hold.Replaces && !s.OrphansConfirmed {
		hold.WithoutRow = c.OrphanCount
	}

	hold.Code = c.sourceCode(name, hold)
	if c.ConfirmedCode != hold.Code {
		return hold
	}

	s.OrphansConfirmed = s.OrphansConfirmed || hold.Replaces
	return nil
}

// sourceCode returns the code that confirms a hold about the name of a source.
func (c *Checker) sourceCode(name string, hold *Hold) string {
	code := c.confirmationCode(fmt.Sprintln("source", name, hold.Replaces, hold.WithoutRow))
	if !hold.TakenOver {
		return code
	}

	// Each takeover gets a new code, so that an earlier confirmation cannot take the source back.
	return c.confirmationCode(fmt.Sprintln(code, c.Store.Instance))
}
