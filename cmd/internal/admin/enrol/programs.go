package enrol

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/cmd/internal/admin/province"
	"github.com/hutong-project/hutong/node/base/sheet"
	"github.com/hutong-project/hutong/node/security/access"
	"github.com/hutong-project/hutong/node/security/settings"
	"github.com/hutong-project/hutong/trust/registry/review"
)

// maxSheetNameBytes lets the signed settings hold settings.MaxAccessEntries tokens from spreadsheets.
const maxSheetNameBytes = 64

// authorityColumn is also that of a Register, which can therefore serve as a ProgramSheet.
var authorityColumn = sheet.Column{NameEN: "authority", NameZH: "机构代码", Alias: "颁发机构代码|统一社会信用代码"}

// A ProgramSheet is a spreadsheet of authorities, each of which has one token for a program.
//
// The tokens are named after the spreadsheet's file. A copy of the file under a new name therefore
// stands for a second set of tokens, and either set can be removed without the other.
type ProgramSheet struct {
	Name     string // the file's name, without its directory and extension
	Programs []*Program
}

// A Program is a row of a ProgramSheet.
type Program struct {
	Number    int              // the row's position in the spreadsheet, counted from 1
	Principal access.Principal // has no digest; zero if the row has no valid credit code
	HasToken  bool             // the draft already has the token; set by CheckAgainstDraft
	Err       error            // why the row cannot be used
}

// ReadProgramSheet reads the spreadsheet in file, which was read from path. It skips empty rows, and
// rows that repeat an authority. It fails if no row remains.
func ReadProgramSheet(path string, file []byte) (*ProgramSheet, error) {
	name, err := sheetNameOf(path)
	if err != nil {
		return nil, err
	}

	records, err := sheet.Read(file, []sheet.Column{authorityColumn}, settings.MaxAccessEntries)
	if err != nil {
		return nil, err
	}

	s := &ProgramSheet{Name: name}
	isSeen := map[string]bool{}
	for _, record := range slices.DeleteFunc(records, sheet.Row.IsEmpty) {
		authority, err := readAuthority(record)
		switch {
		case err != nil:
			s.Programs = append(s.Programs, &Program{Number: record.Number, Err: err})
		case !isSeen[authority]:
			isSeen[authority] = true
			principal := province.SheetPrincipal(s.Name, authority)
			s.Programs = append(s.Programs, &Program{Number: record.Number, Principal: principal})
		}
	}

	if len(s.Programs) == 0 {
		return nil, errors.New("the spreadsheet has no authorities")
	}

	return s, nil
}

// sheetNameOf returns the name of the file at path, without its directory and extension.
func sheetNameOf(path string) (string, error) {
	name := strings.TrimSuffix(filepath.Base(path), filepath.Ext(path))
	isVisible := name != "" && name[0] != '.'
	if !isVisible || len(name) > maxSheetNameBytes || !isSafeFileName(name) {
		return "", fmt.Errorf("the tokens are named after the spreadsheet, so give it a plain name of at most %d bytes, such as store-2027.csv",
			maxSheetNameBytes)
	}

	return name, nil
}

// readAuthority does not quote the cell in its error, because a misplaced cell may be personal data.
func readAuthority(record sheet.Row) (string, error) {
	codes, err := record.Codes("authority")
	if err != nil {
		return "", err
	}

	if authority := strings.ToUpper(strings.Join(codes, " ")); review.IsCreditCode(authority) {
		return authority, nil
	}

	return "", errors.New("column authority: the cell is not a 统一社会信用代码")
}

// CheckAgainstDraft sets HasToken or Err for the programs whose tokens cannot be added to the drafts
// in keyDir. It fails if the settings have no room for the others.
func (s *ProgramSheet) CheckAgainstDraft(keyDir *province.Province) error {
	principals, err := access.ListPrincipals(keyDir.AccessFilePath())
	if err != nil {
		return err
	}

	principalsByName := indexByFoldedName(principals)
	isListed := listedAuthorities(keyDir)
	entryCount := len(principals)
	for _, program := range s.Programs {
		want := program.Principal
		existing, isInUse := principalsByName[strings.ToLower(want.Name)]
		want.Digest = existing.Digest
		switch {
		case program.Err != nil:
		case !isListed[want.Authority]:
			program.Err = fmt.Errorf("authority %s has no anchor in the draft; enrol it first", want.Authority)
		case !isInUse:
			entryCount++
		case existing.Equal(want):
			program.HasToken = true
		default:
			program.Err = fmt.Errorf("a different entry is named %q; rename the spreadsheet", existing.Name)
		}
	}

	if entryCount > settings.MaxAccessEntries {
		return fmt.Errorf("the settings would have %d access entries, and can have at most %d; first remove the tokens of an earlier spreadsheet",
			entryCount, settings.MaxAccessEntries)
	}

	return nil
}
