package trial

import (
	"cmp"
	"fmt"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/demo"
	"github.com/hutong-project/hutong/node/base/release"
)

type versionOutput struct {
	Version  string `json:"version"`
	Commit   string `json:"commit,omitzero"`
	Go       string `json:"go"`
	Platform string `json:"platform"`
}

func buildInfo() versionOutput {
	return versionOutput{release.Version, release.Commit, runtime.Version(), runtime.GOOS + "/" + runtime.GOARCH}
}

// VersionCommand returns `hutong version`.
func VersionCommand() *cobra.Command {
	c := cli.Command("version", cobra.NoArgs, "Print the version")
	return cli.SetAction(c, func([]string) error {
		v := buildInfo()
		return cli.Emitf(c, v, "%s %s %s %s %s\n",
			c.Root().Name(), v.Version, cmp.Or(v.Commit, "(devel)"), v.Go, v.Platform)
	})
}

// SelfTestCommand returns `hutong self-test`.
func SelfTestCommand() *cobra.Command {
	c := cli.Command("self-test", cobra.NoArgs,
		"Test cryptography, storage and verdicts on this machine, with temporary nodes on loopback")
	return cli.SetAction(c, func([]string) error {
		if err := demo.SelfTest(c.Context(), cli.PreviewPrinter(c)); err != nil {
			return fmt.Errorf("the self-test failed: %w", err)
		}

		v := buildInfo()
		return cli.Emitf(c, v, "the self-test passed on %s\n", v.Platform)
	})
}
