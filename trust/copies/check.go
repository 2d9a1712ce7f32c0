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
	ErrFormat          = errors.New("the file is not a sealed document of the requested format")
	ErrLicenceMismatch = errors.New("the file belongs to a different credential or province")
	ErrNotAnnotated    = errors.New("the file is not marked as a copy")
	ErrCauseMismatch   = errors.New("the copy was made for a different query")
	ErrCopyOfCopy      = errors.New("a copy of a copy is not allowed")
	ErrExpiry          = errors.New("a copy must expire in the future, within 90 days and no later than requested")
	ErrInvalid         = errors.New("the copy is invalid")
	ErrUnverifiable    = errors.New("the copy cannot be verified")
)

// Check returns nil if file is a genuine copy that answers q. The other arguments are those of
// verdict.Judge.
//
// It accepts an unknown status and stale evidence: delivery is not a verdict, and the receiver can
// verify the file at any time.
func Check(
	view *registry.View,
	statusReader registry.StatusReader,
	q *query.Query,
	file []byte,
	input verdict.Input,
) error {
	read := ofd.Read // no unwrapping, because a wrapper could also contain the original
	if q.Format == PDF {
		read = pdf.Read
	}

	cred, err := read(file, input.Budget)
	if err != nil || (cred.File != nil && cred.File.SignatureErr != nil) {
		return ErrFormat // err may quote a path in the file
	}

	if err := checkAnnotations(cred, q, input.Now); err != nil {
		return err
	}

	result := verdict.Judge(view, statusReader, cred, input)
	if result.Result == verdict.Invalid {
		return fmt.Errorf("%w: %s", ErrInvalid, result.Reasons[0].Finding)
	}

	for _, step := range result.Checks[:verdict.StepDates] {
		if step.Outcome != verdict.Passed {
			return fmt.Errorf("%w: %s %s", ErrUnverifiable, step.Name, step.Code)
		}
	}

	// The later signature's files are unsigned, and could contain the original.
	if result.HasFinding(verdict.LaterSignature) {
		return fmt.Errorf("%w: %s", ErrUnverifiable, verdict.LaterSignature)
	}

	if result.Issuer.Province != q.Home && !result.HasFinding(verdict.SeveralIssuers) {
		return ErrLicenceMismatch
	}

	return nil
}

func checkAnnotations(cred *credential.Credential, q *query.Query, now trust.Time) error {
	switch {
	case cred.Identifier == "" || cred.Identifier != q.Identifier:
		return ErrLicenceMismatch
	case len(cred.CopyCauses) == 0:
		return ErrNotAnnotated
	case len(cred.CopyCauses) > 1:
		return ErrCopyOfCopy
	}

	if cred.CopyCauses[0] != CauseOf(q) {
		return ErrCauseMismatch
	}

	if !q.Until.IsZero() && cred.CopyExpiresAt > endOfDay(q.Until) {
		return ErrExpiry
	}

	return checkLifetime(cred.CopyExpiresAt, now)
}

func checkLifetime(expiresAt, now trust.Time) error {
	if expiresAt <= now || expiresAt > endOfDay(now.Add(MaxLifetime)) {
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
