// Package enrol helps an operator to list hundreds of issuing authorities whose certificates nobody
// has collected. It extracts the signers' certificates from sample licences, writes them as a
// spreadsheet of proposed anchors, and reads the spreadsheet back after a person has corrected it.
//
// A sample proves only that some key signed it. The package therefore fills in the column "consent"
// only where a CA has certified the signer as a state organ, or where the certificate is the
// successor of a listed one. It adds nothing to a trust list itself: package province checks every
// row again.
//
// The spreadsheet contains none of a holder's
// fields, and no file names, because files are often named after a person. It does contain the
// certificate of a holder who has signed a sample.
package enrol

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"regexp"

	"github.com/hutong-project/hutong/node/base/sheet"
)

const (
	byteOrderMark = sheet.ByteOrderMark
	textPrefix    = sheet.TextPrefix
)

var (
	// needsTextPrefixPattern matches cells that a spreadsheet program would run as a formula, or
	// round to 15 digits.
	needsTextPrefixPattern = regexp.MustCompile(`^\s*[=+\-@'＝＋－＠]|^\d{12,}$|^\d+[Ee]\d+$`)
	// innerFormulaPattern matches the start of a formula for a program that splits lines at
	// semicolons.
	innerFormulaPattern = regexp.MustCompile(`;([=+\-@])`)
)

// encodeCSV returns records in a form that Excel opens correctly on any system: UTF-8 with a byte
// order mark, commas and CRLF.
func encodeCSV(records [][]string) []byte {
	file := bytes.NewBufferString(byteOrderMark)
	w := csv.NewWriter(file)
	w.UseCRLF = true
	for _, record := range records {
		cells := make([]string, len(record))
		for i, cell := range record {
			cells[i] = innerFormulaPattern.ReplaceAllString(cell, "; $1")
			if needsTextPrefixPattern.MatchString(cell) {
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
	var importColumns []sheet.Column
	for _, c := range columns {
		if !c.isInformational {
			// A spreadsheet without positive coverage or renewals does not need their columns.
			isOptional := c.nameEN == "positive" || c.nameEN == "renews"
			column := sheet.Column{NameEN: c.nameEN, NameZH: c.nameZH, Optional: isOptional}
			importColumns = append(importColumns, column)
		}
	}

	rows, err := sheet.Read(file, importColumns, maxRows)
	if errors.Is(err, sheet.ErrTooManyRows) {
		return nil, errTooManyRows
	} else if errors.Is(err, sheet.ErrInvalidHeader) {
		return nil, fmt.Errorf("%w; `hutong province anchor discover` creates a spreadsheet with the right columns",
			err)
	}

	return rows, err
}
