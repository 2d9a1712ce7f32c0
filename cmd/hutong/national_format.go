package main

import (
	"fmt"
	"io"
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

func (a *app) nationalFormat() *cobra.Command {
	var dir, node string
	var leave []string
	c := &cobra.Command{
		Use: "format --dir DIR --node URL VERSION", Args: cobra.ExactArgs(1),
		Short: "Have the next list put a format version in force for all provinces, once all of them read it",
		RunE: func(c *cobra.Command, args []string) error {
			version, err := strconv.Atoi(args[0])
			if err != nil {
				return fmt.Errorf("format: %.20q is no version", args[0])
			}
			n, err := client.New(node)
			if err != nil {
				return err
			}
			defer n.Close()
			state, err := n.Federation(c.Context(), "")
			if err != nil {
				return err
			}
			behind, err := behindFormat(&state, uint64(version), leave)
			if err != nil {
				return err
			}
			return changing(dir, coordinator.Load, func(f *coordinator.Coordinator) error {
				if err := f.RaiseFormat(version, behind, a.now()); err != nil {
					return err
				}
				return a.emit(formatOutput{version, append([]trust.Province{}, behind...)}, func(w io.Writer) {
					fmt.Fprintf(w, "format version %d is in the draft; sign and publish it\n", version)
				})
			})
		},
	}
	c.Flags().StringVar(&dir, "dir", "", "the coordinator's folder")
	c.Flags().StringVar(&node, "node", "", "address of a node, which tells what the nodes of all provinces read")
	c.Flags().StringArrayVar(&leave, "leave-behind", nil, "province that does not read it yet: nothing of it can be decided until it does; may be repeated")
	return require(c, "dir", "node")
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
