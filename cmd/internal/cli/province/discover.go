package province

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/enrol"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/dryrun"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
)

type discoverOutput struct {
	File      string              `json:"file"`
	Earlier   string              `json:"earlier,omitzero"` // where the file's earlier content is now
	National  dryrun.NationalName `json:"national"`
	Files     int                 `json:"files"`
	Licences  int                 `json:"licences"`
	Skipped   []*enrol.SkipGroup  `json:"skipped"`
	Rows      int                 `json:"rows"`
	Proposed  int                 `json:"proposed"`  // rows with consent
	Undecided int                 `json:"undecided"` // chained rows without consent
	Unchained int                 `json:"unchained"`
}

func provinceAnchorDiscover() *cobra.Command {
	c := cli.Command("discover PATH...", cobra.MinimumNArgs(1),
		"Read existing licences and CA certificates, and write a spreadsheet of the anchors that they need")
	dir := cli.DirFlag(c, cli.ProvinceDir.FlagUsage)
	file := c.Flags().String("out", "anchors.csv", "spreadsheet to write; an earlier one is kept under another name")
	return cli.SetAction(c, func(paths []string) error {
		p, err := province.Load(*dir) // without the lock: this may take hours, and changes nothing there
		if err != nil {
			return err
		}

		if p.NationalList == nil {
			return province.ErrNoNationalList
		}

		if _, err := os.Stat(filepath.Dir(*file)); err != nil { // before the long survey
			return err
		}

		progress := cli.NewProgress(c)
		survey, err := enrol.SurveyFiles(c.Context(), paths, progress.TrackItems(phrase.New("reading files")))
		progress.Stop()
		if err != nil {
			return err
		}

		rows, err := survey.ProposeRows(p, cli.Now())
		if err != nil {
			return err
		}

		out := discoverOutput{
			File:     *file,
			Files:    survey.FileCount,
			Licences: survey.LicenceCount,
			Skipped:  survey.SkippedFiles,
			Rows:     len(rows),
		}
		out.National = dryrun.NationalName{Sequence: p.NationalList.Sequence, Issued: p.NationalList.Issued}
		for _, r := range rows {
			switch {
			case r.HasConsent:
				out.Proposed++
			case r.ChainsToRoot:
				out.Undecided++
			default:
				out.Unchained++
			}
		}

		if out.Earlier, err = writeKeeping(*file, enrol.EncodeSheet(rows, cli.Stdout(c).Language)); err != nil {
			return err
		}

		return cli.Emit(c, out, out.print)
	})
}

// printNational names the key directory's national list, which may be older than the coordinator's.
func printNational(w i18n.Printer, n dryrun.NationalName) {
	cli.PrintHangingIndent(w, 0, "It uses national list %d of %s; `hutong province join` imports a newer one.",
		n.Sequence, n.Issued)
}

// writeKeeping writes a file. If it replaces other content, which a person may have edited, it
// returns its new name.
func writeKeeping(path string, content []byte) (earlier string, err error) {
	if old, err := keydir.Read(path); err == nil && !bytes.Equal(old, content) {
		dir, name := filepath.Split(path)
		earlier = filepath.Join(dir, keydir.UnusedName(dir, "earlier-%d-"+strings.ReplaceAll(name, "%", "%%"), 1))
		if err := os.Rename(path, earlier); err != nil {
			return "", err
		}
	}

	return earlier, keydir.Write(path, content)
}

func (out discoverOutput) print(w i18n.Printer) {
	w.Printf("files: %d, of which licences that verify: %d\n", out.Files, out.Licences)
	for _, s := range out.Skipped {
		cli.PrintHangingIndent(w, 2, "%d skipped, such as %q: %s", s.Files, s.Example, s.Reason)
	}

	w.Printf("rows in %s: %d\n", out.File, out.Rows)
	w.Printf("  %d with proposed consent\n", out.Proposed)
	w.Printf("  %d for you to decide; see their remarks\n", out.Undecided)
	w.Printf("  %d without a chain to a national root\n", out.Unchained)
	printNational(w, out.National)
	if out.Earlier != "" {
		w.Printf("the earlier spreadsheet is now %s\n", out.Earlier)
	}

	w.Printf("Check every row, then run `hutong province anchor import %s`.\n", out.File)
}

func provinceAnchorList() *cobra.Command {
	c := cli.Command(
		"list",
		cobra.NoArgs,
		"List the anchors of the draft, with their expiry and whether they are published",
	)
	return cli.ProvinceDir.WithLock(c, func(p *province.Province, _ []string) error {
		now := cli.Now()
		anchors, err := p.TrustList.Anchors(now)
		if err != nil {
			return err
		}

		return cli.Emit(c, map[string][]province.ListedAnchor{"anchors": anchors}, func(w i18n.Printer) {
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

// describeAnchor returns the name of an anchor, and whatever distinguishes it from an issuer in
// good order.
func describeAnchor(a *province.ListedAnchor, now trust.Time) phrase.Text {
	parts := []phrase.Text{phrase.New("%s", a.Name)}
	for _, role := range a.Roles {
		if role != list.RoleIssuer {
			parts = append(parts, phrase.New("%s", string(role)))
		}
	}

	if a.Status != list.Granted {
		parts = append(parts, phrase.Word(a.Status))
	}

	if a.StolenKeyOf != "" {
		parts = append(parts, phrase.New("has the stolen key of %s", a.StolenKeyOf))
	}

	if a.NotAfter < now {
		parts = append(parts, phrase.New("certificate expired"))
	}

	if a.NeedsRenewal {
		parts = append(parts, phrase.New("needs renewal"))
	}

	if a.Problem != "" {
		parts = append(parts, phrase.New("%s", phrase.Message(a.Problem)))
	}

	return phrase.Join(parts...)
}
