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
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
)

// Command returns `hutong national`.
func Command() *cobra.Command {
	return cli.Group("national", "For the national coordinator: the member provinces and their keys", slices.Concat(
		cli.Section("To found the federation:", nationalSigner(), nationalInit(), nationalAdmit()),
		cli.Section(
			"To change the draft:",
			nationalMember(),
			nationalCompromised(),
			nationalNewEpoch(),
			nationalRotate(),
			nationalRoot(),
			nationalTypes(),
			nationalSet(),
		),
		cli.Section("To sign and publish:", nationalShow(), nationalSign(), nationalDiscard()),
		cli.Section("To watch the members:", nationalStatus()),
	)...)
}

type keyOutput struct {
	File string      `json:"file,omitzero"` // absent if the signer keeps the key
	ID   trust.KeyID `json:"id"`
}

type nationalInitOutput struct {
	Dir       string       `json:"dir"`
	Operator  string       `json:"operator"`
	Threshold int          `json:"threshold"`
	Keys      []keyOutput  `json:"keys"`
	Roots     []rootOutput `json:"roots,omitzero"`  // those of --root
	Centre    string       `json:"centre,omitzero"` // its key directory
}

func nationalInit() *cobra.Command {
	var o coordinator.Options
	c := cli.Command("init NAME [--root FILE] [SIGNER.json...]", cobra.MinimumNArgs(1),
		"Create the coordinator's key directory, on existing roots or, for a trial, with a root of its own")
	cli.ShowKeyFlags(c)
	roots := c.Flags().StringArray(
		"root",
		nil,
		"file with an existing root certificate; the federation then has no root key of its own; may be repeated",
	)
	dir := cli.DirFlag(c, "key directory to create")
	c.Flags().IntVar(&o.KeyCount, "keys", 3, "number of keys to generate here, if no SIGNER.json is given")
	c.Flags().IntVar(&o.Threshold, "threshold", 2, "number of keys that must sign a list")
	centre := centreFlags(c)
	return cli.SetAction(c, func(args []string) (err error) {
		if o.Operator = args[0]; strings.HasSuffix(o.Operator, ".json") {
			return fmt.Errorf("%s looks like a signer's file; give the coordinator's name first", o.Operator)
		}

		for _, file := range args[1:] {
			key, err := keydir.ParseFile(file, coordinator.ReadSigner)
			if err != nil {
				return err
			}

			o.SignerKeys = append(o.SignerKeys, key)
		}

		if len(o.SignerKeys) > 0 {
			if c.Flags().Changed("keys") {
				return errors.New("--keys generates keys here, and these signers keep their own; leave out --keys")
			}

			o.KeyCount = 0
		}

		if o.Roots, err = readRoots(*roots, coordinator.ReadRoots); err != nil {
			return err
		}

		var protector keyfile.Protector
		if o.KeyCount > 0 || len(o.Roots) == 0 || centre.dir != "" {
			if protector, err = cli.ReadProtectorForNewKeys(c); err != nil {
				return err
			}
		}

		made, err := centre.found(*dir, protector, o)
		if err != nil {
			return err
		}

		if _, err := made.UpdateExchangeFile(cli.Now()); err != nil {
			return err
		}

		cli.PrintDir(c, *dir)
		if len(o.Roots) == 0 {
			cli.PrintHangingIndent(
				cli.Stderr(c),
				0,
				"WARNING: a root of the coordinator's own is for trials only. 电子签名法 demands a licensed CA: for production, name the state's roots with --root.",
			)
		}

		out := nationalInitOutput{Dir: *dir, Operator: o.Operator, Threshold: made.Draft.Threshold, Centre: centre.dir}
		if len(o.Roots) > 0 {
			out.Roots = describeRoots(o.Roots, &made.Draft)
		}

		for i, k := range made.Draft.Keys {
			out.Keys = append(out.Keys, keyOutput{ID: k.Key.ID()})
			if i < o.KeyCount {
				out.Keys[i].File = made.KeyFile(i)
			}
		}

		return cli.Emit(c, out, func(w i18n.Printer) {
			printRoots(w, out.Roots)
			w.Printf("national coordinator %s: %d of %d keys sign a list\n", o.Operator, out.Threshold, len(out.Keys))
			if out.Centre != "" {
				w.Printf("the centre (100000) is admitted in the draft; its key directory is %s\n", out.Centre)
			}

			if len(o.SignerKeys) > 0 {
				printSigners(w, o.SignerKeys)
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

func nationalRotate() *cobra.Command {
	var r coordinator.Rotation
	c := cli.Command("rotate [--signer FILE] [--add N] [--drop KEYID] [--threshold K]", cobra.NoArgs,
		"Change the coordinator's keys; both the old and the new keys must sign")
	c.Flags().IntVar(&r.NewKeyCount, "add", 0, "number of keys to generate")
	c.Flags().StringArrayVar(
		&r.DropKeyIDs,
		"drop",
		nil,
		"id of a key to drop, or a prefix of at least 8 digits; may be repeated",
	)
	c.Flags().IntVar(&r.Threshold, "threshold", 0, "number of keys that must sign from then on (default: unchanged)")
	signerFlag(c, &r.SignerKeys)
	ws := workspaceFlags(c)
	rotate := func(f *coordinator.Coordinator, protector keyfile.Protector) error {
		out, err := f.Rotate(r, protector, cli.Now())
		if err != nil {
			return err
		}

		return cli.Emit(c, out, func(w i18n.Printer) {
			w.Printf("%d of %d keys sign national lists from the next one on\n", out.Threshold, len(out.Keys))
			var t cli.Table
			for _, file := range out.Added {
				t.AddField("  new", file)
			}

			for _, id := range out.Dropped {
				t.AddField("  dropped", id.String())
			}

			t.Print(w)
			printSigners(w, r.SignerKeys)
			w.Printf("The next list must meet both the old and the new threshold. Only the signers need to know.\n")
		})
	}

	return cli.SetAction(c, func([]string) error {
		return ws.editWithKeys(func(*coordinator.Coordinator) bool { return r.NewKeyCount > 0 }, rotate)
	})
}
