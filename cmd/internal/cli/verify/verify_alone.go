package verify

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/trust/budget"
	"github.com/hutong-project/hutong/trust/credential/formats"
	"github.com/hutong-project/hutong/trust/verdict"
	"github.com/hutong-project/hutong/trust/verdict/disclosure"
)

// nodeFlags have no effect without a node or its data. To ignore one would suggest that a holder or
// a date had been checked.
var nodeFlags = []string{
	"batch", "at", "accept-stale", "type", "holder-name", "holder-number", "province", "pattern",
	"purpose", "token-file", "login", "login-province", "cacert", "tlcp-cert", "region", "discover",
}

// chooseSourceOrNone is chooseSource for a command that can do without a source.
func (flags *verifyFlags) chooseSourceOrNone(c *cobra.Command) error {
	err := flags.chooseSource(c)
	if !errors.Is(err, cli.ErrNoNode) || c.Flags().Changed("node") { // an empty --node was meant to name one
		return err
	}

	for _, name := range nodeFlags {
		if c.Flags().Changed(name) {
			return fmt.Errorf("--%s needs a node: %w", name, cli.ErrNoNode)
		}
	}

	cli.Stderr(c).Printf(
		"hutong: no node is configured, so no trust list is asked and nothing can be valid; for a full check, pass --node URL or --registry DIR\n",
	)
	return nil
}

// judgeAlone is the verdictSource if there is neither a node nor a mirror's folder. It keeps no
// record of a disclosure, because no issuer is known that the record could name.
func judgeAlone(ctx context.Context, q verdict.Request, page int) (*disclosure.Showing, error) {
	q.Disclose = q.Disclose || page > 0
	work := budget.New(verdict.MaxWork, ctx.Done())
	parsed, err := formats.ReadAs(q.Credential, q.As, work)

	v := verdict.JudgeAlone(parsed, err, verdict.Input{Request: q, Now: cli.Now(), Budget: work})
	if page == 0 {
		return &disclosure.Showing{Verdict: v}, nil
	}

	return disclosure.Show(v, page, 0), nil
}
