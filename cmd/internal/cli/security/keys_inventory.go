package security

import (
	"cmp"
	"errors"
	"math"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/base/userfile"
	"github.com/hutong-project/hutong/node/security/keys/keyclient"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/node/tools/keyserver"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
)

func newKeysReportCommand() *cobra.Command {
	c := cli.Command("report --socket PATH | --dir DIR", cobra.NoArgs,
		"List a key server's keys and high-water marks, and verify its key usage log")
	cli.ShowGlobalFlags(c, "key-server")
	socket := c.Flags().String("socket", "", "the key server's Unix socket")
	dir := c.Flags().String("dir", "", "the directory of a stopped key server")
	c.MarkFlagsMutuallyExclusive("socket", "dir")
	emitReport := func(r *keyclient.Report) error {
		err := cli.Emit(c, r, func(w i18n.Printer) { printKeyReport(w, r) })
		if err != nil {
			return err
		}

		if r.UsageLog.Problem == "" {
			return nil
		}

		return cli.ExitCodeError(cli.ExitRefused)
	}

	return cli.SetAction(c, func([]string) error {
		if *dir != "" {
			return withKeyServer(
				c,
				stoppedKeyServerConfig(*dir),
				func(s *keyserver.Server) error { return emitReport(s.Report()) },
			)
		}

		socketPath := cmp.Or(*socket, os.Getenv(keyfile.KeyServerEnvVar))
		if socketPath == "" {
			return errors.New("specify the key server with --socket or --dir")
		}

		client := keyclient.New(keyclient.Config{Socket: socketPath})
		defer client.Close()

		r, err := client.Report()
		if err != nil {
			return err
		}

		return emitReport(r)
	})
}

func printKeyReport(w i18n.Printer, r *keyclient.Report) {
	if r.Device != "" {
		w.Printf("Device: %q\n", r.Device)
	}

	for _, k := range r.Keys {
		w.Printf("%s %s %s\n", k.ID.Short(), k.Role, k.Origin.Label)
		switch o := k.Origin; {
		case o.Index != 0:
			w.Printf("  taken from index %d of the device at %s by %s\n", o.Index, o.Made, o.By)
		case o.Imported:
			w.Printf("  imported at %s by %s; used in software\n", o.Made, o.By)
		default:
			w.Printf("  generated at %s by %s; used in software\n", o.Made, o.By)
		}

		w.Printf("  uses: %d, refused or failed: %d\n", k.Uses, k.Failures)
		if k.LastUsed != 0 {
			w.Printf("  last used at %s\n", k.LastUsed)
		}

		if k.Destroyed != 0 {
			w.Printf("  destroyed at %s by %s\n", k.Destroyed, k.DestroyedBy)
		}
	}

	for _, m := range r.HighWaterMarks {
		w.Printf("High-water mark %s: epoch %d, number %d, payload %s\n",
			m.Series, m.Epoch, m.Number, m.Payload.Short())
	}

	if r.UsageLog.Problem != "" {
		w.Printf("%s\n", phrase.Message(r.UsageLog.Problem))
		return
	}

	w.Printf("The key usage log began at %s. Its %d lines are intact and end with:\n%s\n",
		r.UsageLog.Since, r.UsageLog.Lines, r.UsageLog.Last)
}

// withReasonAndConfirmation adds --dir, --reason and --yes to a command.
func withReasonAndConfirmation(
	c *cobra.Command,
	question func() string,
	run func(cfg keyserver.Config, args []string, reason string) error,
) *cobra.Command {
	dir := cli.RequiredFlag(c, "dir", "the directory of a stopped key server")
	reason := cli.RequiredFlag(c, "reason", "reason for the change, which is recorded in the key usage log")
	skipConfirm := c.Flags().Bool("yes", false, "do not ask for confirmation")
	return cli.SetAction(c, func(args []string) error {
		if strings.TrimSpace(*reason) == "" || len(*reason) > 500 {
			return errors.New("--reason must be 1 to 500 bytes long")
		}

		if err := cli.Confirm(c, *skipConfirm, question()); err != nil {
			return err
		}

		return run(stoppedKeyServerConfig(*dir), args, *reason)
	})
}

// stoppedKeyServerConfig returns the configuration for opening a stopped key server. It sets no
// limit on the usage log, because the service may keep more than the default.
func stoppedKeyServerConfig(dir string) keyserver.Config {
	return keyserver.Config{Dir: dir, UsageLogMiB: math.MaxInt32}
}

func newKeysRepairCommand() *cobra.Command {
	c := cli.Command("repair (--reset-high-water-mark SERIES | --new-usage-log) --reason TEXT", cobra.NoArgs,
		"Allow a stopped key server to reuse a number that it has signed, or replace its lost key usage log")
	c.Long = `--reset-high-water-mark makes the key server forget the highest number it has signed in a
series, such as head/310000, list/310000 or national. Use it after you discard a signed draft,
after a restore that lost signed heads, or after an attacker got a very large number signed.

First make sure that no other province has the signed statement. Two statements with the same
number are proof of equivocation. If in doubt, ask the coordinator for a new epoch.

--new-usage-log allows a key server to start when its log is missing or corrupt. First move
what remains of the log aside, as evidence. The new log has no record of high-water marks,
destroyed keys or used indexes. After replacing or restoring the log, remove all used key pairs
from --indexes. Otherwise the key server will hand them out again as new keys.`
	series := c.Flags().String("reset-high-water-mark", "", "forget the highest signed number in this series")
	newUsageLog := c.Flags().Bool("new-usage-log", false, "replace a lost key usage log with an empty one")
	cli.RequireExactlyOne(c, "reset-high-water-mark", "new-usage-log")
	question := func() string {
		if *newUsageLog {
			return "Forget all high-water marks, destroyed keys and used indexes?"
		}

		return "Allow a second statement with a number that has already been signed?"
	}

	return withReasonAndConfirmation(c, question, func(cfg keyserver.Config, _ []string, reason string) error {
		if *newUsageLog {
			return startNewUsageLog(c, cfg, reason)
		}

		return withKeyServer(c, cfg, func(s *keyserver.Server) error {
			mark, err := s.ResetHighWaterMark(*series, reason)
			if err != nil {
				return err
			}

			return cli.Emitf(c, mark, "Reset the high-water mark %s, which was at epoch %d, number %d.\n",
				mark.Series, mark.Epoch, mark.Number)
		})
	})
}

func startNewUsageLog(c *cobra.Command, cfg keyserver.Config, reason string) error {
	cfg.NewUsageLogReason = reason
	if err := withKeyServer(c, cfg, func(*keyserver.Server) error { return nil }); err != nil {
		return err
	}

	return cli.Emitf(c, keysDirOutput{cfg.Dir},
		"Started a new key usage log. Run `hutong keys destroy` again for each destroyed key. If you use a device, remove all used key pairs from --indexes.\n")
}

type keysDestroyOutput struct {
	Key   trust.KeyID `json:"key"`
	Index uint32      `json:"index,omitzero"` // still to be erased in the device
}

func newKeysDestroyCommand() *cobra.Command {
	c := cli.Command("destroy ID|FILE --dir DIR --reason TEXT", cobra.ExactArgs(1),
		"Make a stopped key server permanently refuse to use a key")
	destroy := func(s *keyserver.Server, id, reason string) (err error) {
		if keydir.Exists(id) {
			if id, err = userfile.Parse(id, userfile.MaxSmallBytes, s.EnrolKey); err != nil {
				return err
			}
		}

		k, err := s.DestroyKey(id, reason)
		if err != nil {
			return err
		}

		return cli.Emit(c, keysDestroyOutput{k.ID, k.Origin.Index}, func(w i18n.Printer) {
			w.Printf("This key server now refuses key %s. Repeat this on the other key servers, and delete all copies of the key file.\n",
				k.ID.Short())
			if k.Origin.Index != 0 {
				w.Printf("Erase index %d of the device with the vendor's tool.\n", k.Origin.Index)
			}
		})
	}

	question := func() string { return "Destroy the key? Data encrypted with it will become unreadable." }
	return withReasonAndConfirmation(c, question, func(cfg keyserver.Config, args []string, reason string) error {
		return withKeyServer(c, cfg, func(s *keyserver.Server) error { return destroy(s, args[0], reason) })
	})
}

func newKeysPassphraseCommand() *cobra.Command {
	c := cli.Command("passphrase --dir DIR", cobra.NoArgs,
		"Change a stopped key server's passphrase: enter the old one, then the new one")
	dir := cli.RequiredFlag(c, "dir", "the directory of a stopped key server")
	return cli.SetAction(c, func([]string) error {
		return withKeyServer(c, stoppedKeyServerConfig(*dir), func(s *keyserver.Server) error {
			passphrase, err := promptKeyServerPassphrase(c, true)
			if err != nil {
				return err
			}

			if err := cli.CheckNewPassphrase(passphrase); err != nil {
				return err
			}

			if err := s.ChangePassphrase(passphrase); err != nil {
				return err
			}

			return cli.Emitf(c, keysDirOutput{*dir},
				"Changed the passphrase of %s. Older copies of keyserver.json still use the old passphrase.\n", *dir)
		})
	})
}
