package operate

import (
	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/consensus"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/i18n"
)

func newClusterUpgradeCommand() *cobra.Command {
	var finalize bool
	c := cli.Command("upgrade", cobra.NoArgs, "Show the progress of an upgrade, or finalize it")
	c.Long = `Shows the cluster version in force and the newest version that each node supports. Until you
run this command with --finalize, a new release keeps the rules and data formats in force, so
that it can run beside the previous one. Take a backup before you finalize. See docs/operate/routine.md.`
	c.Flags().BoolVar(&finalize, "finalize", false,
		"put the new cluster version in force; older releases cannot run afterwards")
	return cli.WithNode(c, cli.OperatorTokenUsage, func(n *client.Client, token string, _ []string) error {
		if finalize {
			cli.PrintTargetNode(c, c.Flag("node").Value.String())
		}

		v, err := n.Upgrade(c.Context(), token, finalize)
		if err != nil {
			return err
		}

		return cli.Emit(c, v, func(w i18n.Printer) { printVersions(w, v) })
	})
}

func printVersions(w i18n.Printer, v api.Versions) {
	w.Printf("cluster version in force: %d\n", v.InForce)
	for _, n := range v.Nodes {
		if n.Newest > 0 {
			w.Printf("%s supports up to cluster version %d\n", n.ID, n.Newest)
		}
	}

	if v.Unconverted > 0 {
		w.Printf("the leader is converting the stored trust lists; provinces left: %d. Writes and verdicts continue; run `hutong cluster upgrade` to see the progress\n",
			v.Unconverted)
	}

	if target, err := upgradeTargetVersion(v); err != nil {
		w.Printf("%s\n", err)
	} else if target > v.InForce {
		w.Printf("all nodes support cluster version %d; take a backup, then run this command again with --finalize\n",
			target)
	}
}

// upgradeTargetVersion applies the cluster's own rule, consensus.ClusterVersions.Target, to a
// response.
func upgradeTargetVersion(v api.Versions) (uint64, error) {
	versions := consensus.ClusterVersions{InForce: v.InForce}
	for _, n := range v.Nodes {
		versions.Nodes = append(versions.Nodes, consensus.NodeVersion(n))
	}

	return versions.Target()
}
