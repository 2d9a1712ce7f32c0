package cli

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/hutong-project/hutong/cmd/internal/admin/remedy"
	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/consensus/backup"
	"github.com/hutong-project/hutong/consensus/repair"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/tools/keyserver/keylog"
	"github.com/hutong-project/hutong/node/tools/keyserver/sdf"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm4/atrest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// The exit codes. docs/reference/settings.md lists them.
const (
	ExitOK            = 0 // done, or valid
	ExitRefused       = 1 // rejected, or invalid
	ExitIndeterminate = 2 // could not be decided
	ExitCouldNotRun   = 3 // usage, files, network, a node that is not ready
	ExitNotRead       = 4 // there was no credential to judge
	// Codes from 74 up (consensus.ExitStorage and the related constants) are used by a node whose
	// disk or state is bad.
)

// An ExitCodeError sets the exit code and prints nothing.
type ExitCodeError int

func (ExitCodeError) Error() string { return "" }

// ErrorMessage returns the line to print on standard error for err, or "" if there is none.
func ErrorMessage(err error) string {
	if err == nil || errors.As(err, new(ExitCodeError)) {
		return ""
	}

	return remedy.Explain(err)
}

// VerdictError returns the exit code of a verdict as an error, or nil for valid.
func VerdictError(r verdict.Result) error {
	switch r {
	case verdict.Valid:
		return nil
	case verdict.Invalid:
		return ExitCodeError(ExitRefused)
	case verdict.NotRead:
		return ExitCodeError(ExitNotRead)
	}

	return ExitCodeError(ExitIndeterminate)
}

// ExitCode maps errors to exit codes. The default is ExitCouldNotRun.
func ExitCode(err error) int {
	var exitErr ExitCodeError
	var problem *client.ProblemError
	var stopErr *consensus.StopError
	switch {
	case err == nil:
		return ExitOK
	case errors.As(err, &stopErr):
		return stopErr.Code
	case errors.As(err, &exitErr):
		return int(exitErr)
	case errors.As(err, &problem):
		if problem.Status >= 500 ||
			problem.Status == http.StatusTooManyRequests ||
			problem.Status == http.StatusRequestTimeout {
			return ExitCouldNotRun
		}

		return ExitRefused
	case errors.Is(err, backup.ErrInvalid),
		errors.Is(err, repair.ErrRestoreRefused),
		errors.Is(err, repair.ErrRecoverRefused),
		errors.Is(err, repair.ErrResyncRefused),
		errors.Is(err, atrest.ErrAltered),
		errors.Is(err, atrest.ErrNotEncrypted),
		errors.Is(err, signing.ErrPending),
		errors.Is(err, signing.ErrFullySigned),
		errors.Is(err, keylog.ErrCorrupt),
		errors.Is(err, sdf.ErrPINRefused):
		return ExitRefused
	}

	if _, ok := trust.AsRefusal(err); ok {
		return ExitRefused
	}

	return ExitCouldNotRun
}

// AsUsageError turns a refusal of a command-line value into a usage error, which has a different
// exit code.
func AsUsageError(err error, code trust.RefusalCode) error {
	if r, ok := trust.AsRefusal(err); ok && r.Code == code {
		return fmt.Errorf("%s", r.Detail)
	}

	return err
}
