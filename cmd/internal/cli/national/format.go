package national

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
)

type formatOutput struct {
	FormatVersion int              `json:"formatVersion"`
	Behind        []trust.Province `json:"behind"`
}

func setFormat(ws *workspace) action {
	var leave []string
	c := ws.c
	c.Flags().StringArrayVar(
		&leave,
		"leave-behind",
		nil,
		"province that cannot read the version yet and is indeterminate until it can; may be repeated",
	)
	return action{"format", 1, 1, "leave-behind", ws.editing(func(f *coordinator.Coordinator, args []string) error {
		version, err := strconv.Atoi(args[0])
		if err != nil {
			return fmt.Errorf("format: %.20q is not a version", args[0])
		}

		if err := ws.needNode(); err != nil {
			return err
		}

		state, err := cli.CallNode(ws.node, func(n *client.Client) (api.FederationState, error) {
			return n.Federation(c.Context(), "")
		})
		if err != nil {
			return err
		}

		behind, err := behindFormat(&state, uint64(version), leave)
		if err != nil {
			return err
		}

		if err := f.RaiseFormatVersion(version, behind, cli.Now()); err != nil {
			return err
		}

		return cli.Emitf(c, formatOutput{version, append([]trust.Province{}, behind...)},
			"format version %d is in the draft; sign and publish it\n", version)
	})}
}

// behindFormat returns the provinces that are not known to read a version. It fails unless all of
// them are in leave.
func behindFormat(state *api.FederationState, version uint64, leave []string) (behind []trust.Province, err error) {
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
				said = "has reported no version"
			}

			unnamed = append(unnamed, fmt.Sprintf("%s %s", p.Province, said))
		}
	}

	if len(unnamed) > 0 {
		return nil, trust.Refuse(
			trust.NotReady,
			"not all nodes and mirrors read format version %d: %v; upgrade them first, or name them with --leave-behind",
			version,
			unnamed,
		)
	}

	return behind, nil
}
