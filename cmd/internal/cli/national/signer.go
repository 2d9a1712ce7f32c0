package national

import (
	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/base/userfile"
	"github.com/hutong-project/hutong/trust/registry/national"
)

func newSignerCommand() *cobra.Command {
	c := cli.Command("signer", cobra.NoArgs, "Generate a signer's key on the signer's own machine")
	cli.ShowKeyFlags(c)
	dir := cli.DirFlag(c, "key directory to create")
	return cli.SetAction(c, func([]string) error {
		protector, err := cli.ReadProtectorForNewKeys(c)
		if err != nil {
			return err
		}

		newSigner, err := coordinator.CreateSigner(*dir, protector)
		if err != nil {
			return err
		}

		cli.PrintTargetDir(c, *dir)
		return cli.Emitf(c, newSigner,
			"key id %s\nKeep %s. Send %s to the coordinator, and compare the id by telephone.\n",
			newSigner.ID, newSigner.Key, newSigner.Request)
	})
}

// addSignerFlag adds --signer, which appends to keys.
func addSignerFlag(c *cobra.Command, keys *[]national.Key) {
	c.Flags().Func(
		"signer",
		"signer.json of a signer who keeps their own key; may be repeated",
		func(file string) error {
			key, err := userfile.Parse(file, userfile.MaxSmallBytes, coordinator.ReadSignerRequest)
			if err == nil {
				*keys = append(*keys, key)
			}

			return err
		},
	)
}

func printSigners(w i18n.Printer, keys []national.Key) {
	for _, k := range keys {
		w.Printf("key id %s\n", k.Key.ID())
	}

	if len(keys) > 0 {
		w.Printf("Confirm each id with its signer by telephone.\n")
	}
}
