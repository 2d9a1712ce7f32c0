//go:build integration

package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/security/tlcp"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/verdict"
)

// The codes are literal, because scripts rely on them: 0 is success, 1 refused, 2 indeterminate, 3
// could not run, 4 not read, and 75 a full disk.
func TestExitCodes(t *testing.T) {
	problem := func(status int) error {
		return fmt.Errorf("asking: %w", &client.ProblemError{
			Problem: api.Problem{Status: status, Code: "x", Title: "Refused"},
		})
	}

	for _, test := range []struct {
		err  error
		want int
		text string // in the message; empty: no message
	}{
		{nil, 0, ""},
		{VerdictError(verdict.Valid), 0, ""},
		{VerdictError(verdict.Invalid), 1, ""},
		{VerdictError(verdict.Indeterminate), 2, ""},
		{VerdictError(verdict.NotRead), 4, ""},
		{VerdictError("new in a later version"), 2, ""},
		{fmt.Errorf("signing: %w", trust.Refuse(trust.UnknownKey, "none")), 1, "signing: unknown-key: none"},
		{problem(403), 1, "Refused"},
		{problem(409), 1, "Refused"},
		{problem(401), 1, "docs/operate/assessment.md"},
		{
			&client.ProblemError{Problem: api.Problem{Status: 401, Code: "unauthorized"}},
			1,
			"hutong province access add",
		},
		{problem(429), 3, "Refused"},
		{problem(500), 3, "Refused"},
		{problem(503), 3, "Refused"},
		{signing.ErrPending, 1, "publish it"},
		{fmt.Errorf("x: %w", signing.ErrFullySigned), 1, "equivocation"},
		{&net.OpError{Op: "dial", Net: "tcp", Err: errors.New("connection refused")}, 3, "is a node running there?"},
		{
			fmt.Errorf("opening: %w", &consensus.StopError{
				Code:   consensus.ExitDiskFull,
				Err:    errors.New("full"),
				Remedy: "make room",
			}),
			75,
			"full; make room",
		},
		{fmt.Errorf("%w: %w", tlcp.ErrHandshake, tlcp.Alert(42)), 3, "bad_certificate; check --cacert"},
		{fmt.Errorf("%w: %w", tlcp.ErrHandshake, tlcp.Alert(80)), 3, "check its key server"},
		{context.Canceled, 3, "interrupted"},
		{fs.ErrNotExist, 3, "not exist"},
	} {
		if got := ExitCode(test.err); got != test.want {
			t.Errorf("ExitCode(%v) = %d, want %d", test.err, got, test.want)
		}

		if got := ErrorMessage(test.err); !strings.Contains(got, test.text) || (test.text == "") != (got == "") {
			t.Errorf("ErrorMessage(%v) = %q, want %q in it", test.err, got, test.text)
		}
	}
}
