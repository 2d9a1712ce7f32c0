package security

import (
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/base/release"
	"github.com/hutong-project/hutong/node/base/userfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

type releaseOutput struct {
	Key   trust.KeyID `json:"key"`
	Files []string    `json:"files"`
}

// VerifyReleaseCommand returns `hutong verify-release`.
func VerifyReleaseCommand() *cobra.Command {
	c := cli.Command("verify-release DIR --key PUBLIC.pem", cobra.ExactArgs(1),
		"Check the signature and the files of a release before installing it")
	keyFile := cli.RequiredFlag(c, "key", "the publisher's public key, obtained separately from the release")
	programFile := c.Flags().String("program", "", "check this installed program instead of the files in DIR")
	return cli.SetAction(c, func(args []string) error {
		key, err := userfile.Parse(*keyFile, userfile.MaxSmallBytes, release.ParseKey)
		if err != nil {
			return err
		}

		dir, err := os.OpenRoot(args[0])
		if err != nil {
			return err
		}
		defer dir.Close()

		files, err := verifyReleaseFiles(dir.FS(), key, *programFile)
		if err != nil {
			return err
		}

		return cli.Emit(c, releaseOutput{key.ID(), files}, func(w i18n.Printer) {
			w.Printf("these files match what key %s signed\n", key.ID())
			for _, name := range files {
				w.Printf("  %s\n", name)
			}
		})
	})
}

// verifyReleaseFiles verifies the files in dir, or only programFile if it is set, and returns the
// names that they have in the release.
func verifyReleaseFiles(dir fs.FS, key *sm2sig.PublicKey, programFile string) ([]string, error) {
	if programFile == "" {
		return release.Verify(dir, key)
	}

	content, err := os.ReadFile(programFile)
	if err != nil {
		return nil, err
	}

	name, err := release.FindFileName(dir, key, content)
	return []string{name}, err
}
