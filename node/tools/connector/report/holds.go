package report

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/node/base/atomicfile"
	"github.com/hutong-project/hutong/node/tools/connector/limit"
	"github.com/hutong-project/hutong/node/tools/connector/state"
)

// RecordHold logs the hold and records its code so that Confirm accepts it. Up to maxHeldCodes earlier codes stay
// valid: each covers only the rows that were held when it was shown. It writes nothing in a dry run, or if the code
// has been recorded already.
func (f *Folder) RecordHold(hold *limit.Hold) error {
	path := filepath.Join(f.dir, heldCodesFile)
	codes, err := readCodes(path)
	if err != nil {
		return err
	}

	if f.shared.IsDryRun || slices.Contains(codes, hold.Code) {
		return nil
	}

	f.logHold(hold)
	newestCodes := codes[max(0, len(codes)-maxHeldCodes):]
	codes = append(newestCodes, hold.Code)
	return atomicfile.Write(path, func(file *os.File) error {
		_, err := file.WriteString(strings.Join(codes, "\n") + "\n")
		return err
	})
}

const maxHeldCodes = 10_000

// logHold says what a person must decide.
func (f *Folder) logHold(hold *limit.Hold) {
	switch {
	case hold.TakenOver:
		f.log.Error("another connector has taken over the source, so this connector sends nothing; stop this connector, or confirm that it should take the source back",
			"code", hold.Code, "source", f.shared.SourceName)
	case hold.Replaces:
		f.log.Warn("the authority already has a source with this name; specify a different name with --source, or confirm that this source is a replacement",
			"code", hold.Code, "source", f.shared.SourceName, "withoutRow", hold.WithoutRow)
	case hold.AddsSource:
		f.log.Warn("adding a source permanently makes the authority's verdicts about earlier times indeterminate; correct --source, or confirm that this is an additional table",
			"code", hold.Code, "source", f.shared.SourceName)
	case hold.WithoutRow > 0:
		f.log.Warn("some valid files or licences have no row, and become indeterminate once a person confirms it; no issuer heartbeat is sent until then; if they are in another table, name this one with --source, and if officers manage the files manually, run `hutong issuer affirm --unlisted` for those that are still in force, but never for cancelled or replaced files",
			"code", hold.Code, "withoutRow", hold.WithoutRow)
	case hold.Contained:
		f.log.Warn("a mass change is held until a person confirms it", "code", hold.Code, "rows", hold.Rows,
			"adverse", hold.Adverse, "lifted", hold.Lifted, "flawed", hold.Flawed)
	default:
		f.log.Warn("the table looks incomplete or corrupt; no issuer heartbeat is sent until a person repairs it or confirms the mass change",
			"code", hold.Code, "rows", hold.Rows,
			"adverse", hold.Adverse, "lifted", hold.Lifted, "missing", hold.Missing, "flawed", hold.Flawed)
	}
}

// ConfirmedCode returns the code that a person has confirmed, or "". Any goroutine may call it.
func (f *Folder) ConfirmedCode() (string, error) {
	codes, err := readCodes(filepath.Join(f.dir, confirmedCodeFile))
	return strings.Join(codes, ""), err // there is at most one
}

// ClearHold deletes the held and confirmed codes.
func (f *Folder) ClearHold() error {
	if f.shared.IsDryRun {
		return nil
	}

	return errors.Join(
		os.RemoveAll(filepath.Join(f.dir, heldCodesFile)),
		os.RemoveAll(filepath.Join(f.dir, confirmedCodeFile)),
	)
}

func readCodes(path string) ([]string, error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}

	return strings.Fields(string(text)), err
}

// HasHold reports whether the connector that uses dir is holding a change with the given code.
func HasHold(dir, code string) bool {
	codes, _ := readCodes(filepath.Join(dir, heldCodesFile))
	return slices.Contains(codes, code)
}

// UnconfirmedCode returns the code for which the connector that uses dir is waiting, or "".
func UnconfirmedCode(dir string) string {
	codes, _ := readCodes(filepath.Join(dir, heldCodesFile))
	confirmedCodes, _ := readCodes(filepath.Join(dir, confirmedCodeFile))
	if len(codes) == 0 || slices.Contains(confirmedCodes, codes[len(codes)-1]) {
		return ""
	}

	return codes[len(codes)-1]
}

// Confirm lets the change with the given code go ahead at the next pass of the connector that
// uses dir. That connector may be running.
func Confirm(dir, code string) error {
	codes, err := readCodes(filepath.Join(dir, heldCodesFile))
	if err != nil {
		return err
	}

	if !slices.Contains(codes, code) {
		return fmt.Errorf("no change with the code %.40q is held in %s", code, dir)
	}

	// dir must be the state directory of a single authority, or an authority's folder in that of a store.
	isInStore := state.CheckVersion(filepath.Join(dir, ".."), state.StoreVersion) == nil
	if err := state.CheckVersion(dir, state.SingleVersion); err != nil && !isInStore {
		return err
	}

	return atomicfile.Write(filepath.Join(dir, confirmedCodeFile), func(file *os.File) error {
		_, err := file.WriteString(code + "\n")
		return errors.Join(err, file.Chmod(0o644)) // the connector may run as another user
	})
}
