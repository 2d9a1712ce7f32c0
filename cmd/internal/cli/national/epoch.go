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
	Differing []nodeLog         `json:"differing,omitzero"` // nodes that have a different log
}

func (out *epochOutput) printStart(w i18n.Printer) {
	w.Printf("%s begins epoch %d in the draft, with the status log of\n", out.Province, out.Epoch)
	w.Printf("  %d leaves, root %s\n", out.Log.Size, out.Log.Root)
}

func newNewEpochCommand() *cobra.Command {
	var rootHash string
	var excludedProvinces []string
	var targetLog national.LogState
	c := cli.Command("new-epoch CODE [--size N --root DIGEST]", cobra.ExactArgs(1),
		"Start a new epoch for a province from an agreed status log, after equivocation or the theft of a head key")
	ws := addWorkspaceFlags(c)
	c.Flag("node").Usage = "address of a node; repeat it for each of the other provinces (default: the first node of each). Without --size, all must have the same log"
	c.Flags().StringSliceVar(&excludedProvinces, "without", nil,
		"comma-separated provinces that cannot be reached; revocations that only they have are dropped from the log")
	c.Flags().Uint64Var(&targetLog.Size, "size", 0, "number of leaves in the agreed log")
	c.Flags().StringVar(&rootHash, "root", "", "root hash of the agreed log")
	startEpoch := func(coord *coordinator.Coordinator, province trust.Province) (err error) {
		nodes := ws.otherProvinceNodes(append(slices.Clone(excludedProvinces), string(province)))
		isLogSpecified := c.Flags().Changed("size") || c.Flags().Changed("root")
		if !isLogSpecified && len(nodes) == 0 {
			return errors.New("new-epoch: specify the agreed log either with --node or with --size and --root")
		}

		if isLogSpecified {
			if targetLog.Root, err = trust.ParseDigest(rootHash); err != nil {
				return fmt.Errorf("--root: %w", err)
			}
		}

		nodeLogs, err := fetchNodeLogs(c.Context(), coord, province, nodes, excludedProvinces)
		if err != nil {
			return err
		}

		if !isLogSpecified {
			if targetLog, err = agreedLog(nodeLogs, province); err != nil {
				return err
			}
		}

		entry, err := coord.StartEpoch(province, targetLog, cli.Now())
		if err != nil {
			return err
		}

		out := epochOutput{
			entry.Code,
			entry.Epoch,
			*entry.LogState,
			slices.DeleteFunc(nodeLogs, func(l nodeLog) bool { return l.Log == targetLog }),
		}
		return cli.Emit(c, out, func(w i18n.Printer) {
			out.printStart(w)
			for _, differingLog := range out.Differing {
				w.Printf("%s has a different log, with %d leaves. It will truncate the leaves that are not in the agreed log.\n",
					differingLog.Node, differingLog.Log.Size)
			}

			if len(out.Differing) > 0 {
				w.Printf("Unless the province publishes those leaves again, their revocations are in doubt there and unknown everywhere else.\n")
			}

			w.Printf("Sign and publish the draft. `hutong doctor` then tells the province whether to restore before it publishes.\n")
		})
	}

	return cli.SetAction(c, func(args []string) (err error) {
		if ws.excludedProvince, err = trust.ParseProvince(args[0]); err != nil {
			return err
		}

		return ws.editDraft(
			func(coord *coordinator.Coordinator) error { return startEpoch(coord, ws.excludedProvince) },
		)
	})
}

// otherProvinceNodes returns the addresses of --node, or else the first node of each admitted
// member that is not in excludedProvinces.
func (w *workspace) otherProvinceNodes(excludedProvinces []string) (nodes []string) {
	if w.isFlagSet("node") || w.offline {
		return strings.Fields(strings.ReplaceAll(w.nodeAddresses, ",", " "))
	}

	for _, m := range w.members {
		if m.API != nil && m.Status == national.Admitted && !slices.Contains(excludedProvinces, string(m.Code)) {
			nodes = append(nodes, m.API.URLs[0])
		}
	}

	return nodes
}

// A nodeLog is a province's log according to the newest head that one node has for that province.
type nodeLog struct {
	Node string            `json:"node"`
	Log  national.LogState `json:"log"`
}

// fetchNodeLogs asks the nodes for the province's log. A published batch may exist in only one
// other province, so the function refuses unless each admitted province with a cluster is either
// represented among the nodes or listed in excludedProvinces.
func fetchNodeLogs(
	ctx context.Context,
	coord *coordinator.Coordinator,
	province trust.Province,
	nodes, excludedProvinces []string,
) (logs []nodeLog, _ error) {
	coveredProvinces := append(slices.Clone(excludedProvinces), string(province))
	for _, node := range nodes {
		state, err := cli.FetchNodeState(ctx, node)
		if err != nil {
			return nil, fmt.Errorf("%w; specify another node with --node, or exclude its province with --without", err)
		}

		coveredProvinces = append(coveredProvinces, string(state.Province))
		if slices.ContainsFunc(state.Provinces, func(p api.ProvinceState) bool {
			return p.Province == province && p.Sequence == 0
		}) {
			continue
		}

		newestHead, err := fetchHead(ctx, coord.CheckHead, node, province)
		if err != nil {
			return nil, err
		}

		logs = append(logs, nodeLog{node, newestHead.Log})
	}

	var missingProvinces []string
	if lastList := coord.LastPublished(); lastList != nil {
		for _, p := range lastList.Provinces {
			if p.Status == national.Admitted && !slices.Contains(coveredProvinces, string(p.Code)) {
				missingProvinces = append(missingProvinces, string(p.Code))
			}
		}
	}

	if missingProvinces != nil {
		return nil, trust.Refuse(
			trust.Incomplete,
			"no node of %s was asked. Revocations that only they have would be truncated from the log of %s; "+
				"add a --node for each province, or accept the loss with --without",
			strings.Join(missingProvinces, ", "),
			province,
		)
	}

	return logs, nil
}

// agreedLog returns the log that all nodes have.
func agreedLog(logs []nodeLog, province trust.Province) (national.LogState, error) {
	if len(logs) == 0 {
		return national.LogState{}, trust.Refuse(trust.Incomplete, "none of the nodes has a head of %s", province)
	}

	first := logs[0]
	for _, log := range logs {
		if log.Log != first.Log {
			return log.Log, trust.Refuse(trust.Contradiction,
				"the log of %s has %d leaves with root %s at %s, and %d with root %s at %s; choose one with --size and --root",
				province, first.Log.Size, first.Log.Root, first.Node, log.Log.Size, log.Log.Root, log.Node)
		}
	}

	return first.Log, nil
}
