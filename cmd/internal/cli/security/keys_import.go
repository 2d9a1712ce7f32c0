package security

import (
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
)

type keysImportOutput struct {
	Moved []keydir.ImportItem `json:"moved,omitzero"`
}

func newKeysImportCommand() *cobra.Command {
	c := cli.Command("import DIR|FILE --key-server SOCKET", cobra.ExactArgs(1), "Move existing keys into a key server")
	c.Long = `Replaces each key file with one that only the key server can use. The public keys stay the
same. This cannot be undone, so back up the key server first. Older copies of the files can
still be decrypted with the passphrase, so destroy them or rotate the keys.`
	cli.ShowKeyFlags(c)
	role := c.Flags().String("role", "",
		"role of FILE, if it cannot be inferred from the file name; use \"secret\" for a token or other plaintext file")
	skipConfirm := c.Flags().Bool("yes", false, "do not ask for confirmation")
	return cli.SetAction(c, func(args []string) error {
		protector := cli.KeyServerProtector()
		if protector.KeyServer == nil {
			return errors.New("no key server specified; pass --key-server")
		}

		importItems, err := keydir.PlanImport(args[0], keyclient.Role(*role))
		if err != nil {
			return err
		}

		for _, item := range importItems {
			fmt.Fprintln(c.ErrOrStderr(), item.File, item.Role)
		}

		if slices.ContainsFunc(importItems, func(item keydir.ImportItem) bool { return item.Encrypted }) {
			if protector.Passphrase, err = cli.ReadPassphrase(c, false); err != nil {
				return err
			}
		}

		err = cli.Confirm(c, *skipConfirm || len(importItems) == 0, "Permanently move these files into the key server?")
		if err != nil {
			return err
		}

		if err := keydir.Import(importItems, protector); err != nil {
			return err
		}

		return cli.Emit(c, keysImportOutput{importItems}, func(w i18n.Printer) {
			w.Printf("files moved into the key server: %d\n", len(importItems))
		})
	})
}
