package province

import (
	"cmp"
	"errors"
	"fmt"
	"net"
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

func nodeCommand() *cobra.Command {
	return cli.Group(
		"node",
		"Add, move and remove the province's nodes and mirrors",
		nodeAdd(),
		nodeMove(),
		nodeRemove(),
	)
}

type nodeOutput struct {
	Node    string       `json:"node"`
	Address string       `json:"address,omitzero"` // in the cluster
	Cluster bool         `json:"cluster"`          // the running cluster has the change
	Request trust.Digest `json:"request,omitzero"` // digest of the new request; absent if its keys are offline
	Bundles bundles      `json:"bundles,omitzero"`
}

// withOrWithoutKeys runs action like cli.ProvinceDir.WithKeys. If the current directory is no key
// directory, it runs clusterOnly.
func withOrWithoutKeys(
	c *cobra.Command,
	action func(*province.Province, keyfile.Protector, []string) error,
	clusterOnly func([]string) (nodeOutput, error),
) *cobra.Command {
	withKeys := cli.ProvinceDir.WithKeys(cli.MarkMutating(c), action).RunE
	return cli.SetAction(c, func(args []string) error {
		if c.Flags().Changed("dir") || province.Exists(".") {
			return withKeys(c, args)
		}

		out, err := clusterOnly(args)
		if err != nil {
			return err
		}

		out.Cluster = true
		return cli.Emitf(
			c,
			out,
			"The cluster has the change of %s. There is no key directory here; if you have not yet, run this command there too.\n",
			out.Node,
		)
	})
}

// recordCluster records the result of the cluster's part of a change. Without a cluster the key
// directory still changes.
func (out *nodeOutput) recordCluster(err error) error {
	out.Cluster = err == nil
	if errors.Is(err, errNoCluster) {
		return nil
	}

	return err
}

// emit prints the result. It returns exitNotYet while the cluster's part is undone.
func (out *nodeOutput) emit(c *cobra.Command, print func(i18n.Printer)) error {
	if err := cli.Emit(c, out, print); err != nil || out.Cluster {
		return err
	}

	return cli.ResultError(exitNotYet)
}

func (out *nodeOutput) printRemaining(w i18n.Printer, command string) {
	if !out.Cluster {
		w.Printf(
			"Only the key directory has changed: no leader of the cluster answers. When one does, run this here or with the operator's profile:\n  %s\n",
			command,
		)
	}
}

func addressFlags(c *cobra.Command, a *province.Addresses) (base *int) {
	c.Flags().StringVar(&a.Listen, "listen", "", "IP address to listen on if it differs from HOST")
	c.Flags().StringVar(
		&a.ClusterHost,
		"cluster-host",
		"",
		"the node's host in the cluster's private network, if it differs from HOST",
	)
	return c.Flags().Int("base-port", 0, "as for hutong province init (default: the present ports)")
}

func nodeAdd() *cobra.Command {
	var wish province.Addresses
	c := cli.Command(
		"add HOST | NAME [URL] --mirror",
		cobra.RangeArgs(1, 2),
		"Add a node to the running cluster, or admit a mirror; write its bundle",
	)
	c.Long = `Creates the keys and the bundle of a node, and adds it to the running cluster as a non-voter. Install it afterwards. The cluster
promotes it once it has caught up. Away from the key directory, hutong province node add ID HOST:PORT does the cluster's part.

Every node holds the key that signs for the province. To verify in a city without it, add a mirror. URL is the address at which
clients reach the mirror; without one it serves only its own machine. Repeat the command to change a mirror.`
	base := addressFlags(c, &wish)
	mirror := mirrorFlags(c)
	readOnly := c.Flags().Bool(
		"read-only",
		false,
		"never promote the node automatically; it only replicates and verifies",
	)
	for _, name := range []string{"read-only", "listen", "cluster-host", "base-port"} {
		c.MarkFlagsMutuallyExclusive("mirror", name)
	}

	inCluster := clusterFlags(c)
	return withOrWithoutKeys(c, func(p *province.Province, protector keyfile.Protector, args []string) error {
		if mirror.wanted {
			return mirror.put(c, p, protector, args)
		}

		n, err := addNode(c, p, protector, args, wish, *base)
		if err != nil {
			return err
		}

		out := nodeOutput{Node: n.ID, Address: n.MemberAddress()}
		if out.Bundles, err = pack(c, p, protector); err != nil {
			return err
		}

		err = out.recordCluster(inCluster(p.Code, func(m *members) error {
			return m.join(api.Join{ID: n.ID, Address: n.MemberAddress(), ReadOnly: *readOnly})
		}))
		if err != nil {
			return err
		}

		if out.Cluster {
			if err := p.MarkJoined(n.ID); err != nil {
				return err
			}
		}

		clusterCommand := "hutong province node add " + n.ID + " " + n.MemberAddress()
		if *readOnly {
			clusterCommand += " --read-only"
		}

		return out.emit(c, func(w i18n.Printer) {
			w.Printf("node %s at %s, peer\n  %s\n", n.ID, p.URL(n), n.Peer)
			out.Bundles.print(w)
			out.printRemaining(w, clusterCommand)
			w.Printf(
				"Run `hutong province publish`; other provinces admit the node once a published trust list names it.\n",
			)
		})
	}, func(args []string) (nodeOutput, error) {
		if mirror.wanted || len(args) != 2 || config.CheckAddress(args[1]) != nil {
			return nodeOutput{}, errors.New(
				"there is no key directory here; change to it or pass --dir, or give the cluster's part as `hutong province node add ID HOST:PORT`",
			)
		}

		in := api.Join{ID: args[0], Address: args[1], ReadOnly: *readOnly}
		return nodeOutput{Node: in.ID, Address: in.Address}, inCluster("", func(m *members) error { return m.join(in) })
	})
}

// addNode returns the node that args name, and creates it unless an earlier command has.
func addNode(
	c *cobra.Command,
	p *province.Province,
	protector keyfile.Protector,
	args []string,
	wish province.Addresses,
	base int,
) (province.Node, error) {
	n, added, err := p.FindAddedNode(args[0], base)

	// Only the cluster's part of an earlier command, ID HOST:PORT, has a second argument.
	strayArgument := len(args) == 2 && (!added || args[1] != n.MemberAddress())
	hasMirrorFlag := c.Flags().Changed("region") || c.Flags().Changed("subject-keys")
	if strayArgument || hasMirrorFlag {
		return n, errors.New("a node needs only its host; for a mirror, add --mirror")
	}

	if err != nil || added {
		return n, err
	}

	if _, err := p.Node(args[0]); err == nil {
		return n, fmt.Errorf("%s was removed, and an id is never used again; name the new node's host", args[0])
	}

	a, err := p.NextAddresses(args[0], base)
	if err != nil {
		return n, err
	}

	a.Listen = wish.Listen
	a.ClusterHost = wish.ClusterHost
	return p.AddNode(a, protector)
}

func nodeMove() *cobra.Command {
	var to province.Addresses
	c := cli.Command(
		"move NODE HOST",
		cobra.ExactArgs(2),
		"Give a node another address, in the cluster, the bundles and the next lists",
	)
	c.Long = `Stop the node, run this command, and install the node's bundle at the new address. If so many nodes have moved that there is
no leader, run it for each and install all bundles; the cluster then records the addresses automatically.
Away from the key directory it does the cluster's part, and HOST may have a port.`
	base := addressFlags(c, &to)
	inCluster := clusterFlags(c)
	return withOrWithoutKeys(c, func(p *province.Province, protector keyfile.Protector, args []string) error {
		n, err := p.Node(args[0])
		if err != nil {
			return err
		}

		oldURL := p.URL(n)
		var out nodeOutput
		if args[1] != n.MemberAddress() { // else only the cluster's part remains
			if n, out.Request, err = moveNode(c, p, protector, n, args[1], to, *base); err != nil {
				return err
			}
		} else {
			out.Request = p.RequestDigest
		}

		out.Node = n.ID
		out.Address = n.MemberAddress()
		if out.Bundles, err = pack(c, p, protector); err != nil {
			return err
		}

		err = out.recordCluster(inCluster(p.Code, func(m *members) error { return m.move(n.ID, n.MemberAddress()) }))
		if err != nil {
			return err
		}

		return out.emit(c, func(w i18n.Printer) {
			w.Printf("node %s is now at %s\n", n.ID, p.URL(n))
			out.Bundles.print(w)
			out.printRemaining(w, "hutong province node move "+n.ID+" "+n.MemberAddress())
			w.Printf("Run `hutong province publish` to inform the other provinces.\n")
			printOldAddress(w, p, oldURL)
			printRequest(w, out.Request)
		})
	}, func(args []string) (out nodeOutput, err error) {
		out = nodeOutput{Node: args[0], Address: args[1]}
		err = inCluster("", func(m *members) error {
			if _, _, err := net.SplitHostPort(out.Address); err != nil { // a host alone keeps the node's port
				n, _ := m.find(out.Node)
				_, port, _ := net.SplitHostPort(n.Address)
				out.Address = net.JoinHostPort(out.Address, cmp.Or(port, fmt.Sprint(province.BasePort)))
			}

			if err := config.CheckAddress(out.Address); err != nil {
				return err
			}

			return m.move(out.Node, out.Address)
		})

		return out, err
	})
}

func moveNode(
	c *cobra.Command,
	p *province.Province,
	protector keyfile.Protector,
	n province.Node,
	host string,
	to province.Addresses,
	base int,
) (province.Node, trust.Digest, error) {
	to.Host = host
	if !c.Flags().Changed("cluster-host") {
		to.ClusterHost = n.ClusterHost
	}

	if base != 0 {
		at, err := province.LayOutNodes([]string{host}, base, 0)
		if err != nil {
			return n, trust.Digest{}, err
		}

		to.Raft = at[0].Raft
		to.P2P = at[0].P2P
		to.API = at[0].API
	}

	return p.MoveNode(n.ID, to, protector)
}

func nodeRemove() *cobra.Command {
	var in api.MemberChange
	c := cli.Command(
		"remove NAME",
		cobra.ExactArgs(1),
		"Remove a node permanently from the cluster and the next lists, or remove a mirror",
	)
	c.Long = `Removes a node from the running cluster, the bundles and the next lists. Its id cannot be used again. Away from the key directory
it does the cluster's part. A mirror loses its token at once, and deletes its subject keys.`
	c.Flags().BoolVar(&in.Force, "force", false, "even if no majority is reachable afterwards")
	c.Flags().BoolVar(
		&in.LoseRecords,
		"lose-records",
		false,
		"even if the node has records of use that exist nowhere else, or does not respond",
	)
	inCluster := clusterFlags(c)
	return withOrWithoutKeys(c, func(p *province.Province, protector keyfile.Protector, args []string) error {
		if who, _ := p.Mirror(args[0]); who.Name != "" || p.HadMirror(args[0]) {
			return removeMirror(c, p, args[0], inCluster)
		}

		n, err := p.Node(args[0])
		if err != nil {
			return err
		}

		// The cluster decides first, because it may refuse, and the directory's part cannot be undone.
		out := nodeOutput{Node: n.ID}
		in.ID = n.ID
		err = out.recordCluster(inCluster(p.Code, func(m *members) error { return m.removeIfMember(in) }))
		if err != nil {
			return err
		}

		if out.Request, err = p.RemoveNode(n.ID, protector); err != nil {
			return err
		}

		if out.Bundles, err = pack(c, p, protector); err != nil {
			return err
		}

		return out.emit(c, func(w i18n.Printer) {
			w.Printf(
				"node %s is removed; run `hutong province publish`, so that the trust list no longer names its peer\n",
				n.ID,
			)
			out.Bundles.print(w)
			out.printRemaining(w, "hutong province node remove "+n.ID)
			printOldAddress(w, p, p.URL(n))
			printRequest(w, out.Request)
		})
	}, func(args []string) (nodeOutput, error) {
		in.ID = args[0]
		return nodeOutput{Node: in.ID}, inCluster("", func(m *members) error { return m.remove(in) })
	})
}

// printOldAddress says that clients' profiles need a change, unless a node is still at oldURL.
func printOldAddress(w i18n.Printer, p *province.Province, oldURL string) {
	if slices.Contains(p.URLs(), oldURL) {
		return
	}

	w.Printf(
		"Profiles that you handed out may still name %s. Tell their owners to set \"nodes\" in them to these addresses, and to repeat `hutong use FILE`:\n",
		oldURL,
	)
	w.Printf("  %s\n", strings.Join(p.URLs(), " "))
}

// printRequest prints the next step after a change of peers.
func printRequest(w i18n.Printer, request trust.Digest) {
	if request.IsZero() {
		w.Printf(
			"The national list names the old peer until a new request is admitted; the keys to sign one are not here.\n",
		)
		return
	}

	w.Printf(
		"A new request, digest\n  %s\nnames the current peers; ask the coordinator to admit it with the next national list.\n",
		request,
	)
}
