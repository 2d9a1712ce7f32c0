package province

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/dryrun"
	"github.com/hutong-project/hutong/cmd/internal/nodeclient"
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/verdict"
)

// fewGroups is the number of authorities that the report shows for one reason without --all, unless
// their samples stop passing.
const fewGroups = 3

func provinceTry() *cobra.Command {
	c := cli.Command(
		"try PATH...",
		cobra.MinimumNArgs(1),
		"Show what the draft would change for sample credentials; exit code 0 all pass, 1 it does harm, 2 some still do not pass, 4 none was judged",
	)
	dir := cli.DirFlag(c, cli.ProvinceDir.FlagUsage)
	node := new(string)
	nodeclient.Flag(
		c.Flags(),
		node,
		"address of a node, which must confirm that the key directory has the lists in force",
	)
	all := c.Flags().Bool("all", false, "show every authority and anchor")
	return cli.SetAction(c, func(paths []string) error {
		progress := cli.NewProgress(c)
		cfg := dryrun.Config{
			Now:      cli.Now(),
			Progress: progress.TrackItems(phrase.New("verifying")),
			Read: func(file string) (string, error) {
				if file == "-" {
					file = "./-"
				}

				return cli.ReadCredentialArg(c, file)
			},
		}

		// the lock is not held while the samples are judged
		err := cli.ProvinceDir.RunLocked(*dir, func(p *province.Province) (err error) {
			cfg.National = p.NationalList
			cfg.InForce = p.TrustList.LastPublished()
			cfg.Draft, err = p.TrustList.DraftList(cfg.Now)
			return err
		})
		if err != nil {
			return err
		}

		if *node != "" {
			if err := confirmInForce(c.Context(), *node, cfg); err != nil {
				return err
			}
		}

		report, err := dryrun.Run(c.Context(), cfg, paths)
		progress.Stop()
		if err != nil {
			return err
		}

		if cfg.Now > cfg.National.NextUpdate {
			cli.Stderr(c).Printf(
				"hutong: national list %d in the key directory has expired; import the newest with `hutong province join`\n",
				cfg.National.Sequence,
			)
		}

		if cfg.InForce != nil && report.InForce == nil {
			cli.Stderr(c).Printf(
				"hutong: published list %d lacks the signatures of the current list keys, so it does not count\n",
				cfg.InForce.Number,
			)
		}

		if err := cli.Emit(c, report, func(w i18n.Printer) { printDryRun(w, report, *all) }); err != nil {
			return err
		}

		switch {
		case report.Harms():
			return cli.ResultError(cli.ExitRefused)
		case report.Count(dryrun.StillNot) > 0:
			return cli.ResultError(cli.ExitIndeterminate)
		case report.Count(dryrun.NotJudged) == report.Samples:
			return cli.ResultError(cli.ExitNotRead)
		}

		return nil
	})
}

// confirmInForce fails unless a node has the lists that the key directory takes to be in force. A
// copy of the directory may have published since.
func confirmInForce(ctx context.Context, node string, cfg dryrun.Config) error {
	state, err := cli.FetchNodeState(ctx, node)
	if err != nil {
		return err
	}

	var there api.ProvinceState
	i := slices.IndexFunc(state.Provinces, func(p api.ProvinceState) bool { return p.Province == cfg.Draft.Province })
	if i >= 0 {
		there = state.Provinces[i]
	}

	var here dryrun.ListName
	if cfg.InForce != nil {
		here = dryrun.ListName{Number: cfg.InForce.Number, Digest: cfg.InForce.Digest}
	}

	if there.TrustListDigest != here.Digest {
		return fmt.Errorf(
			"the node has trust list %d (%s), but the key directory last published %d (%s); send that with `hutong province publish`, or use the directory that published the node's",
			there.TrustList,
			there.TrustListDigest.Short(),
			here.Number,
			here.Digest.Short(),
		)
	}

	if state.National != nil && state.National.Digest != cfg.National.Digest {
		return fmt.Errorf(
			"the node has national list %d, but the key directory has %d; import the node's with `hutong province join`",
			state.National.Sequence,
			cfg.National.Sequence,
		)
	}

	return nil
}

var (
	changeHeadings = map[dryrun.Change]phrase.Text{
		dryrun.StopsPassing:  phrase.New("! Would stop passing"),
		dryrun.StartsPassing: phrase.New("! Would start to pass"),
		dryrun.StillNot:      phrase.New("Would still not pass"),
		dryrun.StillPasses:   phrase.New("Would still pass"),
		dryrun.NotJudged:     phrase.New("Not judged"),
	}
	outcomeWords = map[dryrun.Outcome]phrase.Text{
		dryrun.Passes:        phrase.New("passes"),
		dryrun.Fails:         phrase.New("fails"),
		dryrun.Indeterminate: phrase.New("indeterminate"),
		dryrun.Foreign:       phrase.New("of another province"),
		dryrun.Unread:        phrase.New("not a credential"),
	}
)

func printDryRun(w i18n.Printer, r *dryrun.Report, all bool) {
	if r.InForce == nil {
		w.Printf("DRY RUN of trust list %d of %s; no list is in force\n", r.Draft, r.Province)
	} else {
		w.Printf("DRY RUN of trust list %d of %s against list %d (%s)\n",
			r.Draft, r.Province, r.InForce.Number, r.InForce.Digest.Short())
	}

	printNational(w, r.National)
	for _, a := range r.Rejected {
		cli.PrintHangingIndent(w, 0, "! %s",
			phrase.New("every node will reject anchor %s: %s: %s", a.ID, a.Code, phrase.Message(a.Detail)))
	}

	for groups := r.Groups; len(groups) > 0; {
		first := groups[0]
		n := slices.IndexFunc(groups, func(g dryrun.Group) bool { return !alike(g, first) })
		if n < 0 {
			n = len(groups)
		}

		done := len(r.Groups) - len(groups)
		needsHeading := done == 0 || r.Groups[done-1].Change != first.Change
		if needsHeading {
			w.Printf("%s: %d of %d\n", changeHeadings[first.Change], r.Count(first.Change), r.Samples)
		}

		if all || first.Change != dryrun.StillPasses {
			printAlike(w, groups[:n], all)
		}

		groups = groups[n:]
	}

	if ids := r.Untried; len(ids) > 0 {
		if !all && len(ids) > 10 {
			ids = append(ids[:10:10], "…")
		}

		cli.PrintHangingIndent(w, 0, "New or changed anchors that no sample uses: %d (%s)", len(r.Untried), strings.Join(ids, " "))
	}

	cli.PrintIndented(
		w,
		0,
		"These are no verdicts: no status, CRL or issuer heartbeat was read. A sample that passes may be revoked. Only a node can tell.",
	)
}

func alike(a, b dryrun.Group) bool {
	return a.Change == b.Change && a.Before == b.Before && a.After == b.After && slices.Equal(a.Reasons, b.Reasons)
}

// printAlike prints groups that differ only in their authority and anchor.
func printAlike(w i18n.Printer, groups []dryrun.Group, all bool) {
	first := groups[0]
	outcome := outcomeWords[first.After]
	if first.Before != "" && first.Before != first.After {
		outcome = phrase.New("%s → %s", outcomeWords[first.Before], outcome)
	}

	w.Printf("  %s\n", outcome)
	for _, r := range first.Reasons {
		if first.Change == dryrun.StartsPassing {
			cli.PrintHangingIndent(w, 2, "until now %s: %s", r.Code, w.Pick(r.ZH, r.EN))
		} else {
			cli.PrintHangingIndent(w, 2, "%s: %s", r.Code, w.Pick(r.ZH, r.EN))
		}
	}

	// A sample that a list has failed may be a forgery, so the signer sees every authority for
	// which one starts to pass.
	hadNoList := slices.Contains(first.Reasons, verdict.TrustListUnavailable.Reason())
	mayBeForged := first.Change == dryrun.StartsPassing && !hadNoList
	all = all || first.Change == dryrun.StopsPassing || mayBeForged
	for i, g := range groups {
		if i == fewGroups && !all {
			rest := 0
			for _, g := range groups[i:] {
				rest += g.Count
			}

			w.Printf("    %d more in %d groups; --all shows them\n", rest, len(groups)-i)
			return
		}

		name := strconv.Quote(g.Example) // strangers may have chosen it
		if owner := strings.TrimSpace(g.Authority + " " + g.Anchor); owner != "" {
			cli.PrintHangingIndent(w, 4, "%d of %s, such as %s", g.Count, owner, name)
		} else {
			cli.PrintHangingIndent(w, 4, "%d, such as %s", g.Count, name)
		}

		for _, text := range g.Correct {
			cli.PrintHangingIndent(w, 6, "→ %s", text)
		}
	}
}
