package national

import (
	"slices"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/words"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
)

var coordinatorDir = cli.KeyDir[*coordinator.Coordinator]{Usage: "the coordinator's key directory", Load: coordinator.Load}

// Command returns `hutong national`.
func Command() *cobra.Command {
	return cli.Group("national", "For the national coordinator: the member provinces and their keys", slices.Concat(
		cli.Section("To found the federation:", nationalInit(), nationalAdmit(), nationalSigner(), nationalFederationKey()),
		cli.Section("To change the draft:",
			nationalSuspend(),
			nationalChange("readmit", "End the suspension of a province", national.Admitted),
			nationalChange("withdraw", "Permanently withdraw a suspended province; the status of its credentials stays unknown", national.Withdrawn),
			nationalCompromised(), nationalNewSession(), nationalRotate(), nationalPolicy(), nationalFormat()),
		cli.Section("To say which CAs count:", nationalRoot(), nationalImportCRL()),
		cli.Section("To name the credential types:", nationalType()),
		cli.Section("To say whose codes go where:", nationalCode()),
		cli.Section("To sign and publish:", nationalShow(), nationalSign(), nationalFetch(), nationalPrepare(), nationalPublish(), nationalDiscard()),
		cli.Section("To watch the members:", nationalStatus(), nationalChanges()),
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
	var dir string
	var o coordinator.Options
	c := cli.Command("init --dir DIR --operator NAME [--root FILE]", cobra.NoArgs, "Create the coordinator's key directory, on existing roots or with a root of its own")
	roots := c.Flags().StringArray("root", nil, "file with an existing root certificate; the federation then has no root key of its own; may be repeated")
	c.Flags().StringVar(&dir, "dir", "", "key directory to create")
	c.Flags().StringVar(&o.Operator, "operator", "", "display name of the coordinator")
	c.Flags().IntVar(&o.Keys, "keys", 3, "number of keys")
	c.Flags().IntVar(&o.Threshold, "threshold", 2, "number of keys that must sign a list")
	signerFlag(c, &o.Signers)
	centre := centreFlags(c)
	c.MarkFlagsMutuallyExclusive("keys", "signer")
	cli.Require(c, "dir", "operator")
	return cli.Does(c, func([]string) (err error) {
		if len(o.Signers) > 0 {
			o.Keys = 0
		}
		if o.Roots, err = readRoots(*roots, coordinator.ReadRoots); err != nil {
			return err
		}
		guard, err := cli.NewGuard(c)
		if err != nil {
			return err
		}
		made, err := centre.found(dir, guard, o)
		if err != nil {
			return err
		}
		out := nationalInitOutput{Dir: dir, Operator: o.Operator, Threshold: made.Draft.Threshold, Centre: centre.dir}
		if len(o.Roots) > 0 {
			out.Roots = describeRoots(o.Roots, &made.Draft)
		}
		for i, k := range made.Draft.Keys {
			out.Keys = append(out.Keys, keyOutput{ID: k.Key.ID()})
			if i < o.Keys {
				out.Keys[i].File = made.KeyFile(i)
			}
		}
		return cli.Emit(c, out, func(w words.Printer) {
			printRoots(w, out.Roots)
			w.Printf("national coordinator %s: %d of %d keys sign a list\n", o.Operator, out.Threshold, len(out.Keys))
			if out.Centre != "" {
				w.Printf("the centre (100000) is admitted in the draft; its key directory is %s\n", out.Centre)
			}
			if len(o.Signers) > 0 {
				printSigners(w, o.Signers)
				return
			}
			var t cli.Table
			for _, k := range out.Keys {
				t.Row("  "+k.File, k.ID.Short())
			}
			t.Print(w)
			w.Printf("Give each key file to a different person; they sign in turn.\n")
		})
	})
}

func nationalRotate() *cobra.Command {
	var r coordinator.Rotation
	c := cli.Command("rotate --dir DIR [--add N] [--drop KEYID] [--threshold K]", cobra.NoArgs,
		"Change the coordinator's keys; both the old and the new keys must sign")
	c.Flags().IntVar(&r.Add, "add", 0, "number of keys to generate")
	c.Flags().StringArrayVar(&r.Drop, "drop", nil, "id of a key to drop, or a prefix of at least 8 digits; may be repeated")
	c.Flags().IntVar(&r.Threshold, "threshold", 0, "number of keys that must sign from then on (default: unchanged)")
	signerFlag(c, &r.Signers)
	return coordinatorDir.WithKeys(c, func(f *coordinator.Coordinator, guard keyfile.Guard, _ []string) error {
		out, err := f.Rotate(r, guard, cli.Now())
		if err != nil {
			return err
		}
		return cli.Emit(c, out, func(w words.Printer) {
			w.Printf("%d of %d keys sign national lists from the next one on\n", out.Threshold, len(out.Keys))
			var t cli.Table
			for _, file := range out.Added {
				t.Field("  new", file)
			}
			for _, id := range out.Dropped {
				t.Field("  dropped", id.String())
			}
			t.Print(w)
			printSigners(w, r.Signers)
			w.Printf("The next list must meet both the old and the new threshold. Only the signers need to know.\n")
		})
	})
}

type federationKeyOutput struct {
	File string `json:"file"`
}

func nationalFederationKey() *cobra.Command {
	var out federationKeyOutput
	c := cli.Command("federation-key --out FILE", cobra.NoArgs,
		"Generate the optional network key that every node then needs for a handshake")
	c.Flags().StringVar(&out.File, "out", "", "file to create")
	cli.Require(c, "out")
	return cli.Does(c, func([]string) error {
		if err := keyfile.NewFederationKey(out.File); err != nil {
			return err
		}
		return cli.Emit(c, out, func(w words.Printer) {
			w.Printf("wrote %s; send it to every province over a confidential channel\n", out.File)
			w.Printf("and set it as federation.networkKey in the configuration of every node.\n")
		})
	})
}
