package operate

import (
	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
)

// NodeCommand returns `hutong node`.
func NodeCommand() *cobra.Command {
	return cli.Group("node", "Install and run a node or a mirror on this machine",
		newNodeInstallCommand(), newNodeRunCommand(), newNodeCompactCommand(), newNodeEncryptCommand())
}
