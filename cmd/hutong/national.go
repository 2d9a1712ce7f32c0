package main

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/node/ceremony/coordinator"
	"github.com/hutong-project/hutong/node/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/national"
)

// national is what the national coordinator does.
func nationalCommand() *cobra.Command {
	return group("national", "For the national coordinator: who belongs, under which keys",
		nationalInit(), nationalAdmit(),
		nationalChange("suspend", "Suspend a province: what it issues from now on cannot be decided", national.Suspended),
		nationalChange("readmit", "End the suspension of a province", national.Admitted),
		nationalChange("withdraw", "Withdraw a suspended province for ever; what it issued before keeps its answer", national.Withdrawn),
		nationalNewSession(), nationalRotate(), nationalFormat(),
		nationalSign(), nationalPublish(), nationalDiscard(), nationalFederationKey())
}

type keyOutput struct {
	File string      `json:"file"`
	ID   trust.KeyID `json:"id"`
}

type nationalInitOutput struct {
	Dir       string      `json:"dir"`
	Operator  string      `json:"operator"`
	Threshold int         `json:"threshold"`
	Keys      []keyOutput `json:"keys"`
}

func nationalInit() *cobra.Command {
	var dir string
	var o coordinator.Options
	c := command("init --dir DIR --operator NAME", cobra.NoArgs, "Make the coordinator's folder: its keys and the national root")
	c.Flags().StringVar(&dir, "dir", "", "folder to make")
	c.Flags().StringVar(&o.Operator, "operator", "", "name of the coordinator, for people")
	c.Flags().IntVar(&o.Keys, "keys", 3, "how many keys")
	c.Flags().IntVar(&o.Threshold, "threshold", 2, "how many of them must sign a list")
	require(c, "dir", "operator")
	return does(c, func([]string) error {
		passphrase, err := newPassphrase(c)
		if err != nil {
			return err
		}
		made, err := coordinator.Create(dir, passphrase, o, now())
		if err != nil {
			return err
		}
		out := nationalInitOutput{Dir: dir, Operator: o.Operator, Threshold: made.Draft.Threshold}
		for i, k := range made.Draft.Keys {
			out.Keys = append(out.Keys, keyOutput{made.KeyFile(i), k.Key.ID()})
		}
		return emit(c, out, func(w io.Writer) {
			fmt.Fprintf(w, "national coordinator %s: %d of %d keys sign a list\n", o.Operator, out.Threshold, len(out.Keys))
			var t table
			for _, k := range out.Keys {
				t.row("  "+k.File, k.ID.Short())
			}
			t.print(w)
			fmt.Fprintln(w, "Give each key file to another person; they sign one after the other.")
		})
	})
}

// nationalRotate changes the coordinator's own keys.
func nationalRotate() *cobra.Command {
	var r coordinator.Rotation
	c := command("rotate --dir DIR [--add N] [--drop KEYID] [--threshold K]", cobra.NoArgs,
		"Change the coordinator's own keys; the keys before and the new ones must both sign")
	c.Flags().IntVar(&r.Add, "add", 0, "how many new keys to make")
	c.Flags().StringArrayVar(&r.Drop, "drop", nil, "id of a key that goes, or its first 8 digits or more; may be repeated")
	c.Flags().IntVar(&r.Threshold, "threshold", 0, "how many keys must sign from then on (default: as it is)")
	return coordinatorDir.withKeys(c, func(f *coordinator.Coordinator, passphrase []byte, _ []string) error {
		out, err := f.Rotate(r, passphrase, now())
		if err != nil {
			return err
		}
		return emit(c, out, func(w io.Writer) {
			fmt.Fprintf(w, "%d of %d keys sign national lists from the next one on\n", out.Threshold, len(out.Keys))
			var t table
			for _, file := range out.Added {
				t.row("  new", file)
			}
			for _, id := range out.Dropped {
				t.row("  gone", id.String())
			}
			t.print(w)
			fmt.Fprintln(w, "Enough keys of the list before and enough of the new ones must sign it; nobody needs to be told but the signers.")
		})
	})
}

type federationKeyOutput struct {
	File string `json:"file"`
}

// nationalFederationKey makes the key that all nodes of the federation share.
func nationalFederationKey() *cobra.Command {
	var out federationKeyOutput
	c := command("federation-key --out FILE", cobra.NoArgs,
		"Make the key that all nodes of the federation may share: who lacks it cannot begin a handshake")
	c.Flags().StringVar(&out.File, "out", "", "file to make")
	require(c, "out")
	return does(c, func([]string) error {
		if err := keyfile.NewFederationKey(out.File); err != nil {
			return err
		}
		return emit(c, out, func(w io.Writer) {
			fmt.Fprintf(w, "wrote %s; give it to every province by a way that others cannot read\n", out.File)
			fmt.Fprintln(w, "and name it as federation.networkKey in the configuration of every node.")
		})
	})
}
