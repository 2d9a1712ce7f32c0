package cli

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"

	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/consensus/backup"
	"github.com/hutong-project/hutong/consensus/repair"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/security/tlcp"
	"github.com/hutong-project/hutong/node/tools/holder/keylog"
	"github.com/hutong-project/hutong/node/tools/holder/sdf"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm4/atrest"
	"github.com/hutong-project/hutong/trust/verdict"
)

// The exit codes. docs/reference/cli.md lists them.
const (
	ExitDone          = 0 // done, or valid
	ExitRefused       = 1 // rejected, or invalid
	ExitIndeterminate = 2 // could not be decided
	ExitCouldNotRun   = 3 // usage, files, network, a node that is not ready
	ExitNotRead       = 4 // there was no credential to judge
	// consensus.ExitStorage and its neighbours: 74 and above, of a node whose disk or state is bad
)

// A ResultError sets the exit code and prints nothing.
type ResultError int

func (ResultError) Error() string { return "" }

// ResultOf returns the exit code of a verdict as an error, or nil for valid.
func ResultOf(r verdict.Result) error {
	switch r {
	case verdict.Valid:
		return nil
	case verdict.Invalid:
		return ResultError(ExitRefused)
	case verdict.NotRead:
		return ResultError(ExitNotRead)
	}
	return ResultError(ExitIndeterminate)
}

// ExitCode maps errors to exit codes. The default is ExitCouldNotRun.
func ExitCode(err error) int {
	var result ResultError
	var problem *client.ProblemError
	var stopped *consensus.StopError
	switch {
	case err == nil:
		return ExitDone
	case errors.As(err, &stopped):
		return stopped.Code
	case errors.As(err, &result):
		return int(result)
	case errors.As(err, &problem):
		if problem.Status >= 500 || problem.Status == http.StatusTooManyRequests {
			return ExitCouldNotRun
		}
		return ExitRefused
	case errors.Is(err, backup.ErrInvalid), errors.Is(err, repair.ErrRestore), errors.Is(err, repair.ErrRecover), errors.Is(err, repair.ErrResync),
		errors.Is(err, atrest.ErrAltered), errors.Is(err, atrest.ErrPlain),
		errors.Is(err, signing.ErrPending), errors.Is(err, signing.ErrComplete), errors.Is(err, keylog.ErrDamaged), errors.Is(err, sdf.ErrPIN):
		return ExitRefused
	}
	if _, ok := trust.AsRefusal(err); ok {
		return ExitRefused
	}
	return ExitCouldNotRun
}

// Message returns the line for standard error and adds a remedy for common errors.
func Message(err error) string {
	if err == nil {
		return ""
	}
	var result ResultError
	if errors.As(err, &result) {
		return ""
	}
	text := strings.ReplaceAll(err.Error(), "\n", "\n  ")
	var network *net.OpError
	var problem *client.ProblemError
	var refusal *trust.Refusal
	var alert tlcp.Alert
	switch {
	case errors.Is(err, context.Canceled):
		return "interrupted"
	case errors.As(err, new(x509.UnknownAuthorityError)) && errors.As(err, new(*url.Error)):
		return text + "; name the node's certificate or its CA in --cacert or HUTONG_CACERT"
	case errors.As(err, &alert) && alert.Internal():
		return text + "; the server cannot use its keys: try another node, and check its key holder"
	case errors.Is(err, tlcp.ErrTwoOwners):
		return text + "; docs/secure/peers.md says which certificates form a pair"
	case errors.Is(err, tlcp.ErrHandshake):
		return text + "; check --cacert, --tlcp-cert and the node's api.allow"
	case strings.Contains(text, "tls: protocol version not supported"), strings.Contains(text, `malformed HTTP response "\x15\x01\x01`):
		return text + "; a node with TLCP needs an https address and its SM2 CA in --cacert"
	case errors.As(err, &network) && network.Op == "dial":
		return text + "; is a node running there? `hutong node --config FILE` starts one"
	case strings.Contains(text, "(401 ") && !strings.Contains(text, "(401 unauthorized)"):
		return text + "; see docs/secure/login.md"
	case errors.As(err, &problem) && problem.Status == http.StatusUnauthorized,
		errors.As(err, &refusal) && refusal.Code == "unauthorized": // the response to a batch: see authority.Outcome
		return text + "; the province's operator creates a token with `hutong province token add`"
	case strings.HasPrefix(text, "unknown flag"), strings.HasPrefix(text, "required flag"), strings.HasPrefix(text, "unknown shorthand"):
		return text + "; --help lists them"
	}
	return text
}

// Usage turns a refusal of a command-line value into a usage error, which has a different exit code.
func Usage(err error, code trust.RefusalCode) error {
	if r, ok := trust.AsRefusal(err); ok && r.Code == code {
		return fmt.Errorf("%s", r.Detail)
	}
	return err
}
