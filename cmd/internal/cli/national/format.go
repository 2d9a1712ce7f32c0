package national

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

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

func newSetFormatAction(ws *workspace) action {
	var leaveBehind []string
	c := ws.cmd
	c.Flags().StringArrayVar(&leaveBehind, "leave-behind", nil,
		"province that cannot read the version yet, and will be indeterminate until it can; may be repeated")
	return action{
		"format",
		1,
		1,
		"leave-behind",
		ws.newDraftEditRunner(func(coord *coordinator.Coordinator, args []string) error {
			version, err := strconv.Atoi(args[0])
			if err != nil {
				return fmt.Errorf("format: invalid version %.20q", args[0])
			}

			if version > national.NewestFormatVersion { // it would stop every node for good
				return fmt.Errorf("format: this program reads only up to version %d", national.NewestFormatVersion)
			}

			if err := ws.checkHasNode(); err != nil {
				return err
			}

			state, err := cli.CallNode(ws.nodeAddresses, func(n *client.Client) (api.FederationState, error) {
				return n.Federation(c.Context(), "")
			})
			if err != nil {
				return err
			}

			laggingProvinces, err := provincesBehindFormat(&state, uint64(version), leaveBehind)
			if err != nil {
				return err
			}

			if err := coord.RaiseFormatVersion(version, laggingProvinces, cli.Now()); err != nil {
				return err
			}

			return cli.Emitf(c, formatOutput{version, append([]trust.Province{}, laggingProvinces...)},
				"format version %d is in the draft. It can never be lowered, and earlier releases cannot read it. This command cannot check workstations, so have all signers and operators upgrade theirs. Then sign and publish the draft.\n", version)
		}),
	}
}

// provincesBehindFormat returns the provinces that are not known to read a version. It fails unless
// all of them are in leaveBehind.
func provincesBehindFormat(
	state *api.FederationState,
	version uint64,
	leaveBehind []string,
) (laggingProvinces []trust.Province, err error) {
	var blockers []string
	for i := range state.Provinces {
		p := &state.Provinces[i]
		if p.Status == string(national.Withdrawn) || p.FormatVersion >= version {
			continue
		}

		laggingProvinces = append(laggingProvinces, p.Province)
		if !slices.Contains(leaveBehind, string(p.Province)) {
			blocker := fmt.Sprintf("%s reads %d", p.Province, p.FormatVersion)
			if p.FormatVersion == 0 {
				blocker = fmt.Sprintf("%s has reported no version", p.Province)
			}

			blockers = append(blockers, blocker)
		}
	}

	if len(blockers) > 0 {
		return nil, trust.Refuse(trust.NotReady,
			"not all nodes and mirrors can read format version %d: [%s]; upgrade them first, and start those that are down, or specify their provinces with --leave-behind",
			version, strings.Join(blockers, ", "))
	}

	return laggingProvinces, nil
}
