// Command hutong runs a province's node or mirror, and provides the commands for all roles: clerk,
// issuing authority, operator and national coordinator. It is one program so that a release is one
// file to check and install.
//
// This package only assembles the commands of cmd/internal/cli. Its tests run the built program:
// scripts in testdata, and the pages of the manual.
package main

import (
	_ "embed"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/cli/issuer"
	"github.com/hutong-project/hutong/cmd/internal/cli/national"
	"github.com/hutong-project/hutong/cmd/internal/cli/operate"
	"github.com/hutong-project/hutong/cmd/internal/cli/province"
	"github.com/hutong-project/hutong/cmd/internal/cli/security"
	"github.com/hutong-project/hutong/cmd/internal/cli/services"
	"github.com/hutong-project/hutong/cmd/internal/cli/trial"
	"github.com/hutong-project/hutong/cmd/internal/cli/verify"
)

//go:embed examples.txt
var examples string

func main() { os.Exit(cli.Run(newRootCommand(), os.Args[1:], os.Stdin, os.Stdout, os.Stderr)) }

func newRootCommand() *cobra.Command {
	root := cli.Root(slices.Concat(
		cli.HelpSection("To try it:", trial.DemoCommand(), trial.PilotCommand()),
		cli.HelpSection("For verifiers:",
			verify.Command(operate.EvidenceCommand()), verify.QueryCommand(), verify.UseCommand(),
			verify.LoginCommand()),
		cli.HelpSection("For issuing authorities:",
			issuer.Command(), services.StoreCommand(), services.AdapterCommand()),
		cli.HelpSection("For provincial operators:",
			province.Command(), operate.NodeCommand(), operate.StatusCommand(), operate.DoctorCommand(),
			operate.ClusterCommand(), operate.BackupCommand()),
		cli.HelpSection("For national coordinators:", national.Command()),
		cli.HelpSection("For security officers:",
			security.KeysCommand(), security.AuditCommand(), security.AssessCommand(),
			security.VerifyReleaseCommand(), trial.SelfTestCommand()),
		[]*cobra.Command{trial.VersionCommand()},
	)...)
	cli.AddExamples(root, examples)
	return root
}
