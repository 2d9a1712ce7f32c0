package main

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/node/ceremony/province"
	"github.com/hutong-project/hutong/trust"
)

type renewOutput struct {
	Written []string `json:"written"`
}

// provinceRenew gives the nodes new certificates.
func (a *app) provinceRenew() *cobra.Command {
	var dir string
	c := &cobra.Command{
		Use: "renew --dir DIR", Args: cobra.NoArgs,
		Short: "Make new certificates, good for two years, with which the nodes know each other",
		RunE: func(*cobra.Command, []string) error {
			passphrase, err := a.passphrase()
			if err != nil {
				return err
			}
			return changing(dir, province.Load, func(p *province.Province) error {
				written, err := p.Renew(passphrase, a.clock())
				if err != nil {
					return err
				}
				return a.emit(renewOutput{written}, func(w io.Writer) {
					for _, file := range written {
						fmt.Fprintf(w, "wrote %s; copy it to its node, which takes it up by itself\n", file)
					}
				})
			})
		},
	}
	c.Flags().StringVar(&dir, "dir", "", "the province's folder")
	return require(c, "dir")
}

type addNodeOutput struct {
	Node   province.Node `json:"node"`
	Config string        `json:"config"`
}

type removeNodeOutput struct {
	Node    string       `json:"node"`
	Request trust.Digest `json:"request,omitzero"` // of the new request; absent: its keys are not in the folder
}

// provinceRemoveNode takes a node out of what the federation is told.
func (a *app) provinceRemoveNode() *cobra.Command {
	var dir string
	c := &cobra.Command{
		Use: "remove-node --dir DIR NODE", Args: cobra.ExactArgs(1),
		Short: "Note that a node left the cluster for good, so that the lists no longer admit it to the federation",
		RunE: func(_ *cobra.Command, args []string) error {
			passphrase, err := a.passphrase()
			if err != nil {
				return err
			}
			return changing(dir, province.Load, func(p *province.Province) error {
				request, err := p.RemoveNode(args[0], passphrase)
				if err != nil {
					return err
				}
				return a.emit(removeNodeOutput{args[0], request}, func(w io.Writer) {
					fmt.Fprintf(w, "node %s is gone; sign and publish a trust list, which no longer names its peer\n", args[0])
					printRequest(w, request)
				})
			})
		},
	}
	c.Flags().StringVar(&dir, "dir", "", "the province's folder")
	return require(c, "dir")
}

// provinceAddNode makes what a node needs that is to join the running cluster.
func (a *app) provinceAddNode() *cobra.Command {
	var dir, host string
	var listen []string
	var base int
	c := &cobra.Command{
		Use: "add-node --dir DIR", Args: cobra.NoArgs,
		Short: "Make the keys, the certificate and the configuration of a node that is to join the running cluster",
		RunE: func(*cobra.Command, []string) error {
			passphrase, err := a.passphrase()
			if err != nil {
				return err
			}
			return changing(dir, province.Load, func(p *province.Province) error {
				addresses, err := p.NextAddresses(host, base)
				if err != nil {
					return err
				}
				next := []province.Addresses{addresses}
				if err := province.ListenOn(next, listen); err != nil {
					return err
				}
				file, err := p.AddNode(next[0], passphrase, a.clock())
				if err != nil {
					return err
				}
				out := addNodeOutput{p.State.Nodes[len(p.State.Nodes)-1], file}
				return a.emit(out, func(w io.Writer) {
					fmt.Fprintf(w, "node %s at %s, peer\n  %s\n", out.Node.ID, out.Node.URL(), out.Node.Peer)
					fmt.Fprintf(w, "wrote %s; let it in with `hutong cluster join --config %s`\n", file, file)
					fmt.Fprintln(w, "Other provinces let it in once a trust list that names it is published.")
				})
			})
		},
	}
	c.Flags().StringVar(&dir, "dir", "", "the province's folder")
	c.Flags().StringVar(&host, "host", "", "IP address or name at which others reach the node's machine (default: that of the first node)")
	c.Flags().StringSliceVar(&listen, "listen", nil, "the machine's own IP address, where it is another one")
	c.Flags().IntVar(&base, "base-port", 0, "as of hutong province init (default: that of the first node)")
	return require(c, "dir")
}

type moveNodeOutput struct {
	Node    string       `json:"node"`
	Written []string     `json:"written"`
	Request trust.Digest `json:"request,omitzero"` // of the new request; absent: its keys are not in the folder
}

// provinceMoveNode writes a node's new address into all configurations.
func (a *app) provinceMoveNode() *cobra.Command {
	var dir, host, listen string
	c := &cobra.Command{
		Use: "move-node --dir DIR --host HOST NODE", Args: cobra.ExactArgs(1),
		Short: "Write the new address of a node into the configurations of all nodes, and into the next lists",
		Long: `Writes the new address of a node into the configurations of all nodes, and into the next lists. Copy the configurations to the
nodes. Where one node moves, hutong cluster move tells the others while they run. Where so many have moved that there is no leader, start
all nodes with the new configurations: the cluster agrees on the addresses by itself.`,
		RunE: func(_ *cobra.Command, args []string) error {
			passphrase, err := a.passphrase()
			if err != nil {
				return err
			}
			return changing(dir, province.Load, func(p *province.Province) error {
				written, request, err := p.MoveNode(args[0], host, listen, passphrase)
				if err != nil {
					return err
				}
				return a.emit(moveNodeOutput{args[0], written, request}, func(w io.Writer) {
					for _, file := range written {
						fmt.Fprintf(w, "%s says that %s is at %s\n", file, args[0], host)
					}
					fmt.Fprintln(w, "Sign and publish a trust list: it tells the other provinces.")
					printRequest(w, request)
				})
			})
		},
	}
	c.Flags().StringVar(&dir, "dir", "", "the province's folder")
	c.Flags().StringVar(&host, "host", "", "IP address or name at which others reach the node's machine")
	c.Flags().StringVar(&listen, "listen", "", "the machine's own IP address, where it is another one")
	return require(c, "dir", "host")
}
