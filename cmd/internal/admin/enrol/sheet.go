// Package enrol helps an operator to list hundreds of issuing authorities whose certificates nobody
// has collected. It extracts the signers' certificates from sample licences, writes them as a
// spreadsheet of proposed anchors, and reads that back after a person has corrected it.
//
// A sample proves only that some key signed it. The package therefore fills in the column "consent"
// only where a CA has certified the signer as a state organ, and it adds nothing to a trust list
// itself: package province checks every row again. The spreadsheet has no field of a holder and no
// file names, since those often are a person's name. It does have the certificate of a holder who
// has signed a sample.
package enrol

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"regexp"

	"github.com/hutong-project/hutong/cmd/internal/admin/sheet"
)

const (
	byteOrderMark = sheet.ByteOrderMark
	textPrefix    = sheet.TextPrefix
)

var (
	// needsPrefix matches what such a program would run as a formula, or round to 15 digits.
	needsPrefix = regexp.MustCompile(`^\s*[=+\-@'＝＋－＠]|^\d{12,}$|^\d+[Ee]\d+$`)
	// innerFormula matches the start of a formula for a program that splits lines at semicolons.
	innerFormula = regexp.MustCompile(`;([=+\-@])`)
)

// writeCSV returns records as Excel opens them on any system: UTF-8 with a byte order mark, commas
// and CRLF.
func writeCSV(records [][]string) []byte {
	file := bytes.NewBufferString(byteOrderMark)
	w := csv.NewWriter(file)
	w.UseCRLF = true
	for _, record := range records {
		cells := make([]string, len(record))
		for i, cell := range record {
			cells[i] = innerFormula.ReplaceAllString(cell, "; $1")
			if needsPrefix.MatchString(cell) {
				cells[i] = textPrefix + cells[i]
			}
		}

		_ = w.Write(cells) // a buffer never fails
	}

	w.Flush()
	return file.Bytes()
}

// readCSV returns the rows below the header, with the columns that an import reads.
func readCSV(file []byte) ([]sheet.Row, error) {
	var read []sheet.Column
	for _, c := range columns {
		if !c.informs {
			read = append(read, sheet.Column{EN: c.en, ZH: c.zh})
		}
	}

	rows, err := sheet.Read(file, read, maxRows)
	if errors.Is(err, sheet.ErrTooManyRows) {
		return nil, errTooManyRows
	} else if errors.Is(err, sheet.ErrColumn) {
		return nil, fmt.Errorf("%w; `hutong province anchor discover` writes such a spreadsheet", err)
	}

	return rows, err
}
