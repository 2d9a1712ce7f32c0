package national

import (
	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
)

func newSetCommand() *cobra.Command {
	c := cli.Command("set (policy [CODE] | format VERSION | code [CODE | ID])", cobra.ArbitraryArgs,
		"Show or change the timing policy, the format version, and the routing of provincial and ministry codes")
	c.Long = `policy [CODE]: shows or changes the maximum age of data, for all members or for a single
member.

format VERSION: requires this format version starting with the next list. All provinces must be
able to read it first.

code: shows the code prefixes granted to provinces and the ministries' codes in the draft.

code CODE: lets the province CODE receive the codes that start with a given prefix, such as
those of 随申码.

code ID: registers the code of a ministry that has not joined the federation, and the app that
checks that code.`
	ws := addWorkspaceFlags(c)
	actions := []action{newSetPolicyAction(ws), newSetFormatAction(ws), newSetCodeAction(ws)}
	return cli.SetAction(c, func(args []string) error { return dispatchAction(c, args, actions...) })
}
