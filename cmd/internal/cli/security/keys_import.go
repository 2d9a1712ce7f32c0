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
	c.Long = `Replaces each key file by one that only the key server can use. The public keys stay the same. There is no way back, so back up
the key server first. Older copies of the files still open with the passphrase: destroy them, or rotate the keys.`
	cli.ShowKeyFlags(c)
	role := c.Flags().String(
		"role",
		"",
		"the role of FILE, if its name does not tell; secret for a token or another file in clear",
	)
	skipConfirm := c.Flags().Bool("yes", false, "do not ask for confirmation")
	return cli.SetAction(c, func(args []string) error {
		protector := cli.KeyServerProtector()
		if protector.KeyServer == nil {
			return errors.New("no key server: pass --key-server")
		}

		moves, err := keydir.PlanImport(args[0], keyclient.Role(*role))
		if err != nil {
			return err
		}

		for _, m := range moves {
			fmt.Fprintln(c.ErrOrStderr(), m.File, m.Role)
		}

		if slices.ContainsFunc(moves, func(m keydir.ImportItem) bool { return m.Encrypted }) {
			if protector.Passphrase, err = cli.AskPassphrase(c, false); err != nil {
				return err
			}
		}

		err = cli.Confirm(c, *skipConfirm || len(moves) == 0, "Move these files into the key server for good?")
		if err != nil {
			return err
		}

		if err := keydir.Import(moves, protector); err != nil {
			return err
		}

		return cli.Emit(c, keysImportOutput{moves}, func(w i18n.Printer) {
			w.Printf("files moved into the key server: %d\n", len(moves))
		})
	})
}
