package parse

import (
	"errors"
	"strings"
	"time"

	"github.com/hutong-project/hutong/node/base/sheet"
	"github.com/hutong-project/hutong/node/tools/connector/rules"
	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// parseTimes sets the times of r, or the flaws that they cause.
func (p *parser) parseTimes(sourceRow *source.Row, r *rules.Row) {
	if sourceRow.Malformed {
		markMalformed(r)
		return
	}

	effectiveAt, err := statement.ParseTime(sheet.Fold(sourceRow.Fields[source.ColumnEffective]), p.zone)
	if err != nil { // the status may not be due yet, and the table could not undo a final one
		r.HasBadEffective = true
		markMalformed(r)
		return
	}

	if !effectiveAt.IsZero() {
		r.EffectiveAt = trust.TimeOf(effectiveAt)
	}

	if p.isInFuture(effectiveAt) && r.Status != statuslog.StatusValid {
		r.AddFlaw(rules.ProblemFuture)
	}

	p.parseExpiry(sourceRow, r)
	p.parseChangeTimes(sourceRow, r, effectiveAt)
}

// markMalformed flaws a row whose times cannot be trusted.
func markMalformed(r *rules.Row) {
	r.AddFlaw(rules.ProblemMalformed)
	r.StatusChangedAt = rules.UnknownChangeTime
	r.ExpiryChangedAt = rules.UnknownChangeTime
}

// isInFuture allows for a source whose clock is ahead.
func (p *parser) isInFuture(t time.Time) bool {
	return t.After(p.now.Add(time.Duration(rules.MaxClockSkew) * time.Second))
}

// parseExpiry sets the expiry date of r, or the flaw that it causes.
func (p *parser) parseExpiry(sourceRow *source.Row, r *rules.Row) {
	isValid := r.Status == statuslog.StatusValid
	switch expires, err := p.expiryOf(sourceRow.Fields[source.ColumnExpires]); {
	case errors.Is(err, statement.ErrNoExpiry): // the cell is empty
	case err != nil:
		r.AddFlaw(rules.ProblemBadTime)

		// A valid licence or file may really have expired, and HasBadExpires keeps it from passing.
		isLicenceOrFile := !r.IsUnnamed() && !r.IsLicenceKey()
		r.HasBadExpires = isValid && isLicenceOrFile
	case expires == statuslog.NoExpiry:
		r.IsPermanent = true
	default:
		r.ExpiresAt = expires
	}

	// Most files do not state their expiry date in a form that nodes can read, so the row must.
	if r.AffirmsFile && isValid && r.IsExpiryUnknown() {
		r.AddFlaw(rules.ProblemBadTime)
	}
}

// maxRememberedExpiries is about the number of days in 50 years.
const maxRememberedExpiries = 20_000

// expiryOf is statement.ParseExpiry for a cell. It remembers the readable dates, because a table repeats them.
func (p *parser) expiryOf(cell string) (trust.Time, error) {
	if expires, isKnown := p.expiryByCell[cell]; isKnown {
		return expires, nil
	}

	expires, err := statement.ParseExpiry(sheet.Fold(cell), p.zone)
	if err == nil && len(p.expiryByCell) < maxRememberedExpiries {
		p.expiryByCell[strings.Clone(cell)] = expires // cell may point into a large buffer
	}

	return expires, err
}

// parseChangeTimes sets the times at which the status and the expiry date of r have changed. A time that the source
// does not show stays zero, and rules.Row.SetReadTime fills it in later. effectiveAt may be zero.
func (p *parser) parseChangeTimes(sourceRow *source.Row, r *rules.Row, effectiveAt time.Time) {
	switch changedAt, err := statement.ParseTime(sheet.Fold(sourceRow.Fields[source.ColumnChangedAt]), p.zone); {
	case err != nil, p.isInFuture(changedAt):
		r.HasBadChanged = true
		r.AddFlaw(rules.ProblemBadTime)
		r.StatusChangedAt = rules.UnknownChangeTime
		r.ExpiryChangedAt = rules.UnknownChangeTime
	case sourceRow.HasChangedColumn: // an empty cell gives a time before 1970, and so counts as unknown
		r.StatusChangedAt = max(changedAt.UnixMicro(), rules.UnknownChangeTime)
		r.ExpiryChangedAt = r.StatusChangedAt
	case !effectiveAt.IsZero() && !p.isInFuture(effectiveAt): // that time says nothing about the expiry date
		r.StatusChangedAt = effectiveAt.UnixMicro()
	}
}
