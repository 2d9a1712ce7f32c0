package operate

import (
	"slices"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/api/client"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

type lossOutput struct {
	registry.Loss
	NationalList uint64 `json:"nationalList"` // number of the national list in force in the cluster
	// LostList is the number of the newest published trust list in the key directory, if the
	// cluster does not have that list.
	LostList uint64 `json:"lostList,omitzero"`

	province trust.Province
}

func (r *statusRunner) showLoss(n *client.Client) error {
	token, err := r.readToken()
	if err != nil {
		return err
	}

	keyDir, err := province.Load(*r.keyDir)
	if err != nil {
		return err
	}

	state, err := n.Node(r.cmd.Context())
	if err != nil {
		return err
	}

	if state.Province != keyDir.Code {
		return trust.Refuse(trust.ForeignProvince,
			"province mismatch: the node belongs to %s, but the key directory belongs to %s",
			state.Province, keyDir.Code)
	}

	out := lossOutput{LostList: lostTrustListNumber(keyDir, &state), province: keyDir.Code}
	if state.National != nil {
		out.NationalList = state.National.Sequence
	}

	if out.Loss, err = n.LossReport(r.cmd.Context(), token); err != nil {
		return err
	}

	if r.acknowledgeLoss && out.LostList > 0 {
		return trust.Refuse(trust.Incomplete,
			"the cluster is missing trust list %d; run `hutong province publish` first", out.LostList)
	}

	if r.acknowledgeLoss {
		cli.PrintTargetNode(r.cmd, r.cmd.Flag("node").Value.String())
		if out.Loss, err = n.AcknowledgeLoss(r.cmd.Context(), token, out.Finished); err != nil {
			return err
		}
	}

	return cli.Emit(r.cmd, out, out.print)
}

func lostTrustListNumber(keyDir *province.Province, state *api.NodeState) uint64 {
	lastList := keyDir.TrustList.LastPublished()
	hasLastList := func(s api.ProvinceState) bool {
		if s.Province != keyDir.Code {
			return false
		}

		return s.Epoch > lastList.Epoch || (s.Epoch == lastList.Epoch && s.TrustList >= lastList.Number)
	}
	if lastList == nil || slices.ContainsFunc(state.Provinces, hasLastList) {
		return 0
	}

	return lastList.Number
}

func (o lossOutput) print(w i18n.Printer) {
	cli.PrintIndented(w, 0, "The recovery ended at %s: %s", o.Finished, phrase.Message(o.Why))
	w.Printf("\n")
	var t cli.Table
	t.AddHeader("", "restored", "recovered up to")
	t.AddRow(phrase.New("head"), headText(o.From.Epoch, o.From.Head), headText(o.To.Epoch, o.To.Head))
	t.AddRow(phrase.New("trust list"), o.From.TrustList, o.To.TrustList)
	for _, b := range o.To.Batches {
		var restoredNumber uint64
		i := slices.IndexFunc(o.From.Batches, func(old registry.LastBatch) bool {
			return old.Authority == b.Authority
		})
		if i >= 0 {
			restoredNumber = o.From.Batches[i].Number
		}

		name := phrase.New("last batch of %s", b.Authority)
		if b.Authority == statuslog.DisputeAuthority {
			name = phrase.New("last batch of dispute flags")
		}

		t.AddRow(name, restoredNumber, b.Number)
	}

	t.Print(w)
	w.Printf("\n")
	cli.PrintHangingIndent(w, 0,
		"MAY BE LOST: status changes and trust lists since %s. Each authority must run `hutong issuer resend` or submit its changes again. A connector does not repeat what only an officer had entered.",
		o.UnpublishedSince)
	cli.PrintHangingIndent(w, 0,
		"MAY BE LOST: a national list after number %d, if it was completed at this cluster. Ask the coordinator; the list's last signer must run `hutong national sign` again.",
		o.NationalList)

	startedEmpty := o.From.Head == 0 && o.From.TrustList == 0
	if startedEmpty {
		// Other provinces have no copy of this data, and Since is only the time at which the
		// recovery began.
		cli.PrintHangingIndent(w, 0,
			"LOST: all objections, their decisions and proposals. Earlier codes and links are refused.")
	} else {
		cli.PrintHangingIndent(w, 0,
			"LOST: objections, their decisions and proposals since %s. Open proposals have expired, and earlier codes and links are refused.",
			o.Since)
	}

	cli.PrintHangingIndent(w, 0,
		"MAY BE LOST: province settings, so removed tokens may work again. Check `hutong province access list`, and run `hutong province publish` unless you have done so since the recovery.")
	if o.To.Head == 0 {
		cli.PrintHangingIndent(w, 0,
			"No head was recovered, so the loss may have begun before these times. Authorities must check their earlier changes too.")
	}

	if len(o.Without) > 0 && o.Acknowledged.IsZero() {
		cli.PrintHangingIndent(w, 0,
			"Until you acknowledge this report, the licences of authorities without a connector are indeterminate at your nodes.")
	}

	for _, provinceCode := range o.Without {
		if provinceCode == o.province {
			continue
		}

		cli.PrintHangingIndent(w, 0,
			"The recovery stopped waiting for %s, which may have changes that are missing here.", provinceCode)
	}

	for _, name := range o.Mirrors {
		cli.PrintHangingIndent(w, 0,
			"Mirror %s may have changes that are missing here. If it reports that this province contradicts itself, stop the mirror, delete the `registry` directory in its folder, and start it again.",
			name)
	}

	if o.LostList > 0 {
		cli.PrintHangingIndent(w, 0,
			"LOST: trust list %d from the key directory. Run `hutong province publish` now, because that list may close a stolen key.",
			o.LostList)
	} else {
		w.Printf("The cluster has the newest trust list that was published from the key directory.\n")
	}

	if o.Acknowledged.IsZero() {
		w.Printf("When the authorities have resent their changes, repeat this command with --acknowledge.\n")
	} else {
		w.Printf("acknowledged by %s at %s\n", o.By, o.Acknowledged)
	}
}
