package province

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/admin/enrol"
	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/keys/keydir"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/phrase"
)

type accessSheetOutput struct {
	Added     []accessAddOutput `json:"added"`
	Unchanged int               `json:"unchanged"` // number of officers who already have access
}

// addOfficers grants access to all the officers in a spreadsheet or to none of them, and writes their
// profiles into profileDir.
func addOfficers(c *cobra.Command, p *province.Province, sheetPath, profileDir string) error {
	if profileDir == "-" {
		return errors.New("with a spreadsheet, --out must name a directory")
	}

	content, err := keydir.ReadFile(sheetPath)
	if err != nil {
		return err
	}

	officers, err := enrol.ReadOfficers(p, content)
	if err != nil {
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

	display := cli.NewProgress(c)
	report := display.TrackItems(phrase.New("writing profiles"))
	err = p.CreateProfiles(profileDir, principals, func(done int) { report(uint64(done), uint64(len(principals))) })
	display.Stop()
	if err != nil {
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
