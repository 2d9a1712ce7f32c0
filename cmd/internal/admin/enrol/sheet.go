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
	"errors"
	"fmt"

	"github.com/hutong-project/hutong/node/base/sheet"
	"github.com/hutong-project/hutong/trust/registry/list"
)

// MaxSheetBytes is the size limit of a spreadsheet, which has a certificate for each anchor of a trust list.
const MaxSheetBytes = list.MaxBytes

// readCSV returns the rows below the header, with the columns that an import reads.
func readCSV(file []byte) ([]sheet.Row, error) {
	var importColumns []sheet.Column
	for _, c := range columns {
		if !c.isInformational {
			isOptional := c.nameEN == "renews" // only a spreadsheet with renewals needs it
			column := sheet.Column{NameEN: c.nameEN, NameZH: c.nameZH, Optional: isOptional}
			importColumns = append(importColumns, column)
		}
	}

	rows, err := sheet.Read(file, importColumns, maxRows)
	if errors.Is(err, sheet.ErrTooManyRows) {
		return nil, errTooManyRows
	} else if errors.Is(err, sheet.ErrInvalidHeader) {
		return nil, fmt.Errorf("%w; `hutong province enrol FOLDER --sheet FILE` creates a spreadsheet with the right columns",
			err)
	}

	return rows, err
}
