package parse

import (
	"errors"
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
	effectiveAt, err := statement.ParseTime(sheet.Fold(sourceRow.Fields[source.ColumnEffective]), p.zone)
	if err != nil { // the status may not be due yet, and the table could not undo a final one
		r.HasBadEffective = true
		r.Flaw = max(r.Flaw, rules.ProblemMalformed)
		r.StatusChangedAt = rules.UnknownChangeTime
		r.ExpiryChangedAt = rules.UnknownChangeTime
		return
	}

	maxTime := p.now.Add(time.Duration(rules.MaxClockSkew) * time.Second)
	if !effectiveAt.IsZero() {
		r.EffectiveAt = trust.TimeOf(effectiveAt)
	}

	isLicenceOrFile := !r.IsUnnamed() && !r.IsLicenceKey()
	switch expires, err := statement.ParseExpiry(sheet.Fold(sourceRow.Fields[source.ColumnExpires]), p.zone); {
	case errors.Is(err, statement.ErrNoExpiry):
	case err != nil:
		r.HasBadExpires = isLicenceOrFile && r.Status == statuslog.StatusValid // see rules.Row.InheritFrom
		r.Flaw = max(r.Flaw, rules.ProblemBadTime)
	case expires == statuslog.NoExpiry:
		r.IsPermanent = true
	default:
		r.ExpiresAt = expires
	}

	// Most files do not state their expiry date in a form that nodes can read, so the row must.
	if r.AffirmsFile && r.Status == statuslog.StatusValid && r.IsExpiryUnknown() {
		r.Flaw = max(r.Flaw, rules.ProblemBadTime)
	}

	if effectiveAt.After(maxTime) && r.Status != statuslog.StatusValid {
		r.Flaw = max(r.Flaw, rules.ProblemFuture)
	}

	p.parseChangeTimes(sourceRow, r, effectiveAt, maxTime)
}

// parseChangeTimes sets the times at which the status and the expiry date of r have changed. If the source has no
// column for them, effectiveAt stands in for the first; a time that stays zero is left to rules.Row.SetReadTime.
// A time after maxTime is in the future, and is not used.
func (p *parser) parseChangeTimes(sourceRow *source.Row, r *rules.Row, effectiveAt, maxTime time.Time) {
	switch changedAt, err := statement.ParseTime(sheet.Fold(sourceRow.Fields[source.ColumnChangedAt]), p.zone); {
	case err != nil, changedAt.After(maxTime):
		r.HasBadChanged = true
		r.StatusChangedAt = rules.UnknownChangeTime
		r.Flaw = max(r.Flaw, rules.ProblemBadTime)
	case sourceRow.HasChangedColumn: // an empty cell gives a time before 1970, and so counts as unknown
		r.StatusChangedAt = max(changedAt.UnixMicro(), rules.UnknownChangeTime)
	case !effectiveAt.IsZero() && !effectiveAt.After(maxTime):
		r.StatusChangedAt = effectiveAt.UnixMicro()
		return // that time says nothing about the expiry date
	}

	r.ExpiryChangedAt = r.StatusChangedAt
}
