package operate

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/nodeclient"
	"github.com/hutong-project/hutong/node/base/words"
	"github.com/hutong-project/hutong/node/tools/doctor"
	"github.com/hutong-project/hutong/trust/phrase"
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
		err := cli.Emit(c, report, func(w words.Printer) { printFindings(w, report) })
		if err == nil && report.Problems() > 0 {
			return cli.ResultError(cli.ExitRefused)
		}
		return err
	})
}

func printFindings(w words.Printer, r *doctor.Report) {
	for _, target := range r.Examined {
		w.Printf("examined %s\n", target)
	}
	if r.RecordDays > 0 {
		w.Printf("at the present rate there is room for %d days of records of use\n", r.RecordDays)
	}
	for _, f := range r.Findings {
		if f.Level == doctor.Problem {
			w.Printf("\nPROBLEM [%s]\n", f.Check)
		} else {
			w.Printf("\nWARNING [%s]\n", f.Check)
		}
		symptom := strings.ReplaceAll(w.Message(f.Symptom, r.Examined...), "\n", "\n    ") // an error, or the warning of a node
		// Lines are not wrapped, so that a command can be copied whole.
		w.Printf("  symptom: %s\n  who acts: %s\n  remedy: %s\n", symptom, phrase.Message(f.Who), phrase.Word(f.Remedy))
	}
	w.Printf("\nproblems: %d, warnings: %d\n", r.Problems(), len(r.Findings)-r.Problems())
}
