package report

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/hutong-project/hutong/node/base/sheet"
	"github.com/hutong-project/hutong/node/tools/connector/rules"
)

// RecordDropped adds held rows that the table has taken back to DroppedFile, if a person has been asked to confirm
// a change. A repaired table and a restored one look alike, so a person must judge.
func (f *Folder) RecordDropped(rows []*rules.Row) error {
	if len(rows) == 0 || f.shared.IsDryRun {
		return nil
	}

	heldCodes, err := readCodes(filepath.Join(f.dir, heldCodesFile))
	if len(heldCodes) == 0 {
		return err // nil if nobody has been asked to confirm anything
	}

	var lines [][]string
	for _, r := range rows {
		lines = append(lines, reportLine(r, rules.ProblemUnconfirmed))
	}

	path := filepath.Join(f.dir, DroppedFile)
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}

	f.log.Warn("adverse statuses that were held have disappeared from the table and will not be sent; if the table was restored, enter them again",
		"rows", len(lines), "file", path)
	return errors.Join(appendLines(file, lines), file.Sync(), file.Close())
}

// appendLines adds lines to a CSV file, which may be empty.
func appendLines(f *os.File, lines [][]string) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}

	if info.Size() == 0 {
		return sheet.NewFileWriter(f).WriteAll(lines)
	}

	return sheet.NewWriter(f).WriteAll(lines)
}
