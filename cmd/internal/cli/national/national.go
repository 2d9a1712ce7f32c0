package national

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/base/userfile"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
)

// Command returns `hutong national`.
func Command() *cobra.Command {
	return cli.Group(
		"national",
		"For the national coordinator: manage the member provinces and their keys",
		slices.Concat(
			cli.HelpSection("To set up the federation:", newSignerCommand(), newInitCommand(), newAdmitCommand()),
			cli.HelpSection("To change the draft:",
				newMemberCommand(), newCompromisedCommand(), newNewEpochCommand(), newRotateCommand(), newRootCommand(),
				newTypesCommand(), newSetCommand()),
			cli.HelpSection("To sign and publish:", newShowCommand(), newSignCommand(), newDiscardCommand()),
			cli.HelpSection("To monitor the members:", newStatusCommand()),
		)...)
}

type keyOutput struct {
	File string      `json:"file,omitzero"` // absent if the signer keeps the key
	ID   trust.KeyID `json:"id"`
}

type initOutput struct {
	Dir       string       `json:"dir"`
	Operator  string       `json:"operator"`
	Threshold int          `json:"threshold"`
	Keys      []keyOutput  `json:"keys"`
	Roots     []rootOutput `json:"roots,omitzero"`  // those of --root
	Centre    string       `json:"centre,omitzero"` // the centre's key directory
}

func newInitCommand() *cobra.Command {
	var opts coordinator.Options
	c := cli.Command("init NAME [--root FILE] [SIGNER.json...]", cobra.MinimumNArgs(1),
		"Create the coordinator's key directory, using existing roots or, for a trial, a root of its own")
	cli.ShowKeyFlags(c)
	rootFiles := c.Flags().StringArray("root", nil,
		"file with an existing root certificate; the federation then has no root key of its own; may be repeated")
	dir := cli.DirFlag(c, "key directory to create")
	c.Flags().IntVar(&opts.NewKeyCount, "keys", 3, "number of keys to generate here, if no SIGNER.json is given")
	c.Flags().IntVar(&opts.Threshold, "threshold", 2, "number of keys that must sign a list")
	centre := addCentreFlags(c)
	return cli.SetAction(c, func(args []string) (err error) {
		if opts.OperatorName = args[0]; strings.HasSuffix(opts.OperatorName, ".json") {
			return fmt.Errorf("%s looks like a signer's file; specify the coordinator's name first", opts.OperatorName)
		}

		for _, file := range args[1:] {
			key, err := userfile.Parse(file, userfile.MaxSmallBytes, coordinator.ReadSignerRequest)
			if err != nil {
				return err
			}

			opts.ExternalKeys = append(opts.ExternalKeys, key)
		}

		if len(opts.ExternalKeys) > 0 {
			if c.Flags().Changed("keys") {
				return errors.New("--keys cannot be used with signers' files, because those signers keep their own keys; omit --keys")
			}

			opts.NewKeyCount = 0
		}

		if opts.Roots, err = readRoots(*rootFiles, coordinator.ReadRoots); err != nil {
			return err
		}

		var protector keyfile.Protector
		if opts.NewKeyCount > 0 || len(opts.Roots) == 0 || centre.dir != "" {
			if protector, err = cli.ReadProtectorForNewKeys(c); err != nil {
				return err
			}
		}

		coord, err := centre.createCoordinator(*dir, protector, opts)
		if err != nil {
			return err
		}

		if _, err := coord.UpdateExchangeFile(cli.Now()); err != nil {
			return err
		}

		cli.PrintTargetDir(c, *dir)
		if len(opts.Roots) == 0 {
			cli.PrintHangingIndent(cli.Stderr(c), 0,
				"WARNING: the coordinator's own root is for trials only. The Electronic Signature Law (电子签名法) requires a licensed CA; for production, specify the state's roots with --root.")
		}

		out := initOutput{Dir: *dir, Operator: opts.OperatorName, Threshold: coord.Draft.Threshold, Centre: centre.dir}
		if len(opts.Roots) > 0 {
			out.Roots = describeRoots(opts.Roots, &coord.Draft)
		}

		for i, k := range coord.Draft.Keys {
			out.Keys = append(out.Keys, keyOutput{ID: k.Key.ID()})
			if i < opts.NewKeyCount {
				out.Keys[i].File = coord.KeyFile(i)
			}
		}

		return cli.Emit(c, out, func(w i18n.Printer) {
			printRoots(w, out.Roots)
			w.Printf("national coordinator %s: %d of %d keys must sign each list\n",
				opts.OperatorName, out.Threshold, len(out.Keys))
			if out.Centre != "" {
				w.Printf("the centre (100000) is admitted in the draft; its key directory is %s\n", out.Centre)
			}

			if len(opts.ExternalKeys) > 0 {
				printSigners(w, opts.ExternalKeys)
				return
			}

			var t cli.Table
			for _, k := range out.Keys {
				t.AddRow("  "+k.File, k.ID.Short())
			}

			t.Print(w)
			w.Printf("Give each key file to a different person; they sign in turn.\n")
		})
	})
}

func newRotateCommand() *cobra.Command {
	var rotation coordinator.KeyRotation
	c := cli.Command("rotate [--signer FILE] [--add N] [--drop KEYID] [--threshold K]", cobra.NoArgs,
		"Change the coordinator's keys; both the old and the new keys must sign")
	c.Flags().IntVar(&rotation.NewKeyCount, "add", 0, "number of keys to generate")
	c.Flags().StringArrayVar(&rotation.DropKeyPrefixes, "drop", nil,
		"id of a key to drop, or a prefix of at least 8 digits; may be repeated")
	c.Flags().
		IntVar(&rotation.Threshold, "threshold", 0, "number of keys that must sign future lists (default: unchanged)")
	addSignerFlag(c, &rotation.ExternalKeys)
	ws := addWorkspaceFlags(c)
	rotate := func(coord *coordinator.Coordinator, protector keyfile.Protector) error {
		out, err := coord.RotateKeys(rotation, protector, cli.Now())
		if err != nil {
			return err
		}

		return cli.Emit(c, out, func(w i18n.Printer) {
			w.Printf("%d of %d keys must sign each national list, starting with the next one\n",
				out.Threshold, len(out.Keys))
			var t cli.Table
			for _, file := range out.Added {
				t.AddField("  new", file)
			}

			for _, id := range out.Dropped {
				t.AddField("  dropped", id.String())
			}

			t.Print(w)
			printSigners(w, rotation.ExternalKeys)
			w.Printf("The next list must meet both the old and the new threshold. Only the signers need to be told.\n")
		})
	}

	return cli.SetAction(c, func([]string) error {
		return ws.editDraftWithKeys(func(*coordinator.Coordinator) bool { return rotation.NewKeyCount > 0 }, rotate)
	})
}
