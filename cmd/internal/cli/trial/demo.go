package trial

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/demo"
)

// DemoCommand returns `hutong demo`.
func DemoCommand() *cobra.Command {
	var serve, asTable, asJSON, useGM bool
	var documentsDir string
	c := cli.Command("demo [FILE | FOLDER]…", cobra.ArbitraryArgs,
		"Run three provinces with three nodes each, and issue, verify and revoke credentials")
	c.Long = `Starts a national coordinator (2 of 3 keys) and three provinces: Shanghai 310000, Zhejiang
330000 and Guangdong 440000. Each province is a cluster of three processes with separate data
directories, connected by TCP on loopback. Guangdong also runs a licence store, for a citizen
who needs a copy at a counter in Shanghai.

The demo runs through a short scenario. The exit code is 1 if any verdict is unexpected. The
licences are specimens, and a web page on loopback simulates the holder's phone. All files are
in one temporary directory, which is removed at the end.

If you pass your own sealed files, the demo instead enrols their signers in Guangdong, affirms
the intact files, and verifies each in Zhejiang. It trusts whoever signed them, so a "valid"
verdict proves nothing about them. Your files are not changed or kept, and never leave this
machine.`
	c.Flags().BoolVar(&serve, "serve", false,
		"keep the provinces running until Ctrl-C, so that you can try the console (default on a terminal)")
	c.Flags().StringVar(&documentsDir, "documents", "",
		"directory in which to save valid, revoked and forged sample credentials")
	c.Flags().BoolVar(&asTable, "table", false,
		"print every step with its verdict, reason and delay, and all nodes and tokens")
	c.Flags().BoolVar(&asJSON, "json", false, "print every step as one JSON object")
	c.Flags().BoolVar(&useGM, "gm", false,
		"use TLCP, key servers, certificates, and signed and encrypted files; then tamper with the files")
	return cli.SetAction(c, func(paths []string) error {
		executablePath, err := os.Executable()
		if err != nil {
			return fmt.Errorf("finding this program: %w", err)
		}

		asJSON = asJSON || cli.WantsJSON(c)
		if !c.Flags().Changed("serve") {
			serve = !asJSON && term.IsTerminal(int(os.Stdin.Fd())) && term.IsTerminal(int(os.Stdout.Fd()))
		}

		if len(paths) > 0 {
			if useGM || asTable || documentsDir != "" {
				return errors.New("--gm, --table and --documents cannot be combined with your own files")
			}

			return demo.RunOnFiles(c.Context(), demo.FilesOptions{
				Binary:   executablePath,
				Paths:    paths,
				JSON:     asJSON,
				Serve:    serve,
				Out:      cli.Stdout(c),
				Progress: cli.NewProgress(c),
			})
		}

		outputFormat := demo.FormatShort
		if asJSON {
			outputFormat = demo.FormatJSON
		} else if asTable {
			outputFormat = demo.FormatTable
		}

		err = demo.Run(c.Context(), demo.Options{
			Binary:  executablePath,
			GM:      useGM,
			Format:  outputFormat,
			Serve:   serve,
			SaveDir: documentsDir,
			Out:     cli.Stdout(c),
			ErrOut:  cli.Stderr(c),
		})
		if errors.Is(err, demo.ErrUnexpectedVerdict) {
			cli.Stderr(c).Printf("hutong: %v\n", err)
			return cli.ExitCodeError(cli.ExitRefused)
		}

		return err
	})
}
