package main

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/node/ceremony/province"
	"github.com/hutong-project/hutong/trust"
)

type rotatePeerOutput struct {
	Node    province.Node `json:"node"`
	Key     string        `json:"key"`
	Request trust.Digest  `json:"request,omitzero"` // of the new request; absent: its keys are not in the folder
}

// provinceRotatePeer replaces the key under which the federation knows a node.
func (a *app) provinceRotatePeer() *cobra.Command {
	var dir string
	var finish bool
	c := &cobra.Command{
		Use: "rotate-peer --dir DIR NODE", Args: cobra.ExactArgs(1),
		Short: "Replace a node's peer key: the lists name the old and the new one until --finish",
		RunE: func(_ *cobra.Command, args []string) error {
			passphrase, err := a.passphrase()
			if err != nil {
				return err
			}
			return changing(dir, province.Load, func(p *province.Province) error {
				rotate := p.RotatePeer
				if finish {
					rotate = p.FinishPeer
				}
				r, err := rotate(args[0], passphrase)
				if err != nil {
					return err
				}
				out := rotatePeerOutput{r.Node, r.KeyFile, r.Request}
				return a.emit(out, func(w io.Writer) { printRotated(w, out, finish) })
			})
		},
	}
	c.Flags().StringVar(&dir, "dir", "", "the province's folder")
	c.Flags().BoolVar(&finish, "finish", false, "the node runs with the new key: the next lists name it alone")
	return require(c, "dir")
}

func printRotated(w io.Writer, out rotatePeerOutput, finish bool) {
	if finish {
		fmt.Fprintf(w, "node %s is peer\n  %s\n", out.Node.ID, out.Node.Peer)
		fmt.Fprintln(w, "Sign and publish a trust list: the old peer is turned away from then on.")
	} else {
		fmt.Fprintf(w, "node %s gets a second peer\n  %s\nwrote %s\n", out.Node.ID, out.Node.NextPeer, out.Key)
		fmt.Fprintln(w, "Sign and publish a trust list, which names both. When the other provinces hold it, put the key on the node,")
		fmt.Fprintln(w, "name it as federation.identity, start the node again, and run this command with --finish.")
	}
	printRequest(w, out.Request)
}

// printRequest says what is to be done with a request that was made since the peers are others.
func printRequest(w io.Writer, request trust.Digest) {
	if request.IsZero() {
		fmt.Fprintln(w, "The national list names the old peer until a new request is admitted; the keys to sign one are not here.")
		return
	}
	fmt.Fprintf(w, "A new request, digest\n  %s\nnames the peers as they are now; have the coordinator admit it with the next national list.\n", request)
}
