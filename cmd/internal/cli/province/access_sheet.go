package province

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/enrol"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/base/sheet"
	"github.com/hutong-project/hutong/node/base/userfile"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
)

type accessSheetOutput struct {
	Added     []accessAddOutput `json:"added"`
	Unchanged int               `json:"unchanged"` // number of rows that already have access
}

// isSpreadsheetName tells a spreadsheet from a person's name. Unlike isSpreadsheet, it accepts .txt, the
// extension of Excel's "Unicode text", because the argument cannot be a sample.
func isSpreadsheetName(name string) bool {
	extension := strings.ToLower(filepath.Ext(name))
	return extension == ".txt" || slices.Contains(spreadsheetExtensions, extension)
}

// addOfficers grants access to all the officers in a spreadsheet or to none of them, and writes their
// profiles into profileDir.
func addOfficers(c *cobra.Command, p *province.Province, sheetPath, profileDir string) error {
	content, err := userfile.Read(sheetPath, userfile.MaxSheetBytes)
	if err != nil {
		return err
	}

	officers, err := enrol.ReadOfficers(p, content)
	if errors.Is(err, sheet.ErrInvalidHeader) {
		return fmt.Errorf("%w; for a spreadsheet of authorities whose programs need tokens, pass --machine", err)
	} else if err != nil {
		return err
	}

	if len(officers) == 0 {
		return errors.New("the spreadsheet has no officers")
	}

	out := accessSheetOutput{Added: []accessAddOutput{}}
	var principals []access.Principal
	badRowCount := 0
	isProfileInUse := p.NewProfileCheck()
	for _, officer := range officers {
		path := filepath.Join(profileDir, officer.Account+".profile")
		if officer.Err == nil && !officer.HasAccess && isProfileInUse(path) {
			officer.Err = fmt.Errorf("%s already exists; specify a different directory with --out", path)
		}

		switch {
		case officer.Err != nil:
			badRowCount++
			cli.Stderr(c).Printf("row %d %.40q: %s\n",
				officer.Number, officer.Name, phrase.Message(officer.Err.Error()))
		case officer.HasAccess:
			out.Unchanged++
		default:
			principals = append(principals, access.Principal{Name: officer.Account, Authority: officer.Authority})
			out.Added = append(out.Added, accessAddOutput{
				Name:      officer.Account,
				Authority: officer.Authority,
				Profile:   path,
			})
		}
	}

	if badRowCount > 0 {
		return trust.Refuse(trust.Malformed, "invalid rows: %d of %d; nobody was added; correct or delete these rows",
			badRowCount, len(officers))
	}

	if len(principals) == 0 {
		return cli.Emitf(c, out, "nothing to change\n")
	}

	if err := createProfiles(c, p, profileDir, principals); err != nil {
		return err
	}

	return cli.Emit(c, out, func(w i18n.Printer) {
		for _, entry := range out.Added {
			w.Printf("  %s\n", entry.Profile)
		}

		w.Printf("new accounts: %d; officers who already have access: %d\n", len(out.Added), out.Unchanged)
		w.Printf("Give each officer their profile, then delete your copy, because it contains the token in plaintext.\n")
		w.Printf("Run `hutong province publish` to put this into force.\n")
	})
}

func createProfiles(c *cobra.Command, p *province.Province, dir string, principals []access.Principal) error {
	display := cli.NewProgress(c)
	defer display.Stop()

	report := display.TrackItems(phrase.New("writing profiles"))
	return p.CreateProfiles(dir, principals, func(done int) { report(uint64(done), uint64(len(principals))) })
}

func readProgramSheet(path string) (*enrol.ProgramSheet, error) {
	content, err := userfile.Read(path, userfile.MaxSheetBytes)
	if err != nil {
		return nil, err
	}

	return enrol.ReadProgramSheet(path, content)
}

// printBadRows prints the errors of the first few programs that have one, and returns how many do.
func printBadRows(c *cobra.Command, programs []*enrol.Program) (count int) {
	const maxShownRows = 20
	for _, program := range programs {
		if program.Err == nil {
			continue
		}

		count++
		if count <= maxShownRows {
			cli.Stderr(c).Printf("row %d: %s\n", program.Number, phrase.Message(program.Err.Error()))
		}
	}

	return count
}

// addPrograms creates a program's token for all the authorities in a spreadsheet or for none of them,
// and writes the profiles into profileDir. By default, that directory has the spreadsheet's name, so
// that a connector that is given the whole directory gets no other profiles.
func addPrograms(c *cobra.Command, p *province.Province, sheetPath, profileDir string) error {
	programSheet, err := readProgramSheet(sheetPath)
	if err != nil {
		return err
	}

	if err := programSheet.CheckAgainstDraft(p); err != nil {
		return err
	}

	profileDir = cmp.Or(profileDir, programSheet.Name)
	out := accessSheetOutput{}
	var principals []access.Principal
	isProfileInUse := p.NewProfileCheck()
	for _, program := range programSheet.Programs {
		principal := program.Principal
		path := filepath.Join(profileDir, principal.Name+".profile")
		switch {
		case program.Err != nil:
		case program.HasToken:
			out.Unchanged++
		case isProfileInUse(path):
			program.Err = fmt.Errorf("%s already exists; specify a different directory with --out", path)
		default:
			principals = append(principals, principal)
			out.Added = append(out.Added, accessAddOutput{
				Name:      principal.Name,
				Authority: principal.Authority,
				Profile:   path,
			})
		}
	}

	if count := printBadRows(c, programSheet.Programs); count > 0 {
		return trust.Refuse(trust.Malformed, "invalid rows: %d of %d; nobody was added; correct or delete these rows",
			count, len(programSheet.Programs))
	}

	// An operator who took this for a rotation would next remove the only tokens.
	if len(principals) == 0 {
		return errors.New("no token was created, because every authority already has one from a spreadsheet with this name; to replace the tokens, add a copy of the spreadsheet under a new name")
	}

	if err := createProfiles(c, p, profileDir, principals); err != nil {
		return err
	}

	return cli.Emit(c, out, func(w i18n.Printer) {
		w.Printf("profiles written to %s: %d; authorities that already have a token from this spreadsheet: %d\n",
			profileDir, len(out.Added), out.Unchanged)
		w.Printf("Run `hutong province publish` to put this into force.\n")
		w.Printf("Then move the profiles to the program's machine; they contain the tokens in plaintext. Keep the spreadsheet under its name, because `hutong province access remove` finds the tokens by that name.\n")
	})
}
