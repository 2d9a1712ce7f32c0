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

func nationalNewSession() *cobra.Command {
	var root string
	var nodes []string
	var agreed national.LogState
	c := command("new-session --dir DIR CODE (--node URL | --size N --root DIGEST)", cobra.ExactArgs(1),
		"Restart a province's numbering from an agreed status log, after equivocation or a stolen head key")
	c.Flags().StringArrayVar(&nodes, "node", nil, "address of a node that has the province's last good head; may be repeated, and all must agree")
	c.Flags().Uint64Var(&agreed.Generation, "generation", 0, "generation of the agreed log")
	c.Flags().Uint64Var(&agreed.Size, "size", 0, "number of leaves in the agreed log")
	c.Flags().StringVar(&root, "root", "", "root hash of the agreed log")
	return coordinatorDir.with(c, func(f *coordinator.Coordinator, args []string) error {
		code, err := trust.ParseProvince(args[0])
		if err != nil {
			return err
		}
		named := c.Flags().Changed("size") || c.Flags().Changed("root") || c.Flags().Changed("generation")
		if named == (len(nodes) > 0) {
			return errors.New("new-session: specify the agreed log either with --node or with --size and --root")
		}
		if named {
			if agreed.Root, err = trust.ParseDigest(root); err != nil {
				return fmt.Errorf("--root: %w", err)
			}
		}
		if !named {
			if agreed, err = agreedLog(c.Context(), f, nodes, code); err != nil {
				return err
			}
		}
		e, err := f.NewSession(code, agreed, now())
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

// agreedLog returns the log state in the province's head. All nodes must report the same state.
func agreedLog(ctx context.Context, f *coordinator.Coordinator, nodes []string, code trust.Province) (state national.LogState, err error) {
	for i, node := range nodes {
		d, err := headAt(ctx, f.CheckHead, node, code)
		if err != nil {
			return state, err
		}
		if i > 0 && d.Log != state {
			return state, trust.Refuse(trust.Contradiction, "the log of %s has %d leaves with root %s at %s, and %d with root %s at %s; choose one with --size and --root",
				code, state.Size, state.Root, nodes[0], d.Log.Size, d.Log.Root, node)
		}
		state = d.Log
	}
	return state, nil
}
