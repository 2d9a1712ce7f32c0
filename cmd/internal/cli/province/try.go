package province

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/dryrun"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/nodeclient"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/verdict"
)

// maxShownGroups is the number of authorities that the report shows for one reason without --all,
// unless their samples stop passing.
const maxShownGroups = 3

func newTryCommand() *cobra.Command {
	c := cli.Command("try PATH...", cobra.MinimumNArgs(1),
		"Show how the draft would affect sample credentials (exit code: 0 all pass, 1 the draft causes a regression, 2 some still do not pass, 4 none judged)")
	dir := cli.DirFlag(c, cli.ProvinceKeyDir.FlagUsage)
	nodeAddress := new(string)
	nodeclient.AddNodeFlag(c.Flags(), nodeAddress,
		"address of a node that must confirm that the key directory's lists are the ones in force")
	showAll := c.Flags().Bool("all", false, "show every authority and anchor")
	return cli.SetAction(c, func(paths []string) error {
		progress := cli.NewProgress(c)
		cfg := dryrun.Config{
			Now:        cli.Now(),
			Progress:   progress.TrackItems(phrase.New("verifying")),
			ReadSample: cli.NewSampleReader(c),
		}

		// the lock is not held while the samples are judged
		err := cli.ProvinceKeyDir.RunLocked(c, *dir, func(p *province.Province) (err error) {
			cfg.NationalList = p.NationalList
			cfg.Evaluator = p.TrustList.Evaluator
			cfg.ListInForce = p.TrustList.LastPublished()
			cfg.Draft, err = p.TrustList.DraftList(cfg.Now)
			return err
		})
		if err != nil {
			return err
		}

		if *nodeAddress != "" {
			if err := checkListsInForce(c.Context(), *nodeAddress, cfg); err != nil {
				return err
			}
		}

		report, err := dryrun.Run(c.Context(), cfg, paths)
		progress.Stop()
		if err != nil {
			return err
		}

		if cfg.Now > cfg.NationalList.NextUpdate {
			cli.Stderr(c).Printf("hutong: national list %d in the key directory has expired; import the newest list with `hutong province join`\n",
				cfg.NationalList.Sequence)
		}

		if cfg.ListInForce != nil && report.InForce == nil {
			cli.Stderr(c).Printf("hutong: published trust list %d is not signed by the current list keys, so it does not count\n",
				cfg.ListInForce.Number)
		}

		if err := cli.Emit(c, report, func(w i18n.Printer) { printDryRun(w, report, *showAll) }); err != nil {
			return err
		}

		switch {
		case report.HasRegressions():
			return cli.ExitCodeError(cli.ExitRefused)
		case report.Count(dryrun.StillNotPassing) > 0:
			return cli.ExitCodeError(cli.ExitIndeterminate)
		case report.Count(dryrun.NotJudged) == report.Samples:
			return cli.ExitCodeError(cli.ExitNotRead)
		}

		return nil
	})
}

// checkListsInForce returns an error unless a node has the lists that the key directory considers
// to be in force. Another copy of the directory may have published newer lists.
func checkListsInForce(ctx context.Context, node string, cfg dryrun.Config) error {
	state, err := cli.FetchNodeState(ctx, node)
	if err != nil {
		return err
	}

	var remoteState api.ProvinceState
	i := slices.IndexFunc(state.Provinces, func(p api.ProvinceState) bool { return p.Province == cfg.Draft.Province })
	if i >= 0 {
		remoteState = state.Provinces[i]
	}

	var localList dryrun.TrustListRef
	if cfg.ListInForce != nil {
		localList = dryrun.TrustListRef{Number: cfg.ListInForce.Number, Digest: cfg.ListInForce.Digest}
	}

	if remoteState.TrustListDigest != localList.Digest {
		return fmt.Errorf("the node has trust list %d (%s), but the key directory last published %d (%s); send that list with `hutong province publish`, or use the directory that published the node's list",
			remoteState.TrustList, remoteState.TrustListDigest.Short(), localList.Number, localList.Digest.Short())
	}

	if state.National != nil && state.National.Digest != cfg.NationalList.Digest {
		return fmt.Errorf("the node has national list %d, but the key directory has %d; import the node's list with `hutong province join`",
			state.National.Sequence, cfg.NationalList.Sequence)
	}

	return nil
}

var (
	changeHeadings = map[dryrun.Change]phrase.Text{
		dryrun.StopsPassing:    phrase.New("! Would stop passing"),
		dryrun.StartsPassing:   phrase.New("! Would start to pass"),
		dryrun.StillNotPassing: phrase.New("Would still not pass"),
		dryrun.StillPasses:     phrase.New("Would still pass"),
		dryrun.NotJudged:       phrase.New("Not judged"),
	}
	outcomeLabels = map[dryrun.Outcome]phrase.Text{
		dryrun.Passes:        phrase.New("passes"),
		dryrun.Fails:         phrase.New("fails"),
		dryrun.Indeterminate: phrase.New("indeterminate"),
		dryrun.OtherProvince: phrase.New("from another province"),
		dryrun.Unread:        phrase.New("not a credential"),
	}
)

func printDryRun(w i18n.Printer, report *dryrun.Report, showAll bool) {
	if report.InForce == nil {
		w.Printf("DRY RUN of trust list %d of %s; no list is in force\n", report.Draft, report.Province)
	} else {
		w.Printf("DRY RUN of trust list %d of %s against list %d (%s)\n",
			report.Draft, report.Province, report.InForce.Number, report.InForce.Digest.Short())
	}

	printNationalList(w, report.National)
	for _, a := range report.RejectedAnchors {
		cli.PrintHangingIndent(w, 0, "! %s",
			phrase.New("every node will reject anchor %s: %s: %s", a.ID, a.Code, phrase.Message(a.Detail)))
	}

	for groups := report.Groups; len(groups) > 0; {
		firstGroup := groups[0]
		similarCount := slices.IndexFunc(groups, func(g dryrun.Group) bool { return !haveSameResult(g, firstGroup) })
		if similarCount < 0 {
			similarCount = len(groups)
		}

		printedCount := len(report.Groups) - len(groups)
		needsHeading := printedCount == 0 || report.Groups[printedCount-1].Change != firstGroup.Change
		if needsHeading {
			w.Printf("%s: %d of %d\n",
				changeHeadings[firstGroup.Change], report.Count(firstGroup.Change), report.Samples)
		}

		if showAll || firstGroup.Change != dryrun.StillPasses {
			printSimilarGroups(w, groups[:similarCount], showAll)
		}

		groups = groups[similarCount:]
	}

	if ids := report.UntriedAnchors; len(ids) > 0 {
		if !showAll && len(ids) > 10 {
			ids = append(ids[:10:10], "…")
		}

		cli.PrintHangingIndent(w, 0, "New or changed anchors that no sample uses: %d (%s)",
			len(report.UntriedAnchors), strings.Join(ids, " "))
	}

	cli.PrintIndented(w, 0,
		"These results are not verdicts: no status, CRL or issuer heartbeat was read. A sample that passes is valid only once its authority has listed it, through a connector or with `hutong issuer affirm`, and its expiry date is known.")
}

func haveSameResult(a, b dryrun.Group) bool {
	return a.Change == b.Change && a.Before == b.Before && a.After == b.After && slices.Equal(a.Reasons, b.Reasons)
}

// printSimilarGroups prints groups that differ only in their authority and anchor.
func printSimilarGroups(w i18n.Printer, groups []dryrun.Group, showAll bool) {
	firstGroup := groups[0]
	outcome := outcomeLabels[firstGroup.After]
	if firstGroup.Before != "" && firstGroup.Before != firstGroup.After {
		outcome = phrase.New("%s → %s", outcomeLabels[firstGroup.Before], outcome)
	}

	w.Printf("  %s\n", outcome)
	for _, r := range firstGroup.Reasons {
		if firstGroup.Change == dryrun.StartsPassing {
			cli.PrintHangingIndent(w, 2, "previously %s: %s", r.Code, w.Pick(r.ZH, r.EN))
		} else {
			cli.PrintHangingIndent(w, 2, "%s: %s", r.Code, w.Pick(r.ZH, r.EN))
		}
	}

	// A sample that failed under an earlier list may be a forgery, so the signer sees every
	// authority for which such a sample starts to pass.
	hadNoList := slices.Contains(firstGroup.Reasons, verdict.TrustListUnavailable.Reason())
	mayBeForged := firstGroup.Change == dryrun.StartsPassing && !hadNoList
	showAll = showAll || firstGroup.Change == dryrun.StopsPassing || mayBeForged
	for i, group := range groups {
		if i == maxShownGroups && !showAll {
			remainingCount := 0
			for _, g := range groups[i:] {
				remainingCount += g.Count
			}

			w.Printf("    %d more in %d groups; --all shows them\n", remainingCount, len(groups)-i)
			return
		}

		exampleFile := strconv.Quote(group.Example) // the file name is untrusted
		if owner := strings.TrimSpace(group.Authority + " " + group.Anchor); owner != "" {
			cli.PrintHangingIndent(w, 4, "%d from %s, such as %s", group.Count, owner, exampleFile)
		} else {
			cli.PrintHangingIndent(w, 4, "%d, such as %s", group.Count, exampleFile)
		}

		for _, correction := range group.Correct {
			cli.PrintHangingIndent(w, 6, "→ %s", correction)
		}
	}
}
