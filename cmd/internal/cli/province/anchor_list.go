package province

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/enrol"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/admin/rollout"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/cli/province/dryrun"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
)

type discoverOutput struct {
	File      string                 `json:"file"`
	Earlier   string                 `json:"earlier,omitzero"` // path to which the previous spreadsheet was moved
	National  dryrun.NationalListRef `json:"national"`
	Files     int                    `json:"files"`
	Licences  int                    `json:"licences"`
	Skipped   []*enrol.SkipGroup     `json:"skipped"`
	Rows      int                    `json:"rows"`
	Proposed  int                    `json:"proposed"`  // rows with consent
	Renewals  int                    `json:"renewals"`  // rows with consent that renew anchors
	Undecided int                    `json:"undecided"` // rows that chain to a national root but have no consent
	Unchained int                    `json:"unchained"`
	Alerts    []phrase.Text          `json:"alerts,omitzero"` // see enrol.Row

	mayListSingleSigners bool
}

func newAnchorDiscoverCommand() *cobra.Command {
	c := cli.Command("discover PATH...", cobra.MinimumNArgs(1),
		"Read licences and certificates, and write a spreadsheet of the new and renewed anchors that they need")
	dir := cli.DirFlag(c, cli.ProvinceKeyDir.FlagUsage)
	outFile := c.Flags().
		String("out", "anchors.csv", "spreadsheet to write; an existing file is kept under a different name")
	flags := addNodeFlags(c)
	return cli.SetAction(c, func(paths []string) error {
		p, err := province.Load(*dir) // Do not lock the directory: the scan may take hours and does not change it.
		if err != nil {
			return err
		}

		if p.NationalList == nil {
			return province.ErrNoNationalList
		}

		if _, err := os.Stat(filepath.Dir(*outFile)); err != nil { // fail before the long scan
			return err
		}

		progress := cli.NewProgress(c)
		survey, err := enrol.SurveyFiles(c.Context(), paths, progress.TrackItems(phrase.New("reading files")))
		progress.Stop()
		if err != nil {
			return err
		}

		reports := &reportFetcher{cmd: c, keyDir: p, flags: flags}
		defer reports.close()

		stopWait := cli.ShowWait(c, phrase.New("comparing with the draft and the status log"))
		rows, err := survey.ProposeRows(p, reports.fetch, cli.Now())
		stopWait()
		if err != nil {
			return err
		}

		if err := c.Context().Err(); err != nil {
			return err
		}

		if reports.lastErr != nil {
			cli.PrintHangingIndent(cli.Stderr(c), 0, "warning: no renewal is proposed, because the status log could not be read: %s",
				rollout.ErrorText(reports.lastErr))
		}

		out := discoverOutput{
			File:     *outFile,
			Files:    survey.FileCount,
			Licences: survey.LicenceCount,
			Skipped:  survey.SkipGroups,
			Rows:     len(rows),
		}
		out.mayListSingleSigners = p.NationalEntry().SingleSigners
		out.National = dryrun.NationalListRef{Sequence: p.NationalList.Sequence, Issued: p.NationalList.Issued}
		for _, r := range rows {
			out.Alerts = append(out.Alerts, r.Alerts...)
			switch {
			case r.HasConsent:
				out.Proposed++
				if r.Renews != "" {
					out.Renewals++
				}
			case r.ChainsToRoot:
				out.Undecided++
			default:
				out.Unchained++
			}
		}

		if out.Earlier, err = writeWithBackup(*outFile, enrol.EncodeSheet(rows, cli.Stdout(c).Language)); err != nil {
			return err
		}

		return cli.Emit(c, out, out.print)
	})
}

// printNationalList identifies the key directory's national list, which may be older than the
// coordinator's.
func printNationalList(w i18n.Printer, n dryrun.NationalListRef) {
	cli.PrintHangingIndent(w, 0,
		"This is based on national list %d, issued %s; run `hutong province join` to import a newer one.",
		n.Sequence, n.Issued)
}

// writeWithBackup writes a file. If a file with different content already exists, a person may have
// edited it, so writeWithBackup renames that file and returns its new path.
func writeWithBackup(path string, content []byte) (backupPath string, err error) {
	if old, err := keydir.ReadFile(path); err == nil && !bytes.Equal(old, content) {
		dir, name := filepath.Split(path)
		backupPath = filepath.Join(dir, keydir.UnusedName(dir, "earlier-%d-"+strings.ReplaceAll(name, "%", "%%"), 1))
		if err := os.Rename(path, backupPath); err != nil {
			return "", err
		}
	}

	return backupPath, keydir.WriteFile(path, content)
}

func (out discoverOutput) print(w i18n.Printer) {
	w.Printf("files read: %d; licences with a valid signature: %d\n", out.Files, out.Licences)
	for _, s := range out.Skipped {
		cli.PrintHangingIndent(w, 2, "%d skipped, such as %q: %s", s.Files, s.Example, s.Reason)
		for _, path := range s.Paths[1:] {
			w.Printf("    %q\n", path)
		}
	}

	w.Printf("rows in %s: %d\n", out.File, out.Rows)
	w.Printf("  %d with proposed consent\n", out.Proposed)
	if out.Renewals > 0 {
		w.Printf("    of which renewals: %d\n", out.Renewals)
	}

	w.Printf("  %d for you to decide; see their remarks\n", out.Undecided)
	w.Printf("  %d without a chain to a national root\n", out.Unchained)
	printNationalList(w, out.National)
	if out.Earlier != "" {
		w.Printf("the previous spreadsheet was renamed to %s\n", out.Earlier)
	}

	for _, alert := range out.Alerts {
		cli.PrintHangingIndent(w, 0, "! %s", alert)
	}

	w.Printf("Check every row, then run `hutong province anchor import %s`.\n", out.File)
	if out.Unchained > 0 && out.mayListSingleSigners {
		w.Printf("Signers without a chain also need --single. Look for their CAs first.\n")
	}
}

// matchesSearch reports whether every word in args occurs in one of the fields, in any case.
func matchesSearch(args []string, fields ...string) bool {
	words := strings.Fields(strings.ToLower(strings.Join(args, " ")))
	return list.ContainsWords(strings.Join(fields, " "), words)
}

func newAnchorListCommand() *cobra.Command {
	c := cli.Command("list [WORD...]", cobra.ArbitraryArgs,
		"List the anchors in the draft, or those whose id, name or authority code contains every word, with their expiry dates and whether they are published")
	return cli.ProvinceKeyDir.WithLock(c, func(p *province.Province, args []string) error {
		now := cli.Now()
		stopWait := cli.ShowWait(c, phrase.New("checking %d anchors", len(p.TrustList.Draft.Anchors)))
		anchors, err := p.TrustList.AnchorSummaries(now)
		stopWait()
		if err != nil {
			return err
		}

		anchors = slices.DeleteFunc(anchors, func(a province.AnchorSummary) bool {
			return !matchesSearch(args, a.ID, a.Name, a.Authority)
		})

		return cli.Emit(c, map[string][]province.AnchorSummary{"anchors": anchors}, func(w i18n.Printer) {
			var t cli.Table
			t.AddHeader("id", "stage", "expires", "name")
			for _, a := range anchors {
				t.AddRow(
					a.ID,
					phrase.Word(a.Stage),
					a.NotAfter.Std().In(trust.ChinaZone).Format(time.DateOnly),
					describeAnchor(&a, now),
				)
			}

			t.Print(w)
		})
	})
}

// describeAnchor returns the name of an anchor, followed by anything that distinguishes it from an
// ordinary issuer without problems.
func describeAnchor(anchor *province.AnchorSummary, now trust.Time) phrase.Text {
	parts := []phrase.Text{phrase.New("%s", anchor.Name)}
	for _, role := range anchor.Roles {
		if role != list.RoleIssuer {
			parts = append(parts, phrase.New("%s", phrase.TermOf("anchor", role)))
		}
	}

	if anchor.Single {
		parts = append(parts, phrase.New("single signer"))
	}

	if anchor.Status != list.Granted {
		parts = append(parts, phrase.Word(anchor.Status))
	}

	if anchor.StolenKeyOf != "" {
		parts = append(parts, phrase.New("has the stolen key of %s", anchor.StolenKeyOf))
	}

	if anchor.NotAfter < now {
		parts = append(parts, phrase.New("certificate expired"))
	}

	if anchor.NeedsRenewal {
		parts = append(parts, phrase.New("needs renewal"))
	}

	if anchor.Problem != "" {
		parts = append(parts, phrase.New("%s", phrase.Message(anchor.Problem)))
	}

	return phrase.Join(parts...)
}
