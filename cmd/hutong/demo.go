package main

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/demo"
)

func demoCommand() *cobra.Command {
	var serve, lines bool
	var keep string
	c := command("demo", cobra.NoArgs, "Run three provinces of three nodes each, and issue, verify and revoke credentials")
	c.Long = `Starts a national coordinator (2 of 3 keys) and three provinces: 上海 310000, 浙江 330000 and 广东 440000.
Each province is a cluster of three processes with separate data directories, connected by TCP on loopback.
Each step prints a verdict, its reason and the measured delay. The exit code is 1 if a verdict is unexpected.
All files are in one temporary directory, which is removed at the end.`
	c.Flags().BoolVar(&serve, "serve", false, "keep the provinces up until Ctrl-C and print addresses and curl lines to try")
	c.Flags().StringVar(&keep, "documents", "", "directory in which to save a sealed OFD, an altered one and a photo of a code")
	c.Flags().BoolVar(&lines, "json", false, "print one JSON object per line instead of the table")
	return does(c, func([]string) error {
		binary, err := os.Executable()
		if err != nil {
			return fmt.Errorf("finding this program: %w", err)
		}
		err = demo.Run(c.Context(), demo.Options{Binary: binary, JSON: lines || wantsJSON(c), Serve: serve, Keep: keep, Out: c.OutOrStdout()})
		if errors.Is(err, demo.ErrDiffers) {
			fmt.Fprintln(c.ErrOrStderr(), "hutong:", err)
			return resultError(exitRefused)
		}
		return err
	})
}
