package province

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"

	"github.com/hutong-project/hutong/cmd/internal/admin/dryrun"
	"github.com/hutong-project/hutong/cmd/internal/admin/enrol"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/admin/rollout"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/cmd/internal/cli/province/menu"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/base/userfile"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
)

// proposeRows reads the samples, and compares them with the draft and the status log. It prints what
// it has read, and the alerts.
func (e *enrolCommand) proposeRows(paths []string) (*enrol.Survey, []*enrol.Row, error) {
	progress := cli.NewProgress(e.cmd)
	onRead := progress.TrackItems(phrase.New("reading files"))
	survey, err := enrol.SurveyFiles(e.cmd.Context(), paths, e.register, onRead)
	progress.Stop()
	if err != nil {
		return nil, nil, err
	}

	w := cli.PreviewPrinter(e.cmd)
	w.Printf("files read: %d; licences with a valid signature: %d\n", survey.FileCount, survey.LicenceCount)
	for _, s := range survey.SkipGroups {
		cli.PrintHangingIndent(w, 2, "%d skipped, such as %q: %s", s.Files, s.Example, s.Reason)
		e.out.SkippedFiles = append(e.out.SkippedFiles, s.Paths...)
		for _, path := range s.Paths[1:] {
			w.Printf("    %q\n", path)
		}
	}

	stopWait := cli.ShowWait(e.cmd, phrase.New("comparing with the draft and the status log"))
	rows, err := survey.ProposeRows(e.keyDir, e.reports.fetch, cli.Now())
	stopWait()
	if err != nil {
		return nil, nil, err
	}

	if e.reports.lastErr != nil {
		cli.PrintHangingIndent(cli.Stderr(e.cmd), 0,
			"warning: no renewal is proposed, because the status log could not be read: %s",
			rollout.ErrorText(e.reports.lastErr))
	}

	for _, row := range rows {
		e.out.Alerts = append(e.out.Alerts, row.Alerts...)
	}

	for _, alert := range e.out.Alerts {
		cli.PrintHangingIndent(w, 0, "! %s", alert)
	}

	return survey, rows, e.cmd.Context().Err()
}

// planFromMenu asks which signers of the samples to enrol. It returns nil if there is none.
func (e *enrolCommand) planFromMenu(paths []string) (plan *province.ImportPlan, err error) {
	if e.register, err = menu.ReadRegister(e.cmd); err != nil {
		return nil, err
	}

	survey, rows, err := e.proposeRows(paths)
	if err != nil {
		return nil, err
	}

	if len(rows) == 0 && survey.FileCount > 0 {
		return nil, errors.New("the files have no signer to enrol; `hutong verify FOLDER` explains what is wrong with each file")
	}

	signerMenu := enrol.NewMenu(&e.keyDir.TrustList.Draft, rows, e.register, e.keyDir.NationalEntry().SingleSigners)
	dialog := &menu.Dialog{Cmd: e.cmd, Prompter: cli.NewPrompter(e.cmd), Menu: signerMenu}
	e.printMenu(dialog)

	planChoice := func(choice *enrol.Choice) (err error) {
		if len(choice.Rows) == 0 {
			plan = nil
			return nil
		}

		if e.force {
			choice.ForcePicks()
		}

		defer cli.ShowWait(e.cmd, phrase.New("checking %d rows against the draft", len(choice.Rows)))()
		plan, err = choice.Plan(e.keyDir.TrustList, cli.Now())
		return err
	}

	choice := signerMenu.Choose(nil)
	if dialog.NeedsAnswer() || e.cmd.Flags().Changed(menu.EnrolFlag) {
		choice, err = dialog.AskForSigners(planChoice)
	} else {
		err = planChoice(choice)
	}

	if err != nil {
		return nil, err
	}

	hasManual, err := dialog.AskForManual(choice)
	if err == nil && hasManual {
		err = planChoice(choice)
	}

	if err != nil {
		return nil, err
	}

	menu.PrintRejectedRows(cli.PreviewPrinter(e.cmd), choice)
	e.recordLeftOut(choice.LeftOut())
	if e.register != nil {
		e.printLeftOutSigners = func(w i18n.Printer) { dialog.PrintLeftOut(w, choice) }
	}

	return plan, nil
}

func (e *enrolCommand) printMenu(dialog *menu.Dialog) {
	w := cli.PreviewPrinter(e.cmd)
	if routineCount := len(dialog.Menu.Routine); routineCount > 0 {
		w.Printf("Renewals that keep their key: %d\n", routineCount)
	}

	if e.register != nil {
		w.Printf("Certificates and grants that the register chooses: %d\n", len(dialog.Menu.Registered))
	}

	if len(dialog.Menu.Entries) == 0 || !dialog.ShowsEntries() {
		return
	}

	dialog.Print(w)
	if dialog.Menu.OffersNoChain() {
		cli.PrintIndented(w, 0,
			"Anybody can make a certificate without a chain, and no CRL is checked for it. If you choose one, the province itself vouches for it as a single signer. Look for its CA first.")
	}

	if len(dialog.Menu.OpenEntries()) > menu.LongMenuRows {
		cli.PrintIndented(w, 0, "To check this many signers in a spreadsheet instead, choose none, and run the command again with --sheet FILE.")
	}
}

// planFromSheet plans the import of all the rows that have consent. It fails if any of them is invalid.
func (e *enrolCommand) planFromSheet(path string) (*province.ImportPlan, error) {
	content, err := userfile.Read(path, enrol.MaxSheetBytes)
	if err != nil {
		return nil, err
	}

	rows, declined, err := enrol.ReadSheet(content)
	if err != nil {
		return nil, err
	}

	if len(rows) == 0 {
		return nil, errors.New("no row has consent; enter yes in the consent column of each row that you want to import")
	}

	for _, r := range rows {
		r.Force = e.force
	}

	if e.allowSingle {
		enrol.AllowSingleSigners(e.keyDir.TrustList, rows, declined)
	}

	stopWait := cli.ShowWait(e.cmd, phrase.New("checking %d rows against the draft", len(rows)))
	plan, err := enrol.PlanImport(e.keyDir.TrustList, rows, cli.Now())
	stopWait()
	if err != nil {
		return nil, err
	}

	if err := e.reportBadRows(rows); err != nil {
		return nil, err
	}

	e.recordLeftOut(declined)
	return plan, nil
}

// reportBadRows prints every row that has an Err, and fails if there is one.
func (e *enrolCommand) reportBadRows(rows []*enrol.Row) error {
	w := cli.Stderr(e.cmd)
	var errs []error
	for _, r := range rows {
		if r.Err != nil {
			errs = append(errs, r.Err)
			w.Printf("row %d %.40q: %s\n", r.Number, r.Name, phrase.Message(r.Err.Error()))
		}
	}

	if len(errs) == 0 {
		return nil
	}

	if hasRefusal(errs, trust.NotChained) && !e.allowSingle && e.keyDir.NationalEntry().SingleSigners {
		cli.PrintIndented(w, 0,
			"Look for the CA of each signer without a chain first. If there is none to admit, pass --single: the province then vouches for the signer itself, and no CRL is checked.")
	}

	printNationalListIfRelevant(w, e.keyDir, errs)
	return trust.Refuse(trust.Malformed,
		"invalid rows: %d of %d; nothing was imported; correct these rows, or remove their consent",
		len(errs), len(rows))
}

type sheetOutput struct {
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

// writeSheet does not lock the key directory, because the scan may take hours and does not change it.
func (e *enrolCommand) writeSheet(dir string, paths []string) error {
	if !strings.EqualFold(filepath.Ext(e.sheetFile), ".csv") {
		return errors.New("the file name after --sheet must end in .csv")
	}

	if _, err := os.Stat(filepath.Dir(e.sheetFile)); err != nil { // fail before the long scan
		return err
	}

	p, err := province.Load(dir)
	if err != nil {
		return err
	}

	if err := e.open(p); err != nil {
		return err
	}

	defer e.reports.close()

	survey, rows, err := e.proposeRows(paths)
	if err != nil {
		return err
	}

	out := sheetOutput{
		File:                 e.sheetFile,
		National:             dryrun.NationalListRef{Sequence: p.NationalList.Sequence, Issued: p.NationalList.Issued},
		Files:                survey.FileCount,
		Licences:             survey.LicenceCount,
		Skipped:              survey.SkipGroups,
		Alerts:               e.out.Alerts,
		mayListSingleSigners: p.NationalEntry().SingleSigners,
	}
	out.countRows(rows)

	out.Earlier, err = writeWithBackup(e.sheetFile, enrol.EncodeSheet(rows, cli.Stdout(e.cmd).Language))
	if err != nil {
		return err
	}

	return cli.Emit(e.cmd, out, out.print)
}

func (out *sheetOutput) countRows(rows []*enrol.Row) {
	out.Rows = len(rows)
	for _, r := range rows {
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
}

func (out *sheetOutput) print(w i18n.Printer) {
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

	w.Printf("Check every row, then run `hutong province enrol %s`.\n", out.File)
	if out.Unchained > 0 && out.mayListSingleSigners {
		w.Printf("Signers without a chain also need --single. Look for their CAs first.\n")
	}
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
