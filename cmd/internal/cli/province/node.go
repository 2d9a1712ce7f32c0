package province

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/config"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
)

func newNodeCommand() *cobra.Command {
	return cli.Group("node", "Add, move and remove the province's nodes and mirrors",
		newNodeAddCommand(), newNodeMoveCommand(), newNodeRemoveCommand())
}

type nodeChangeOutput struct {
	Node    string         `json:"node"`
	Address string         `json:"address,omitzero"` // the node's address within the cluster
	Cluster bool           `json:"cluster"`          // whether the running cluster has applied the change
	Request trust.Digest   `json:"request,omitzero"` // digest of the new request; absent if its keys are offline
	Bundles writtenBundles `json:"bundles,omitzero"`
}

// withOptionalKeyDir runs action like cli.ProvinceKeyDir.WithLockAndProtector. If the current directory is not
// a key directory, it runs clusterOnlyAction instead.
func withOptionalKeyDir(
	c *cobra.Command,
	action func(*province.Province, keyfile.Protector, []string) error,
	clusterOnlyAction func([]string) (nodeChangeOutput, error),
) *cobra.Command {
	runInKeyDir := cli.ProvinceKeyDir.WithLockAndProtector(cli.MarkMutating(c), action).RunE
	return cli.SetAction(c, func(args []string) error {
		if c.Flags().Changed("dir") || province.IsKeyDir(".") {
			return runInKeyDir(c, args)
		}

		out, err := clusterOnlyAction(args)
		if err != nil {
			return err
		}

		out.Cluster = true
		return cli.Emitf(c, out,
			"The cluster has applied the change to %s. This is not the key directory; run the command there too, unless you already have.\n",
			out.Node)
	})
}

// recordClusterResult records the result of applying a change to the cluster. If no leader is
// reachable, it returns nil, so that the key directory is still changed.
func (out *nodeChangeOutput) recordClusterResult(err error) error {
	out.Cluster = err == nil
	if errors.Is(err, errNoLeader) {
		return nil
	}

	return err
}

// emit prints the result. It returns exitPending if the cluster has not applied the change yet.
func (out *nodeChangeOutput) emit(c *cobra.Command, print func(i18n.Printer)) error {
	if err := cli.Emit(c, out, print); err != nil {
		return err
	}

	if out.Cluster {
		return nil
	}

	return cli.ExitCodeError(exitPending)
}

func (out *nodeChangeOutput) printRemainingStep(w i18n.Printer, command string) {
	if !out.Cluster {
		w.Printf("Only the key directory has changed, because no cluster leader responded. Once there is a leader, run this command here or with the operator's profile:\n  %s\n",
			command)
	}
}

func addAddressFlags(c *cobra.Command, addresses *province.Addresses) (basePort *int) {
	c.Flags().StringVar(&addresses.Listen, "listen", "", "IP address to listen on if it differs from HOST")
	c.Flags().StringVar(&addresses.ClusterHost, "cluster-host", "",
		"the node's host in the cluster's private network, if it differs from HOST")
	return c.Flags().Int("base-port", 0, "base port, as in \"hutong province init\" (default: the current ports)")
}

func newNodeAddCommand() *cobra.Command {
	var requestedAddrs province.Addresses
	c := cli.Command("add HOST | NAME [URL] --mirror", cobra.RangeArgs(1, 2),
		"Add a node to the running cluster or admit a mirror, then write its bundle")
	c.Long = `Creates a node's keys and bundle, and adds the node to the running cluster as a non-voter.
Install the bundle afterwards. The cluster promotes the node once it has caught up. Outside the
key directory, "hutong province node add ID HOST:PORT" updates only the running cluster.

Every node holds the province's signing key. To verify credentials in a city without placing
that key there, add a mirror. URL is the address at which clients reach the mirror. Without a
URL, the mirror serves only its own machine. To change a mirror, run the command again.`
	basePort := addAddressFlags(c, &requestedAddrs)
	mirrorOpts := addMirrorFlags(c)
	readOnly := c.Flags().Bool("read-only", false,
		"never promote the node automatically; it only replicates and verifies")
	for _, name := range []string{"read-only", "listen", "cluster-host", "base-port"} {
		c.MarkFlagsMutuallyExclusive("mirror", name)
	}

	changeMembership := addClusterFlags(c)
	return withOptionalKeyDir(c, func(p *province.Province, protector keyfile.Protector, args []string) error {
		if mirrorOpts.isMirror {
			return mirrorOpts.addOrUpdate(c, p, protector, args)
		}

		node, err := findOrAddNode(c, p, protector, args, requestedAddrs, *basePort)
		if err != nil {
			return err
		}

		out := nodeChangeOutput{Node: node.ID, Address: node.MemberAddress()}
		if out.Bundles, err = writeOutdatedBundles(c, p, protector); err != nil {
			return err
		}

		err = out.recordClusterResult(changeMembership(p.Code, func(m *membershipClient) error {
			return m.addMember(api.Join{ID: node.ID, Address: node.MemberAddress(), ReadOnly: *readOnly})
		}))
		if err != nil {
			return err
		}

		if out.Cluster {
			if err := p.MarkJoined(node.ID); err != nil {
				return err
			}
		}

		clusterCommand := "hutong province node add " + node.ID + " " + node.MemberAddress()
		if *readOnly {
			clusterCommand += " --read-only"
		}

		return out.emit(c, func(w i18n.Printer) {
			w.Printf("node %s at %s, peer\n  %s\n", node.ID, p.NodeURL(node), node.Peer)
			out.Bundles.print(w)
			out.printRemainingStep(w, clusterCommand)
			w.Printf("Run `hutong province publish`; other provinces admit the node once a published trust list includes it.\n")
			cli.PrintIndented(w, 0, "Clients fail over only to the nodes in their profiles. Hand out the updated files in %s again, and add %s to \"nodes\" in any other profile.",
				filepath.Join(p.Dir(), province.ProfileDir), p.NodeURL(node))
		})
	}, func(args []string) (nodeChangeOutput, error) {
		if mirrorOpts.isMirror || len(args) != 2 || config.CheckAddress(args[1]) != nil {
			return nodeChangeOutput{}, errors.New("this is not a key directory; change to the key directory or pass --dir, or update only the cluster with `hutong province node add ID HOST:PORT`")
		}

		req := api.Join{ID: args[0], Address: args[1], ReadOnly: *readOnly}
		return nodeChangeOutput{
			Node:    req.ID,
			Address: req.Address,
		}, changeMembership("", func(m *membershipClient) error { return m.addMember(req) })
	})
}

// findOrAddNode returns the node named in args. It creates the node unless an earlier command has
// already done so.
func findOrAddNode(
	c *cobra.Command,
	p *province.Province,
	protector keyfile.Protector,
	args []string,
	requestedAddrs province.Addresses,
	basePort int,
) (province.Node, error) {
	node, alreadyAdded, err := p.FindAddedNode(args[0], basePort)

	// A second argument is valid only in the form ID HOST:PORT, which applies an earlier command to
	// the cluster.
	hasStrayArgument := len(args) == 2 && (!alreadyAdded || args[1] != node.MemberAddress())
	hasMirrorFlag := c.Flags().Changed("region") || c.Flags().Changed("subject-keys")
	if hasStrayArgument || hasMirrorFlag {
		return node, errors.New("unexpected arguments: a node takes only its host; to add a mirror, pass --mirror")
	}

	if err != nil {
		return node, err
	}

	if alreadyAdded {
		return node, nil
	}

	if _, err := p.Node(args[0]); err == nil {
		return node, fmt.Errorf("%s was removed, and node ids cannot be reused; specify the new node's host", args[0])
	}

	addresses, err := p.NextNodeAddresses(args[0], basePort)
	if err != nil {
		return node, err
	}

	addresses.Listen = requestedAddrs.Listen
	addresses.ClusterHost = requestedAddrs.ClusterHost
	return p.AddNode(addresses, protector)
}

func newNodeMoveCommand() *cobra.Command {
	var newAddrs province.Addresses
	c := cli.Command("move NODE HOST", cobra.ExactArgs(2),
		"Change a node's address in the cluster, the bundles and future lists")
	c.Long = `Stop the node, run this command, and install the node's bundle at the new address. If so many
nodes have moved that there is no leader, run the command for each of them and install all the
bundles. The cluster then records the new addresses automatically.

Outside the key directory, the command updates only the running cluster, and HOST may include a
port.`
	basePort := addAddressFlags(c, &newAddrs)
	changeMembership := addClusterFlags(c)
	return withOptionalKeyDir(c, func(p *province.Province, protector keyfile.Protector, args []string) error {
		node, err := p.Node(args[0])
		if err != nil {
			return err
		}

		oldURL := p.NodeURL(node)
		var out nodeChangeOutput
		if args[1] != node.MemberAddress() { // otherwise only the cluster remains to be updated
			if node, out.Request, err = moveNode(c, p, protector, node, args[1], newAddrs, *basePort); err != nil {
				return err
			}
		} else {
			out.Request = p.RequestDigest
		}

		out.Node = node.ID
		out.Address = node.MemberAddress()
		if out.Bundles, err = writeOutdatedBundles(c, p, protector); err != nil {
			return err
		}

		err = out.recordClusterResult(
			changeMembership(
				p.Code,
				func(m *membershipClient) error { return m.moveMember(node.ID, node.MemberAddress()) },
			),
		)
		if err != nil {
			return err
		}

		return out.emit(c, func(w i18n.Printer) {
			w.Printf("node %s is now at %s\n", node.ID, p.NodeURL(node))
			out.Bundles.print(w)
			out.printRemainingStep(w, "hutong province node move "+node.ID+" "+node.MemberAddress())
			w.Printf("Run `hutong province publish` to inform the other provinces.\n")
			warnOfOldAddress(w, p, oldURL)
			printPeerChangeAdvice(w, p, out.Request)
		})
	}, func(args []string) (out nodeChangeOutput, err error) {
		out = nodeChangeOutput{Node: args[0], Address: args[1]}
		err = changeMembership("", func(m *membershipClient) error {
			if _, _, err := net.SplitHostPort(out.Address); err != nil { // a host alone keeps the node's port
				n, _ := m.findMember(out.Node)
				_, port, _ := net.SplitHostPort(n.Address)
				out.Address = net.JoinHostPort(out.Address, cmp.Or(port, fmt.Sprint(province.DefaultBasePort)))
			}

			if err := config.CheckAddress(out.Address); err != nil {
				return err
			}

			return m.moveMember(out.Node, out.Address)
		})

		return out, err
	})
}

func moveNode(
	c *cobra.Command,
	p *province.Province,
	protector keyfile.Protector,
	node province.Node,
	host string,
	newAddrs province.Addresses,
	basePort int,
) (province.Node, trust.Digest, error) {
	newAddrs.Host = host
	if !c.Flags().Changed("cluster-host") {
		newAddrs.ClusterHost = node.ClusterHost
	}

	if basePort != 0 {
		layout, err := province.LayOutNodes([]string{host}, basePort, 0)
		if err != nil {
			return node, trust.Digest{}, err
		}

		newAddrs.Raft = layout[0].Raft
		newAddrs.P2P = layout[0].P2P
		newAddrs.API = layout[0].API
	}

	return p.MoveNode(node.ID, newAddrs, protector)
}

func newNodeRemoveCommand() *cobra.Command {
	var req api.MemberChange
	c := cli.Command("remove NAME", cobra.ExactArgs(1),
		"Permanently remove a node from the cluster and future lists, or remove a mirror")
	c.Long = `Removes a node from the running cluster, the bundles and future lists. The node's id cannot be
reused. Outside the key directory, the command updates only the running cluster. A removed
mirror loses its token immediately and deletes its subject keys.`
	c.Flags().BoolVar(&req.Force, "force", false, "remove the node even if no majority is reachable afterwards")
	c.Flags().BoolVar(&req.LoseRecords, "lose-records", false,
		"remove the node even if it does not respond or has usage records that exist nowhere else")
	changeMembership := addClusterFlags(c)
	return withOptionalKeyDir(c, func(p *province.Province, protector keyfile.Protector, args []string) error {
		if mirror, _ := p.Mirror(args[0]); mirror.Name != "" || p.HadMirror(args[0]) {
			return removeMirror(c, p, args[0], changeMembership)
		}

		node, err := p.Node(args[0])
		if err != nil {
			return err
		}

		// Change the cluster first, because it may refuse, and the change to the key directory
		// cannot be undone.
		out := nodeChangeOutput{Node: node.ID}
		req.ID = node.ID
		err = out.recordClusterResult(
			changeMembership(p.Code, func(m *membershipClient) error { return m.removeIfMember(req) }),
		)
		if err != nil {
			return err
		}

		if out.Request, err = p.RemoveNode(node.ID, protector); err != nil {
			return err
		}

		if out.Bundles, err = writeOutdatedBundles(c, p, protector); err != nil {
			return err
		}

		return out.emit(c, func(w i18n.Printer) {
			w.Printf("node %s has been removed; run `hutong province publish` to remove its peer from the trust list\n",
				node.ID)
			out.Bundles.print(w)
			out.printRemainingStep(w, "hutong province node remove "+node.ID)
			warnOfOldAddress(w, p, p.NodeURL(node))
			printPeerChangeAdvice(w, p, out.Request)
		})
	}, func(args []string) (nodeChangeOutput, error) {
		req.ID = args[0]
		return nodeChangeOutput{
			Node: req.ID,
		}, changeMembership("", func(m *membershipClient) error { return m.removeMember(req) })
	})
}

// warnOfOldAddress warns that clients' profiles must be updated, unless a node is still at oldURL.
func warnOfOldAddress(w i18n.Printer, p *province.Province, oldURL string) {
	if slices.Contains(p.NodeURLs(), oldURL) {
		return
	}

	w.Printf("Profiles that you handed out may still contain %s. Ask their owners to set \"nodes\" to the following addresses and run `hutong use FILE` again:\n",
		oldURL)
	w.Printf("  %s\n", strings.Join(p.NodeURLs(), " "))
}

// printPeerChangeAdvice prints the next step after a change of peers.
func printPeerChangeAdvice(w i18n.Printer, p *province.Province, requestDigest trust.Digest) {
	if requestDigest.IsZero() {
		w.Printf("The national list keeps the old peer until a new request is admitted, but the keys needed to sign a request are not available here.\n")
		return
	}

	w.Printf("A new request with the entry digest\n  %s\nlists the current peers; ask the coordinator to admit it with the next national list.\n",
		p.Request.EntryDigest())
}
