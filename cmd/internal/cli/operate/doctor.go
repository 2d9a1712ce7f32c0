package operate

import (
	"errors"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/admin/rollout"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/nodeclient"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/tasks"
	"github.com/hutong-project/hutong/node/tools/doctor"
	"github.com/hutong-project/hutong/trust/phrase"
)

// DoctorCommand returns `hutong doctor`.
func DoctorCommand() *cobra.Command {
	c := cli.Command("doctor", cobra.NoArgs, "Examine a node and report what is wrong, who can fix it, and how")
	c.Long = `Examines a node's configuration, its files and the running node. It changes nothing and needs
no token.

Without flags, it examines $HUTONG_NODE if that is set, otherwise the node installed on this
machine, and otherwise all nodes in the profile. The exit code is 1 if it finds a problem, and
0 if it finds only warnings.

In a province's key directory, it also names the nodes that do not run their newest bundle.`
	resolveConfigFile := cli.NodeDirFlags(c)
	c.Flag("dir").Usage = "the node's directory, as an alternative to --config, or a province's key directory"
	nodeclient.AddNodeFlag(c.Flags(), new(string),
		"address of a node; may be repeated (default: the address in the configuration)")
	return cli.SetAction(c, func([]string) error {
		configFile, keyDir := findDoctorFiles(c, resolveConfigFile())
		targets, err := doctorTargets(c, configFile)
		if err != nil {
			return err
		}

		report := doctor.ExamineAll(c.Context(), targets)
		if err := c.Context().Err(); err != nil {
			return err
		}

		if province.IsKeyDir(keyDir) {
			report.Findings = append(report.Findings, rollout.BundleTasks(keyDir, report.States)...)
			tasks.Sort(report.Findings)
		}

		err = cli.Emit(c, report, func(w i18n.Printer) { printFindings(w, report) })
		if err == nil && report.Count(tasks.LevelProblem) > 0 {
			return cli.ExitCodeError(cli.ExitRefused)
		}

		return err
	})
}

func printFindings(w i18n.Printer, report *doctor.Report) {
	for _, target := range report.Examined {
		w.Printf("examined %s\n", target)
	}

	if report.RecordDays > 0 {
		w.Printf("at the current rate, there is room for %d days of usage records\n", report.RecordDays)
	}

	for _, f := range report.Findings {
		switch f.Level {
		case tasks.LevelProblem:
			w.Printf("\nPROBLEM [%s]\n", f.Check)
		case tasks.LevelWarning:
			w.Printf("\nWARNING [%s]\n", f.Check)
		default:
			w.Printf("\nROUTINE [%s]\n", f.Check)
		}

		if f.At != nil {
			w.Printf("  at: %s\n", strings.Join(f.At, ", "))
		}

		// The symptom is an error or a node's warning.
		symptom := strings.ReplaceAll(w.TranslateMessage(f.Symptom, report.Examined...), "\n", "\n    ")

		// Lines are not wrapped, so that a command can be copied whole.
		w.Printf("  symptom: %s\n  who acts: %s\n  remedy: %s\n", symptom, phrase.Message(f.Who), phrase.Word(f.Remedy))
		for command := range strings.Lines(f.Command) {
			w.Printf("    %s\n", strings.TrimSpace(command))
		}

		if !f.Until.IsZero() {
			w.Printf("  due by: %s\n", f.Until)
		}

		if f.Consequence != "" {
			w.Printf("  if ignored: %s\n", phrase.Word(f.Consequence))
		}
	}

	w.Printf("\nproblems: %d, warnings: %d\n", report.Count(tasks.LevelProblem), report.Count(tasks.LevelWarning))
}

// findDoctorFiles returns the configuration to examine, and the directory that may be a key directory. Without a
// configuration, the flags, the environment or the profile name the nodes.
func findDoctorFiles(c *cobra.Command, specifiedFile string) (configFile, keyDir string) {
	if dir := c.Flag("dir").Value.String(); dir != "" && province.IsKeyDir(dir) {
		return "", dir
	}

	namesNodes := c.Flags().Changed("node") || os.Getenv(cli.NodeVariable) != ""
	if specifiedFile != "" || namesNodes {
		return specifiedFile, "."
	}

	configFile, _ = cli.FindConfigFile("") // there may be none
	return configFile, "."
}

func doctorTargets(c *cobra.Command, configFile string) (targets []doctor.Options, _ error) {
	hasNodeFlag := c.Flags().Changed("node")
	nodes := []string{""}
	if configFile == "" || hasNodeFlag {
		var err error
		if nodes, err = cli.NodeAddresses(c); err != nil {
			return nil, err
		} else if len(nodes) == 0 {
			return nil, errors.New("no node is installed here, and there is no profile; run this in the key directory, or pass --config or --node")
		} else if configFile != "" && len(nodes) > 1 {
			return nil, errors.New("--config describes a single node; pass only one --node with it")
		}
	}

	// Root would miss files that the node's user cannot read. The doctor itself reports a
	// configuration that cannot be loaded.
	cfg, err := config.Load(configFile)
	if err == nil && cfg.Dir == config.InstallDir && !hasNodeFlag && cli.PassphraseFile(c) == "" {
		if err := keydir.DropRootToOwner(cfg.DataDir); err != nil {
			return nil, err
		}
	}

	for _, address := range nodes {
		opts := doctor.Options{
			ConfigFile:     configFile,
			NodeAddress:    address,
			PassphraseFile: cli.PassphraseFile(c),
			ClientConfig:   nodeclient.Config(),
			Now:            cli.Now(),
		}
		if address != "" {
			opts.ClientConfig = nodeclient.ConfigFor(address)
		}

		targets = append(targets, opts)
	}

	return targets, nil
}
