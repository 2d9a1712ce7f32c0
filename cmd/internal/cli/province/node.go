package province

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/words"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
)

type nodesOutput struct {
	National uint64       `json:"nationalList"`
	Digest   trust.Digest `json:"digest"` // of that list
	Pin      trust.Digest `json:"pin"`    // of the list that the cluster starts from
	Written  []string     `json:"written"`
	Repinned []string     `json:"repinned,omitzero"` // configurations that pinned a list that was dropped
}

func provinceNodes() *cobra.Command {
	var nationalFile string
	var repin bool
	c := cli.Command("nodes --dir DIR --national LIST.json", cobra.NoArgs,
		"Import the national list and the CA certificate, and write the nodes' configurations")
	c.Flags().StringVar(&nationalFile, "national", "", "the signed national list")
	c.Flags().BoolVar(&repin, "repin", false, "pin this list, because the coordinator dropped the pinned one before any node had it")
	cli.Require(c, "national")
	return cli.ProvinceDir.With(c, func(p *province.Province, _ []string) error {
		list, err := keydir.Read(nationalFile)
		if err != nil {
			return err
		}
		var repinned []string
		if repin {
			if repinned, err = p.Cluster.Repin(list); err != nil {
				return err
			}
		}
		written, err := p.ImportNational(list)
		if err != nil {
			return err
		}
		out := nodesOutput{p.National.Sequence, p.National.Digest, p.Pin, written, repinned}
		return cli.Emit(c, out, func(w words.Printer) {
			w.Printf("national list %d, digest\n  %s\n", out.National, out.Digest)
			for _, file := range written {
				w.Printf("wrote %s; start it with `hutong node --config %s`\n", file, file)
			}
			for _, file := range repinned {
				w.Printf("%s pins this list now; nothing else in it changed\n", file)
			}
			if len(written)+len(repinned) == 0 {
				w.Printf("the nodes' configurations are unchanged; delete one to regenerate it\n")
			}
		})
	})
}

type renewOutput struct {
	Written []string `json:"written"`
}

func provinceRenew() *cobra.Command {
	c := cli.Command("renew --dir DIR", cobra.NoArgs, "Renew the nodes' cluster certificates for two years")
	return cli.ProvinceDir.WithKeys(c, func(p *province.Province, guard keyfile.Guard, _ []string) error {
		written, err := p.Cluster.Renew(guard, time.Now())
		if err != nil {
			return err
		}
		return cli.Emit(c, renewOutput{written}, func(w words.Printer) {
			for _, file := range written {
				w.Printf("wrote %s; copy it to its node, which reloads it automatically\n", file)
			}
		})
	})
}

type addNodeOutput struct {
	Node   province.Node `json:"node"`
	Config string        `json:"config"`
}

type removeNodeOutput struct {
	Node    string       `json:"node"`
	Request trust.Digest `json:"request,omitzero"` // digest of the new request; absent if its keys are offline
}

func provinceRemoveNode() *cobra.Command {
	c := cli.Command("remove-node --dir DIR NODE", cobra.ExactArgs(1),
		"Remove a node that has left the cluster from the configurations and the next lists")
	return cli.ProvinceDir.WithKeys(c, func(p *province.Province, guard keyfile.Guard, args []string) error {
		request, err := p.Cluster.RemoveNode(args[0], guard)
		if err != nil {
			return err
		}
		return cli.Emit(c, removeNodeOutput{args[0], request}, func(w words.Printer) {
			w.Printf("node %s is removed; sign and publish a trust list, which no longer names its peer\n", args[0])
			printRequest(w, request)
		})
	})
}

func provinceAddNode() *cobra.Command {
	var host string
	var listen []string
	var base int
	c := cli.Command("add-node --dir DIR", cobra.NoArgs,
		"Create the keys, certificate and configuration of a node that will join the running cluster")
	c.Flags().StringVar(&host, "host", "", "advertised IP address or name of the node (default: that of the first node)")
	c.Flags().StringSliceVar(&listen, "listen", nil, "IP address to listen on if it differs from --host")
	c.Flags().IntVar(&base, "base-port", 0, "as for hutong province init (default: that of the first node)")
	return cli.ProvinceDir.WithKeys(c, func(p *province.Province, guard keyfile.Guard, _ []string) error {
		addresses, err := p.Cluster.NextAddresses(host, base)
		if err != nil {
			return err
		}
		next := []province.Addresses{addresses}
		if err := province.ListenOn(next, listen); err != nil {
			return err
		}
		file, err := p.Cluster.AddNode(next[0], guard, time.Now())
		if err != nil {
			return err
		}
		out := addNodeOutput{p.State.Nodes[len(p.State.Nodes)-1], file}
		return cli.Emit(c, out, func(w words.Printer) {
			w.Printf("node %s at %s, peer\n  %s\n", out.Node.ID, out.Node.URL(), out.Node.Peer)
			w.Printf("wrote %s; add the node with `hutong cluster join --config %s`\n", file, file)
			w.Printf("Other provinces admit it once a published trust list names it.\n")
		})
	})
}

type moveNodeOutput struct {
	Node    string       `json:"node"`
	Written []string     `json:"written"`
	Request trust.Digest `json:"request,omitzero"` // digest of the new request; absent if its keys are offline
}

func provinceMoveNode() *cobra.Command {
	var host, listen string
	c := cli.Command("move-node --dir DIR --host HOST NODE", cobra.ExactArgs(1),
		"Write the new address of a node into the configurations of all nodes, and into the next lists")
	c.Long = `Writes a node's new address into all configurations and the next lists. Copy the configurations to the nodes.
If one node moves, tell the running cluster with hutong cluster move. If so many have moved that there is no leader, start
all nodes with the new configurations; the cluster then adopts the addresses automatically.`
	c.Flags().StringVar(&host, "host", "", "advertised IP address or name of the node")
	c.Flags().StringVar(&listen, "listen", "", "IP address to listen on if it differs from --host")
	cli.Require(c, "host")
	return cli.ProvinceDir.WithKeys(c, func(p *province.Province, guard keyfile.Guard, args []string) error {
		written, request, err := p.Cluster.MoveNode(args[0], host, listen, guard)
		if err != nil {
			return err
		}
		return cli.Emit(c, moveNodeOutput{args[0], written, request}, func(w words.Printer) {
			for _, file := range written {
				w.Printf("%s says that %s is at %s\n", file, args[0], host)
			}
			w.Printf("Sign and publish a trust list to inform the other provinces.\n")
			printRequest(w, request)
		})
	})
}

type rotatePeerOutput struct {
	Node    province.Node `json:"node"`
	Key     string        `json:"key"`
	Request trust.Digest  `json:"request,omitzero"` // digest of the new request; absent if its keys are offline
}

func provinceRotatePeer() *cobra.Command {
	var finish bool
	c := cli.Command("rotate-peer --dir DIR NODE", cobra.ExactArgs(1),
		"Replace a node's peer key: the lists name the old and the new one until --finish")
	c.Flags().BoolVar(&finish, "finish", false, "drop the old key from the next lists, once the node runs with the new key")
	return cli.ProvinceDir.WithKeys(c, func(p *province.Province, guard keyfile.Guard, args []string) error {
		rotate := p.Cluster.RotatePeer
		if finish {
			rotate = p.Cluster.FinishPeer
		}
		r, err := rotate(args[0], guard)
		if err != nil {
			return err
		}
		out := rotatePeerOutput{r.Node, r.KeyFile, r.Request}
		return cli.Emit(c, out, func(w words.Printer) { printRotated(w, out, finish) })
	})
}

func printRotated(w words.Printer, out rotatePeerOutput, finish bool) {
	if finish {
		w.Printf("node %s is peer\n  %s\n", out.Node.ID, out.Node.Peer)
		w.Printf("Sign and publish a trust list; the old peer is then rejected.\n")
	} else {
		w.Printf("node %s gets a second peer\n  %s\nwrote %s\n", out.Node.ID, out.Node.NextPeer, out.Key)
		w.Printf("Sign and publish a trust list, which names both. When the other provinces have it, copy the key to the node,\n")
		w.Printf("set it as federation.identity, restart the node, and run this command with --finish.\n")
	}
	printRequest(w, out.Request)
}

// printRequest prints the next step after a change of peers.
func printRequest(w words.Printer, request trust.Digest) {
	if request.IsZero() {
		w.Printf("The national list names the old peer until a new request is admitted; the keys to sign one are not here.\n")
		return
	}
	w.Printf("A new request, digest\n  %s\nnames the current peers; ask the coordinator to admit it with the next national list.\n", request)
}
