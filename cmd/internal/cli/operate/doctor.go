package operate

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/nodeclient"
	"github.com/hutong-project/hutong/node/ops/doctor"
)

// DoctorCommand returns `hutong doctor`.
func DoctorCommand() *cobra.Command {
	var o doctor.Options
	c := cli.Command("doctor [--config FILE] [--node URL]", cobra.NoArgs, "Examine a node and say what is wrong, who can fix it, and how")
	c.Long = `Examines a node's configuration, its files and the running node. It changes nothing and needs no token. Run it as the node's user.

Without flags it examines $HUTONG_NODE, or else /etc/hutong/node.yaml. The exit code is 1 if it finds a problem, and 0 for warnings.`
	c.Flags().StringVar(&o.Config, "config", "", "the node's configuration (YAML)")
	c.Flags().StringVar(&o.Node, "node", "", "address of the node (default: api.listen of the configuration)")
	return cli.Does(c, func([]string) error {
		if o.Config == "" {
			o.Node = cmp.Or(o.Node, os.Getenv(cli.NodeVariable))
		}
		if o.Config == "" && o.Node == "" {
			if _, err := os.Stat(cli.InstalledConfig); errors.Is(err, fs.ErrNotExist) {
				return errors.New("no node is installed here; pass --config or --node")
			}
			o.Config = cli.InstalledConfig
		}
		o.PassphraseFile, o.Client, o.Now = cli.PassphraseFile(c), nodeclient.Config(), cli.Now()
		report := doctor.Examine(c.Context(), o)
		if err := c.Context().Err(); err != nil {
			return err
		}
		err := cli.Emit(c, report, func(w io.Writer) { printFindings(w, report) })
		if err == nil && report.Problems() > 0 {
			return cli.ResultError(cli.ExitRefused)
		}
		return err
	})
}

func printFindings(w io.Writer, r *doctor.Report) {
	for _, target := range r.Examined {
		fmt.Fprintf(w, "examined %s\n", target)
	}
	for _, f := range r.Findings {
		if f.Level == doctor.Problem {
			fmt.Fprintf(w, "\nPROBLEM [%s]\n", f.Check)
		} else {
			fmt.Fprintf(w, "\nWARNING [%s]\n", f.Check)
		}
		// Lines are not wrapped, so that a command can be copied whole.
		fmt.Fprintf(w, "  symptom: %s\n  who acts: %s\n  remedy: %s\n", strings.ReplaceAll(f.Symptom, "\n", "\n    "), f.Who, f.Remedy)
	}
	fmt.Fprintf(w, "\nproblems: %d, warnings: %d\n", r.Problems(), len(r.Findings)-r.Problems())
}
