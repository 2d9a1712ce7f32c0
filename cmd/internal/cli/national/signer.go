package national

import (
	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/signing"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/words"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust/registry/national"
)

func nationalSigner() *cobra.Command {
	c := cli.Command("init --dir DIR", cobra.NoArgs, "Generate a signer's key on the signer's own machine")
	dir := cli.RequiredFlag(c, "dir", "key directory to create")
	return cli.Group("signer", "For a person who signs national lists", cli.Does(c, func([]string) error {
		guard, err := cli.NewGuard(c)
		if err != nil {
			return err
		}
		s, err := coordinator.CreateSigner(*dir, guard)
		if err != nil {
			return err
		}
		return cli.Emitf(c, s, "key id %s\nKeep %s. Send %s to the coordinator, and compare the id by telephone.\n", s.ID, s.Key, s.Request)
	}))
}

// signerFlag adds --signer, which appends to keys.
func signerFlag(c *cobra.Command, keys *[]national.Key) {
	c.Flags().Func("signer", "signer.json of a signer who keeps their own key; may be repeated", func(file string) error {
		key, err := keydir.Parse(file, coordinator.ReadSigner)
		if err == nil {
			*keys = append(*keys, key)
		}
		return err
	})
}

func printSigners(w words.Printer, keys []national.Key) {
	for _, k := range keys {
		w.Printf("key id %s\n", k.Key.ID())
	}
	if len(keys) > 0 {
		w.Printf("Compare each id with its signer by telephone.\n")
	}
}

func nationalPrepare() *cobra.Command {
	c := cli.Command("prepare --dir DIR --out DIR", cobra.NoArgs, "Freeze the next list and write the files that each signer needs")
	out := cli.RequiredFlag(c, "out", "directory to create for the signers")
	days := c.Flags().Int("days", signing.DefaultDays, "number of days for which the list is valid")
	return coordinatorDir.With(c, func(f *coordinator.Coordinator, _ []string) error {
		p, err := f.Prepare(*out, cli.Now(), *days)
		if err != nil {
			return err
		}
		files := p.List
		if p.Before != "" {
			files += " --before " + p.Before
		}
		return cli.Emitf(c, p, "digest %s\nSend %s to each signer, who runs `hutong national sign --key FILE --list %s`\n", p.Digest, *out, files)
	})
}
