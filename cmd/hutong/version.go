package main

import (
	"cmp"
	"fmt"
	"io"
	"io/fs"
	"os"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/demo"
	"github.com/hutong-project/hutong/node/keys/keydir"
	"github.com/hutong-project/hutong/node/ops/release"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/crypto/sm2sig"
)

type versionOutput struct {
	Version  string `json:"version"`
	Commit   string `json:"commit,omitzero"`
	Go       string `json:"go"`
	Platform string `json:"platform"`
}

func thisBuild() versionOutput {
	return versionOutput{release.Version, release.Commit, runtime.Version(), runtime.GOOS + "/" + runtime.GOARCH}
}

func versionCommand() *cobra.Command {
	c := command("version", cobra.NoArgs, "Print the version")
	return does(c, func([]string) error {
		v := thisBuild()
		return emit(c, v, func(w io.Writer) { fmt.Fprintln(w, "hutong", v.Version, cmp.Or(v.Commit, "(devel)"), v.Go, v.Platform) })
	})
}

type releaseOutput struct {
	Key   trust.KeyID `json:"key"`
	Files []string    `json:"files"`
}

func verifyReleaseCommand() *cobra.Command {
	c := command("verify-release DIR --key PUBLIC.pem", cobra.ExactArgs(1), "Check the signature and the files of a release before installing it")
	keyFile := requiredFlag(c, "key", "the publisher's public key, obtained separately from the release")
	program := c.Flags().String("program", "", "check this installed program instead of the files in DIR")
	return does(c, func(args []string) error {
		key, err := keydir.Parse(*keyFile, release.ParseKey)
		if err != nil {
			return err
		}
		dir, err := os.OpenRoot(args[0])
		if err != nil {
			return err
		}
		defer dir.Close()
		files, err := verifyFiles(dir.FS(), key, *program)
		if err != nil {
			return err
		}
		return emit(c, releaseOutput{key.ID(), files}, func(w io.Writer) {
			fmt.Fprintf(w, "these files are as key %s signed them\n", key.ID())
			for _, name := range files {
				fmt.Fprintln(w, " ", name)
			}
		})
	})
}

// verifyFiles returns the release's names of the files in dir, or that of the program if there is one.
func verifyFiles(dir fs.FS, key *sm2sig.PublicKey, program string) ([]string, error) {
	if program == "" {
		return release.Verify(dir, key)
	}
	content, err := os.ReadFile(program)
	if err != nil {
		return nil, err
	}
	name, err := release.Identify(dir, key, content)
	return []string{name}, err
}

func selfTestCommand() *cobra.Command {
	c := command("self-test", cobra.NoArgs, "Test cryptography, storage and verdicts on this machine, with temporary nodes on loopback")
	return does(c, func([]string) error {
		if err := demo.SelfTest(c.Context(), previewWriter(c)); err != nil {
			return fmt.Errorf("the self-test failed: %w", err)
		}
		v := thisBuild()
		return emitf(c, v, "the self-test passed on %s\n", v.Platform)
	})
}
