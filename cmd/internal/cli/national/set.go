package national

import (
	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
)

func newSetCommand() *cobra.Command {
	c := cli.Command("set (policy [CODE] | format VERSION | code [CODE | ID])", cobra.ArbitraryArgs,
		"Show or change the clocks, the format version, and whose own codes go where")
	c.Long = `policy [CODE]: shows or changes how old data may be, for all members or for one.

format VERSION: requires a format version from the next list on, once all provinces can read it.

code: shows the granted starts and the ministries' codes of the draft.

code CODE: lets a province receive the codes with a start, such as those of 随申码.

code ID: names the code of a ministry that has not joined, and the app that checks it.`
	ws := addWorkspaceFlags(c)
	actions := []action{newSetPolicyAction(ws), newSetFormatAction(ws), newSetCodeAction(ws)}
	return cli.SetAction(c, func(args []string) error { return dispatch(c, args, actions...) })
}
