package national

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
)

type epochOutput struct {
	Province  trust.Province    `json:"province"`
	Epoch     uint64            `json:"epoch"`
	Log       national.LogState `json:"log"`
	Differing []heldLog         `json:"differing,omitzero"` // nodes that have another log
}

func (out *epochOutput) printStart(w i18n.Printer) {
	w.Printf("%s begins epoch %d in the draft, with the status log of\n", out.Province, out.Epoch)
	w.Printf("  %d leaves, root %s\n", out.Log.Size, out.Log.Root)
}

func nationalNewEpoch() *cobra.Command {
	var root string
	var without []string
	var agreed national.LogState
	c := cli.Command("new-epoch CODE [--size N --root DIGEST]", cobra.ExactArgs(1),
		"Start a new epoch of a province from an agreed status log, after equivocation or a stolen head key")
	ws := workspaceFlags(c)
	c.Flag("node").Usage = "address of a node; repeat it for every other province (default: the first node of each). Without --size, all must have the same log"
	c.Flags().StringSliceVar(
		&without,
		"without",
		nil,
		"comma-separated provinces that cannot be asked; revocations that only they have are truncated",
	)
	c.Flags().Uint64Var(&agreed.Size, "size", 0, "number of leaves in the agreed log")
	c.Flags().StringVar(&root, "root", "", "root hash of the agreed log")
	newEpoch := func(f *coordinator.Coordinator, code trust.Province) (err error) {
		nodes := ws.nodesOfOthers(append(slices.Clone(without), string(code)))
		named := c.Flags().Changed("size") || c.Flags().Changed("root")
		if !named && len(nodes) == 0 {
			return errors.New("new-epoch: specify the agreed log either with --node or with --size and --root")
		}

		if named {
			if agreed.Root, err = trust.ParseDigest(root); err != nil {
				return fmt.Errorf("--root: %w", err)
			}
		}

		held, err := heldLogs(c.Context(), f, code, nodes, without)
		if err != nil {
			return err
		}

		if !named {
			if agreed, err = agreedLog(held, code); err != nil {
				return err
			}
		}

		e, err := f.StartEpoch(code, agreed, cli.Now())
		if err != nil {
			return err
		}

		out := epochOutput{
			e.Code,
			e.Epoch,
			*e.LogState,
			slices.DeleteFunc(held, func(h heldLog) bool { return h.Log == agreed }),
		}
		return cli.Emit(c, out, func(w i18n.Printer) {
			out.printStart(w)
			for _, h := range out.Differing {
				w.Printf("%s has another log, with %d leaves. It will truncate the leaves that the agreed log lacks.\n",
					h.Node, h.Log.Size)
			}

			if len(out.Differing) > 0 {
				w.Printf(
					"Unless the province publishes those leaves again, their revocations are in doubt there and unknown everywhere else.\n",
				)
			}

			w.Printf(
				"Sign and publish it. `hutong doctor` then tells the province whether to restore before it publishes.\n",
			)
		})
	}

	return cli.SetAction(c, func(args []string) (err error) {
		if ws.avoid, err = trust.ParseProvince(args[0]); err != nil {
			return err
		}

		return ws.edit(func(f *coordinator.Coordinator) error { return newEpoch(f, ws.avoid) })
	})
}

// nodesOfOthers returns the addresses of --node, or else the first node of each admitted member
// that is not excepted.
func (w *workspace) nodesOfOthers(except []string) (nodes []string) {
	if w.typed("node") || w.offline {
		return strings.Fields(strings.ReplaceAll(w.node, ",", " "))
	}

	for _, m := range w.members {
		if m.API != nil && m.Status == national.Admitted && !slices.Contains(except, string(m.Code)) {
			nodes = append(nodes, m.API.URLs[0])
		}
	}

	return nodes
}

// A heldLog is the log in the newest head of a province that one node has.
type heldLog struct {
	Node string            `json:"node"`
	Log  national.LogState `json:"log"`
}

// heldLogs asks the nodes for the province's log. A published batch may exist in only one other
// province, so it refuses unless each admitted province with a cluster is among the nodes or in
// without.
func heldLogs(
	ctx context.Context,
	f *coordinator.Coordinator,
	code trust.Province,
	nodes, without []string,
) (held []heldLog, _ error) {
	covered := append(slices.Clone(without), string(code))
	for _, node := range nodes {
		state, err := cli.FetchNodeState(ctx, node)
		if err != nil {
			return nil, fmt.Errorf("%w; name another node with --node, or leave its province out with --without", err)
		}

		covered = append(covered, string(state.Province))
		if slices.ContainsFunc(state.Provinces, func(p api.ProvinceState) bool {
			return p.Province == code && p.Sequence == 0
		}) {
			continue
		}

		d, err := headAt(ctx, f.CheckHead, node, code)
		if err != nil {
			return nil, err
		}

		held = append(held, heldLog{node, d.Log})
	}

	var missing []string
	if last := f.LastPublished(); last != nil {
		for _, p := range last.Provinces {
			if p.Status == national.Admitted && !slices.Contains(covered, string(p.Code)) {
				missing = append(missing, string(p.Code))
			}
		}
	}

	if missing != nil {
		return nil, trust.Refuse(
			trust.Incomplete,
			"no node of %s was asked. Revocations that only they have would be truncated from the log of %s; "+
				"add a --node of each, or accept that with --without",
			strings.Join(missing, ", "),
			code,
		)
	}

	return held, nil
}

// agreedLog returns the log that all nodes have.
func agreedLog(held []heldLog, code trust.Province) (national.LogState, error) {
	if len(held) == 0 {
		return national.LogState{}, trust.Refuse(trust.Incomplete, "none of the nodes has a head of %s", code)
	}

	first := held[0]
	for _, h := range held {
		if h.Log != first.Log {
			return h.Log, trust.Refuse(
				trust.Contradiction,
				"the log of %s has %d leaves with root %s at %s, and %d with root %s at %s; choose one with --size and --root",
				code,
				first.Log.Size,
				first.Log.Root,
				first.Node,
				h.Log.Size,
				h.Log.Root,
				h.Node,
			)
		}
	}

	return first.Log, nil
}
