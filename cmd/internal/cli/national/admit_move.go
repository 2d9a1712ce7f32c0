package national

import (
	"fmt"
	"slices"

	"github.com/hutong-project/hutong/cmd/internal/admin/coordinator"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// admitMove admits a running pilot, and prints what the draft is missing for it.
func (w *workspace) admitMove(raw []byte, terms coordinator.AdmissionTerms, protector keyfile.Protector) error {
	move, err := province.ReadMoveRequest(raw)
	if err != nil {
		return err
	}

	if err := w.checkNeverPublished(move.Request.Code); err != nil {
		return err
	}

	admission, err := w.coord.AdmitMove(move, terms, protector, cli.Now())
	if err != nil {
		return err
	}

	draftList, err := w.coord.DraftList(cli.Now())
	if err != nil {
		return err
	}

	out := newAdmitOutput(admission)
	out.Move = true
	out.Epoch = &epochOutput{Province: out.Province, Epoch: admission.Entry.Epoch, Log: move.Head.Log}
	out.Gaps = move.Gaps(draftList)
	return cli.Emit(w.cmd, out, func(printer i18n.Printer) { printAdmitted(printer, out) })
}

// checkNeverPublished refuses if another member has a head of the province, or cannot be asked. No
// member can have one before a national list includes the province.
func (w *workspace) checkNeverPublished(code trust.Province) error {
	lastList := w.coord.LastPublished()
	if lastList == nil {
		return nil
	}

	if _, isListed := lastList.Province(code); !isListed {
		return nil
	}

	needsWitness := slices.ContainsFunc(lastList.Provinces, func(p national.Province) bool { return p.Code != code })
	for _, node := range w.otherProvinceNodes([]string{string(code)}) {
		state, err := cli.FetchNodeState(w.cmd.Context(), node)
		if err != nil {
			return fmt.Errorf("%w; specify a running node of another member with --node", err)
		}

		i := slices.IndexFunc(state.Provinces, func(p api.ProvinceState) bool { return p.Province == code })
		if i < 0 || state.Province == code {
			continue // this node cannot tell
		}

		if state.Provinces[i].Sequence > 0 {
			return coordinator.AlreadyMovedError(code)
		}

		needsWitness = false
	}

	if needsWitness {
		return trust.Refuse(trust.Incomplete,
			"%s is already listed, and may have moved since it wrote this file; specify a running node of another member with --node",
			code)
	}

	return nil
}

func printMoveSteps(w i18n.Printer, out admitOutput) {
	out.Epoch.printStart(w)
	if len(out.Gaps) > 0 {
		cli.PrintIndented(w, 0, "The draft is missing the following, so the pilot may be unable to move. Roots and types apply to all provinces; check each item before you add it:")
	}

	for _, gap := range out.Gaps {
		cli.PrintHangingIndent(w, 0, "! %s", gap.Problem)
		w.Printf("  %s\n", gap.Command)
	}

	cli.PrintIndented(w, 0, "Next, run `hutong national sign`. Send national.json to the province, and read out its digest, which `hutong national show` prints.")
}
