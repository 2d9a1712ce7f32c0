package main

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/node/ceremony/coordinator"
	"github.com/hutong-project/hutong/node/client"
	"github.com/hutong-project/hutong/node/httpapi"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/national"
)

type formatOutput struct {
	FormatVersion int              `json:"formatVersion"`
	Behind        []trust.Province `json:"behind"`
}

func nationalFormat() *cobra.Command {
	var node string
	var leave []string
	c := command("format --dir DIR --node URL VERSION", cobra.ExactArgs(1),
		"Have the next list put a format version in force for all provinces, once all of them read it")
	c.Flags().StringVar(&node, "node", "", "address of a node, which tells what the nodes of all provinces read")
	c.Flags().StringArrayVar(&leave, "leave-behind", nil, "province that does not read it yet: nothing of it can be decided until it does; may be repeated")
	require(c, "node")
	return coordinatorDir.with(c, func(f *coordinator.Coordinator, args []string) error {
		version, err := strconv.Atoi(args[0])
		if err != nil {
			return fmt.Errorf("format: %.20q is no version", args[0])
		}
		state, err := callNode(node, func(n *client.Client) (httpapi.FederationState, error) { return n.Federation(c.Context(), "") })
		if err != nil {
			return err
		}
		behind, err := behindFormat(&state, uint64(version), leave)
		if err != nil {
			return err
		}
		if err := f.RaiseFormat(version, behind, now()); err != nil {
			return err
		}
		return emitf(c, formatOutput{version, append([]trust.Province{}, behind...)},
			"format version %d is in the draft; sign and publish it\n", version)
	})
}

// behindFormat returns the provinces that do not all read a version, or have not said so. Each must be among those to be left behind.
func behindFormat(state *httpapi.FederationState, version uint64, leave []string) (behind []trust.Province, err error) {
	var unnamed []string
	for i := range state.Provinces {
		p := &state.Provinces[i]
		if p.Status == string(national.Withdrawn) || p.FormatVersion >= version {
			continue
		}
		behind = append(behind, p.Province)
		if !slices.Contains(leave, string(p.Province)) {
			said := fmt.Sprintf("reads %d", p.FormatVersion)
			if p.FormatVersion == 0 {
				said = "has not told the node"
			}
			unnamed = append(unnamed, fmt.Sprintf("%s %s", p.Province, said))
		}
	}
	if len(unnamed) > 0 {
		return nil, trust.Refuse(trust.NotReady, "not all nodes read format version %d: %v; have them get a newer program first, or name them with --leave-behind", version, unnamed)
	}
	return behind, nil
}
