package copies

import (
	"errors"
	"fmt"
	"time"

	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/credential"
	"github.com/hutong-project/hutong/trust/credential/ofd"
	"github.com/hutong-project/hutong/trust/credential/pdf"
	"github.com/hutong-project/hutong/trust/query"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/verdict"
)

// Errors of Check and Make. None contains personal data, even when wrapped.
var (
	ErrFormat       = errors.New("the file is not a sealed document of the requested format")
	ErrOtherLicence = errors.New("the file belongs to another credential or province")
	ErrNotAnnotated = errors.New("the file is not marked as a copy")
	ErrOtherCause   = errors.New("the copy was made for another query")
	ErrCopyOfCopy   = errors.New("a copy of a copy is not allowed")
	ErrExpiry       = errors.New("a copy must expire in the future, within 90 days and no later than requested")
	ErrInvalid      = errors.New("the copy is invalid")
	ErrUndecided    = errors.New("the copy cannot be verified")
)

// Check returns nil if file is a genuine copy that answers q. The other arguments are those of
// verdict.Judge.
//
// It accepts an unknown status and stale evidence: delivery is not a verdict, and the receiver can
// verify the file at any time.
func Check(v *registry.View, s registry.StatusReader, q *query.Query, file []byte, in verdict.Input) error {
	read := ofd.Read // no unwrapping, because a wrapper could also contain the original
	if q.Format == PDF {
		read = pdf.Read
	}

	c, err := read(file, in.Budget)
	if err != nil || (c.File != nil && c.File.Flaw != nil) {
		return ErrFormat // err may quote a path in the file
	}

	if err := checkAnnotations(c, q, in.Now); err != nil {
		return err
	}

	found := verdict.Judge(v, s, c, in)
	if found.Result == verdict.Invalid {
		return fmt.Errorf("%w: %s", ErrInvalid, found.Reasons[0].Finding)
	}

	for _, step := range found.Checks[:verdict.StepDates] {
		if step.Outcome != verdict.Passed {
			return fmt.Errorf("%w: %s %s", ErrUndecided, step.Name, step.Code)
		}
	}

	if found.Has(verdict.LaterSignature) { // its files are unsigned, and could contain the original
		return fmt.Errorf("%w: %s", ErrUndecided, verdict.LaterSignature)
	}

	if found.Issuer.Province != q.Home && !found.Has(verdict.SeveralIssuers) {
		return ErrOtherLicence
	}

	return nil
}

func checkAnnotations(c *credential.Credential, q *query.Query, now trust.Time) error {
	switch {
	case c.Identifier == "" || c.Identifier != q.Identifier:
		return ErrOtherLicence
	case len(c.CopyCauses) == 0:
		return ErrNotAnnotated
	case len(c.CopyCauses) > 1:
		return ErrCopyOfCopy
	}

	if c.CopyCauses[0] != CauseOf(q) {
		return ErrOtherCause
	}

	if !q.Until.IsZero() && c.CopyUntil > endOfDay(q.Until) {
		return ErrExpiry
	}

	return checkLifetime(c.CopyUntil, now)
}

func checkLifetime(until, now trust.Time) error {
	if until <= now || until > endOfDay(now.Add(MaxLifetime)) {
		return ErrExpiry
	}

	return nil
}

// endOfDay returns the last second of t's day in China. Many stores write an expiry without a time
// of day.
func endOfDay(t trust.Time) trust.Time {
	y, m, d := t.Std().In(trust.ChinaZone).Date()
	return trust.TimeOf(time.Date(y, m, d, 23, 59, 59, 0, trust.ChinaZone))
}
