package province

import (
	"errors"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/founding"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/admin/rollout"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/base/userfile"
	"github.com/hutong-project/hutong/node/security/keys/keyfile"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/national"
)

type moveRequestOutput struct {
	File    string            `json:"file"`
	Request trust.Digest      `json:"request"` // digest: `national admit` prints the same one
	Entry   trust.Digest      `json:"entry"`   // digest: `national sign` prints the same one
	Log     national.LogState `json:"log"`
}

// A moveRun holds the state of one run of `hutong province move`.
type moveRun struct {
	cmd       *cobra.Command
	province  *province.Province
	protector keyfile.Protector
	nodes     *rollout.Nodes
}

func newMoveCommand() *cobra.Command {
	c := cli.Command("move [FILE --digest DIGEST]", cobra.MaximumNArgs(1),
		"Take a pilot into another federation, with its revocations and accounts")
	c.Long = `Without FILE, writes move.json for the other federation's coordinator. The pilot must have one
node and no other member. It keeps working while the coordinator signs.

With FILE, checks the national list that admits the pilot, and writes the bundle that moves the
node. Everything that the pilot records until you install that bundle is kept. See docs/reference/pilots.md.`
	var digest trust.Digest
	addDigestFlag(c, &digest)
	flags := addNodeAddressFlag(c)
	return cli.ProvinceKeyDir.WithLockAndProtector(
		cli.MarkMutating(c),
		func(p *province.Province, protector keyfile.Protector, args []string) error {
			hasFile := len(args) == 1
			if hasFile == digest.IsZero() {
				return errors.New("FILE and --digest must be specified together; ask the coordinator for the national list's digest by telephone")
			}

			nodes, err := flags.openTargets(c, p)
			if err != nil {
				return err
			}
			defer nodes.Close()

			if err := nodes.RefreshStates(c.Context()); err != nil {
				return err
			}

			run := moveRun{c, p, protector, nodes}
			if hasFile {
				return run.acceptList(args[0], digest)
			}

			return run.writeRequest()
		},
	)
}

func (r moveRun) fetchPilotState() (pilot province.PilotState, err error) {
	ctx := r.cmd.Context()
	node := r.nodes.MostUpToDate()
	local := r.nodes.ProvinceState(node)
	if node.State.Recovering != "" || local.Diverged {
		return pilot, trust.Refuse(trust.NotReady,
			"the node's status log may be incomplete; follow the advice of `hutong doctor` before you move")
	}

	if local.Sequence == 0 {
		return pilot, trust.Refuse(trust.NotReady,
			"the node has not published anything yet; run `hutong province publish` first")
	}

	rawList, err := node.FetchRaw(ctx, "/v1/national-list")
	if err != nil {
		return pilot, err
	}

	pilot.TrustList = local.TrustListDigest
	pilot.AppliedIndex = node.State.Applied
	if pilot.NationalList, err = national.Read(rawList); err != nil {
		return pilot, err
	}

	pilot.Head, err = cli.FetchHead(ctx, node.Client, r.province.Code)
	return pilot, err
}

func (r moveRun) writeRequest() error {
	pilot, err := r.fetchPilotState()
	if err != nil {
		return err
	}

	stopWait := r.showAnchorCheck()
	move, err := r.province.RequestMove(pilot, r.protector)
	stopWait()
	if err != nil {
		return err
	}

	printMoveLosses(cli.PreviewPrinter(r.cmd))
	out := moveRequestOutput{
		File:    filepath.Join(r.province.Dir(), province.MoveFile),
		Request: move.Digest,
		Entry:   move.Request.EntryDigest(),
		Log:     move.Head.Log,
	}
	return cli.Emit(r.cmd, out, func(w i18n.Printer) {
		w.Printf("wrote %s, with the digest\n  %s\n", out.File, out.Request)
		cli.PrintIndented(w, 0, "The pilot keeps working. Send this file, not request.json, to the other federation's coordinator, and read out its digest by telephone. The coordinator runs:")
		w.Printf("  %s\n  %s\n", "hutong national admit move.json", "hutong national sign")
		w.Printf("The signers will ask you for the entry digest\n  %s\n", out.Entry)
		w.Printf("When you have the new national list and its digest, run:\n")
		w.Printf("  %s\n", "hutong province move national.json --digest DIGEST")
		cli.PrintIndented(w, 0, "That step cannot be undone, and no trust list can be published until the node has moved. Run it only when you are ready to install the bundle.")
	})
}

func (r moveRun) acceptList(file string, digest trust.Digest) error {
	p := r.province
	if p.Pin == digest && !r.nodes.IsAwaitingMove(p) {
		return trust.Refuse(trust.Rollback,
			"the node is already in the federation of this national list; if it has just moved, run `hutong province publish`")
	}

	rawList, err := userfile.ReadText(file)
	if err != nil {
		return err
	}

	pilot, err := r.fetchPilotState()
	if err != nil {
		return err
	}

	stopWait := r.showAnchorCheck()
	newList, err := p.CheckMove(rawList, digest, pilot, cli.Now())
	stopWait()
	if err != nil {
		return err
	}

	printMoveLosses(cli.PreviewPrinter(r.cmd))

	// The new federation may have revoked a CA that the pilot still trusts. That must not block the
	// move, but the operator must know.
	trustList := new(*p.TrustList.LastPublished())
	var markedIDs []string
	trustList.Anchors, markedIDs = province.MarkForMove(trustList.Anchors, p.Code, pilot.NationalList, newList)
	if len(markedIDs) > 0 {
		cli.PrintHangingIndent(cli.PreviewPrinter(r.cmd), 0, "! %s", phrase.New(
			"Single signers that the pilot's national list admitted, and that the province will now list itself: %d. The next `hutong province publish` shows their fingerprints.",
			len(markedIDs)))
	}

	for _, warning := range rollout.PreviewList(display{r.cmd}, nil, trustList, trustList, newList).Warnings {
		cli.PrintHangingIndent(cli.PreviewPrinter(r.cmd), 0, "! %s", warning)
	}

	for _, authority := range province.AuthoritiesOfOtherMembers(trustList, newList) {
		cli.PrintHangingIndent(cli.PreviewPrinter(r.cmd), 0, "! %s", phrase.New(
			"Authority %s belongs to another member. If that member lists it too, the revocations recorded here stop counting. Have them recorded there before you install the bundle.",
			authority))
	}

	if err := p.Move(newList, pilot, founding.PilotCoordinatorDir, r.protector, cli.Now()); err != nil {
		return err
	}

	bundles, err := rewriteBundles(r.cmd, p, r.protector, "")
	if err != nil {
		return err
	}

	return cli.Emit(r.cmd, joinOutput{newList.Sequence, newList.Digest, p.Pin, bundles}, func(w i18n.Printer) {
		cli.PrintIndented(w, 0, "The key directory now follows national list %d of %s. The replaced files are in %s.",
			newList.Sequence, newList.Operator, filepath.Join(p.Dir(), province.FormerDir))
		for _, b := range bundles {
			w.Printf("wrote %s\n", b.File)
		}

		cli.PrintIndented(w, 0, "The pilot keeps working until you install the bundle on its machine. The counters are closed between these two commands:")
		w.Printf("  %s\n  %s\n", "hutong node install "+filepath.Base(bundles[0].File), "hutong province publish")
	})
}

func (r moveRun) showAnchorCheck() (stop func()) {
	return cli.ShowWait(r.cmd, phrase.New("checking %d anchors", len(r.province.TrustList.Draft.Anchors)))
}

func printMoveLosses(w i18n.Printer) {
	cli.PrintIndented(w, 0, "A move keeps the anchors, status events, accounts, profiles, connectors, usage records and receipts. Once the node has moved:")
	for _, loss := range []phrase.Text{
		phrase.New("You are no longer a coordinator. The new federation's roots, policy and type names apply, and the node forgets the pilot's earlier lists and heads."),
		phrase.New("Earlier backups cannot be restored. Mirrors need new bundles and must start empty, and readers of the change feed start again."),
		phrase.New("Licences of an authority with a connector are indeterminate until the connector has compared its table again. Verdicts about their validity before the move stay indeterminate."),
	} {
		cli.PrintHangingIndent(w, 0, "! %s", loss)
	}
}
