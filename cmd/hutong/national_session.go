package main

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/node/ceremony/coordinator"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/national"
)

type sessionOutput struct {
	Province trust.Province    `json:"province"`
	Session  uint64            `json:"session"`
	Log      national.LogState `json:"log"`
}

// nationalNewSession is the way out of equivocation, and of a stolen head key that jumped ahead.
func nationalNewSession() *cobra.Command {
	var root string
	var nodes []string
	var stands national.LogState
	c := command("new-session --dir DIR CODE (--node URL | --size N --root DIGEST)", cobra.ExactArgs(1),
		"Begin all numbers of a province anew, from the status log that stands; after two tongues, or a stolen head key")
	c.Flags().StringArrayVar(&nodes, "node", nil, "address of a node that holds the last head of the province that stands; all that are named must agree; may be repeated")
	c.Flags().Uint64Var(&stands.Generation, "generation", 0, "of the log that stands")
	c.Flags().Uint64Var(&stands.Size, "size", 0, "how many leaves of it stand")
	c.Flags().StringVar(&root, "root", "", "the root of so many leaves")
	return coordinatorDir.with(c, func(f *coordinator.Coordinator, args []string) error {
		code, err := trust.ParseProvince(args[0])
		if err != nil {
			return err
		}
		named := c.Flags().Changed("size") || c.Flags().Changed("root") || c.Flags().Changed("generation")
		if named == (len(nodes) > 0) {
			return errors.New("new-session: name nodes whose head of the province tells the log that stands, or --size and --root")
		}
		if named {
			if stands.Root, err = trust.ParseDigest(root); err != nil {
				return fmt.Errorf("--root: %w", err)
			}
		}
		if !named {
			if stands, err = agreedLog(c.Context(), f, nodes, code); err != nil {
				return err
			}
		}
		e, err := f.NewSession(code, stands, now())
		if err != nil {
			return err
		}
		out := sessionOutput{e.Code, e.Session, *e.LogState}
		return emit(c, out, func(w io.Writer) {
			fmt.Fprintf(w, "%s begins session %d in the draft, with the status log of\n", out.Province, out.Session)
			fmt.Fprintf(w, "  %d leaves in generation %d, root %s\n", out.Log.Size, out.Log.Generation, out.Log.Root)
			fmt.Fprintln(w, "Sign and publish it; then the province signs and publishes a trust list of that session.")
		})
	})
}

// logThatStands returns the log that the province's head pins at every one of the nodes.
func agreedLog(ctx context.Context, f *coordinator.Coordinator, nodes []string, code trust.Province) (state national.LogState, err error) {
	for i, node := range nodes {
		d, err := headAt(ctx, f.CheckHead, node, code)
		if err != nil {
			return state, err
		}
		if i > 0 && d.Log != state {
			return state, trust.Refuse(trust.Contradiction, "the log of %s has %d leaves with root %s at %s, and %d with root %s at %s; decide which stands and name it with --size and --root",
				code, state.Size, state.Root, nodes[0], d.Log.Size, d.Log.Root, node)
		}
		state = d.Log
	}
	return state, nil
}
