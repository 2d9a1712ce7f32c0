package issuer

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/cmd/internal/cli"
	"github.com/hutong-project/hutong/node/base/sheet"
	"github.com/hutong-project/hutong/node/base/userfile"
	"github.com/hutong-project/hutong/node/tools/connector"
)

func newConfirmCommand() *cobra.Command {
	c := cli.Command("confirm (CODE | authorities.csv)", cobra.ExactArgs(1),
		"Confirm a mass change or a new source that `hutong issuer sync` has put on hold")
	c.Long = `Read report.csv in the state directory first. The confirmation code covers only the rows that
were on hold when the code was shown, not any later rows.

The connector of a whole store lists its holds in authorities.csv in its state directory. Write
yes in the column consent of a copy, and pass that copy to confirm those lines.`
	stateDir := c.Flags().String("state", "",
		"the connector's state directory (default: the one in the current directory that matches the code)")
	return cli.SetAction(c, func(args []string) error {
		stateDirs := []string{*stateDir}
		if *stateDir == "" {
			stateDirs, _ = filepath.Glob("*" + stateDirSuffix) // fails only for a malformed pattern
		}

		if filepath.Ext(args[0]) == "" { // a code has no dot
			return confirmCode(c, args[0], stateDirs, *stateDir)
		}

		if *stateDir == "" {
			stateDirs = append(stateDirs, filepath.Dir(args[0]), serviceStateDir)
		}

		return confirmSheet(c, args[0], stateDirs)
	})
}

// serviceStateDir is the state directory in deploy/hutong-sync.service.
const serviceStateDir = "/var/lib/hutong-sync"

// confirmCode confirms a code in the first of stateDirs that has it. explicitDir may be empty.
func confirmCode(c *cobra.Command, code string, stateDirs []string, explicitDir string) error {
	dir := cmp.Or(findHold(stateDirs, code), explicitDir)
	if dir == "" {
		return fmt.Errorf("no state directory here has a change on hold with the code %.40q; specify the connector's state directory with --state",
			code)
	}

	if err := connector.ConfirmHold(dir, code); err != nil {
		return err
	}

	return cli.Emitf(c, map[string]string{"confirmed": code},
		"confirmed in %s; the connector will continue on its next pass\n", dir)
}

// findHold returns the state directory, or the directory of a store's authority, that has a code, or "".
func findHold(stateDirs []string, code string) string {
	for _, stateDir := range stateDirs {
		if connector.HasHold(stateDir, code) {
			return stateDir
		}

		if !connector.IsStoreStateDir(stateDir) {
			continue
		}

		entries, _ := os.ReadDir(stateDir) // the caller reports that the code was not found
		for _, entry := range entries {
			if dir := connector.AuthorityDir(stateDir, entry.Name()); connector.HasHold(dir, code) {
				return dir
			}
		}
	}

	return ""
}

// maxSheetRows leaves room for 10,000 authorities and all codes with stray rows.
const maxSheetRows = 100_000

// confirmSheet confirms the lines of a store's spreadsheet that have consent. A line that cannot be confirmed
// does not hold back the others.
func confirmSheet(c *cobra.Command, path string, stateDirs []string) error {
	content, err := userfile.Read(path, userfile.MaxSheetBytes)
	if err != nil {
		return err
	}

	rows, err := sheet.Read(content, []sheet.Column{authorityColumn, codeColumn, consentColumn}, maxSheetRows)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}

	stateDirs = slices.DeleteFunc(stateDirs, func(dir string) bool { return !connector.IsStoreStateDir(dir) })
	if len(stateDirs) == 0 {
		return errors.New("cannot find the state directory of a store's connector; specify it with --state")
	}

	confirmed := []string{}
	failureCount := 0
	for _, row := range rows {
		isConfirmed, err := confirmRow(row, stateDirs)
		if err != nil {
			cli.Stderr(c).Printf("row %d: %s\n", row.Number, cli.Stderr(c).TranslateError(err))
			failureCount++
		} else if isConfirmed {
			confirmed = append(confirmed, row.Text(authorityColumn.NameEN))
		}
	}

	if len(confirmed) == 0 && failureCount == 0 {
		return fmt.Errorf("nothing was confirmed, because no line of %s has yes in the column consent; edit a copy, because a running connector rewrites its own file",
			path)
	}

	err = cli.Emitf(c, map[string][]string{"confirmed": confirmed},
		"authorities confirmed: %d; the connector will continue on its next pass\n", len(confirmed))
	if err == nil && failureCount > 0 {
		return fmt.Errorf("lines that could not be confirmed: %d", failureCount)
	}

	return err
}

// minCodeLength is the length of a code without a prefix.
const minCodeLength = 10

// confirmRow confirms the hold of a row if the row has consent.
func confirmRow(row sheet.Row, stateDirs []string) (isConfirmed bool, _ error) {
	hasConsent, ok := sheet.ParseYesNo(row.Text(consentColumn.NameEN))
	if !ok {
		return false, errors.New("the column consent must be yes, no or empty")
	}

	if !hasConsent {
		return false, nil
	}

	code := row.Word(codeColumn.NameEN)
	if code == "" {
		return false, errors.New("this line has nothing to confirm")
	}

	// A spreadsheet program drops the leading zeros of a code that looks like a number.
	code = strings.Repeat("0", max(minCodeLength-len(code), 0)) + code
	for _, stateDir := range stateDirs {
		dir := connector.AuthorityDir(stateDir, filepath.Base(strings.ToUpper(row.Word(authorityColumn.NameEN))))
		if connector.HasHold(dir, code) {
			return true, connector.ConfirmHold(dir, code)
		}
	}

	return false, errors.New("the authority is not waiting for this code; take a new copy of authorities.csv")
}
