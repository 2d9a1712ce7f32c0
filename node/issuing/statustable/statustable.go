// Package statustable reads an officer's table of status changes, for `hutong issuer import` and for
// the console's upload (docs/reference/tables.md). It also defines the column names that those tables
// share with the connector's.
//
// The package checks each row by itself, and does not compare it with the status log. Errors never
// quote a cell, because a cell may contain personal data.
package statustable

import (
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/node/base/sheet"
	"github.com/hutong-project/hutong/trust"
	"github.com/hutong-project/hutong/trust/status/statement"
	"github.com/hutong-project/hutong/trust/status/statuslog"
)

// maxRows limits the memory for one table. Larger tables are for the connector.
const maxRows = 200_000

// ErrChangesExpiry is the error of a row that has an expiry date, unless that date is in doubt.
var ErrChangesExpiry = errors.New("a bulk action cannot change an expiry date; leave the column \"expires\" empty")

// A Row is one row of a table of statuses.
type Row struct {
	Number int             // as a spreadsheet program shows it, counted from 1
	Event  statuslog.Event // has no subject if Identifier is set

	// A row names its licence in one of these three ways.
	Identifier         string
	Handle             string // 32 lower-case hexadecimal digits
	HasExplicitSubject bool

	SuccessorIdentifier string // an identifier whose subject the node must supply; may be empty
	HadFreeText         bool   // a remark was left out of Event

	Err           error  // why the row is rejected, or nil
	InvalidColumn string // the heading of the cell that caused Err; may be empty
}

// HasStatusValid reports whether the row's status is valid.
func (r *Row) HasStatusValid() bool { return r.Event.Status == statuslog.StatusValid }

// A Table is a table of statuses.
type Table struct {
	Rows           []*Row
	IgnoredColumns []string // the headings of the columns that were not read, which the officer should see
}

// ErrNoStatusColumn is returned for a file that is not a table of statuses.
var ErrNoStatusColumn = trust.Refuse(trust.Malformed, "no row has the heading status (状态); give the table a row of headings, such as identifier,status")

// Read parses a CSV file of 1 to 200,000 rows. An invalid row gets an Err. The error is a
// *trust.Refusal, and concerns the whole file.
func Read(file []byte) (*Table, error) { return read(file, importColumns) }

// ReadUpload is like Read, but accepts only the columns that suspend or terminate a licence by its
// identifier or handle.
func ReadUpload(file []byte) (*Table, error) { return read(file, uploadColumns) }

func read(file []byte, columns []sheet.Column) (*Table, error) {
	reader, err := sheet.NewBytesReader(file, columns)
	if err != nil {
		return nil, trust.Refuse(trust.Malformed, "%v", err)
	}

	if !reader.HasColumn(Status) {
		return nil, ErrNoStatusColumn
	}

	ignoredColumns, err := checkHeader(reader, columns)
	if err != nil {
		return nil, trust.Refuse(trust.Malformed, "%v", err)
	}

	records, err := reader.ReadRows(columns, maxRows)
	if err != nil {
		return nil, trust.Refuse(trust.Malformed, "%v", err)
	}

	if len(records) == 0 {
		return nil, trust.Refuse(trust.Malformed, "the spreadsheet has no rows below its header")
	}

	rows := make([]*Row, len(records))
	for i, record := range records {
		row := &Row{Number: record.Number}
		column, err := row.parse(record)
		row.Err = err
		row.InvalidColumn = record.Heading(column)
		rows[i] = row
	}

	return &Table{Rows: rows, IgnoredColumns: ignoredColumns}, nil
}

// checkHeader rejects unknown columns, so that a misspelt optional column is noticed.
func checkHeader(reader *sheet.Reader, columns []sheet.Column) (ignoredColumns []string, _ error) {
	switch {
	case reader.HasColumn(ledgerDigests):
		return nil, errors.New("a ledger is for reference only and cannot be uploaded; drop the files on the console, or paste one row's digests into its search box")
	case reader.HasColumn(PrintedNumber):
		return nil, errors.New("a status cannot be changed by printed licence number; remove that column, and put the 证照标识 in the column identifier")
	}

	var names []string
	for _, c := range columns {
		names = append(names, c.NameEN+"/"+c.NameZH)
	}

	for i, heading := range reader.Header() {
		isKnown := slices.ContainsFunc(columns, func(c sheet.Column) bool { return c.HasName(heading) })
		switch {
		case heading == "", isKnown:
		case sheet.IsIgnorable(heading):
			ignoredColumns = append(ignoredColumns, heading)
		default:
			return nil, fmt.Errorf("column %d has an unknown name, %.64q; delete the column, or rename it to one of: %s",
				i+1, heading, strings.Join(names, " "))
		}
	}

	return ignoredColumns, nil
}

// parse fills in r. If one cell causes the error, it also returns that cell's column.
func (r *Row) parse(record sheet.Row) (column string, err error) {
	if record.Err != nil {
		return "", record.Err
	}

	if column, err := r.parseTarget(record); err != nil {
		return column, err
	}

	r.Event.Reason = record.Text("reason")
	r.Event.SourceStatusCode = record.Text("sourceStatusCode")
	r.HadFreeText = statement.DropFreeText(&r.Event)
	if r.Event.Status, err = statuslog.ParseStatus(record.Word("status")); err != nil {
		return "status", errors.New("unknown status; use suspended, revoked, rescinded, cancelled, lapsed, superseded or transferred")
	}

	if r.HasStatusValid() && !r.HasExplicitSubject {
		return "status", statement.ErrReinstatesInBulk
	}

	if err := r.parseEffective(record.Date("effective")); err != nil {
		return "effective", err
	}

	if err := r.parseExpiry(record.Date("expires")); err != nil {
		return "expires", err
	}

	r.parseSuccessor(record.Text("successor"))
	return "", nil
}

func (r *Row) parseTarget(record sheet.Row) (column string, err error) {
	_, r.Identifier, _ = ParseIdentifier(record.Text("identifier"))
	r.Handle = record.Word("handle")
	r.HasExplicitSubject = record.Text("kind") != "" || record.Text("subject") != ""
	r.Event.Kind = statuslog.KindCredential
	switch {
	case r.HasExplicitSubject:
		return "", r.parseSubject(record)
	case (r.Identifier == "") == (r.Handle == ""):
		return "", errors.New("a row must have exactly one of the columns identifier and handle filled in")
	case r.Identifier != "":
		return "", nil
	}

	handle, err := hex.DecodeString(r.Handle)
	if err != nil || len(handle) != statuslog.HandleSize {
		return "handle", errors.New("invalid handle: must be 32 hexadecimal digits")
	}

	r.Event.Subject = statuslog.HandleSubject(handle)
	return "", nil
}

var errInvalidRowTarget = errors.New("a row must have exactly one of: an identifier, a handle, or a kind with a subject")

func (r *Row) parseSubject(record sheet.Row) (err error) {
	if r.Identifier != "" || r.Handle != "" {
		return errInvalidRowTarget
	}

	if r.Event.Kind, err = statuslog.ParseKind(record.Word("kind")); err != nil {
		return errInvalidRowTarget
	}

	if err := r.Event.Subject.UnmarshalText([]byte(record.Word("subject"))); err != nil {
		return errInvalidRowTarget
	}

	return nil
}

func (r *Row) parseEffective(text string) error {
	if text == "" {
		return nil
	}

	effectiveAt, err := statement.ParseTime(text, trust.ChinaZone)
	if err != nil || effectiveAt.IsZero() {
		return errors.New("invalid effective time; use the form 2026-11-22 16:00, or leave it empty to use the current time")
	}

	r.Event.Effective = trust.TimeOf(effectiveAt)
	return nil
}

func (r *Row) parseExpiry(text string) (err error) {
	if text == "" && r.Event.Kind != statuslog.KindAffirmation {
		return nil
	}

	if !r.HasStatusValid() {
		return ErrChangesExpiry
	}

	r.Event.Expires, err = statement.ParseExpiry(text, trust.ChinaZone)
	return err
}

// parseSuccessor accepts PROVINCE/SUBJECT for a licence of another province, and treats any other
// text as an identifier, which the node checks.
func (r *Row) parseSuccessor(text string) {
	province, subject, _ := strings.Cut(sheet.Word(text), "/")
	link := statuslog.Link{Province: trust.Province(province)}
	if err := link.Subject.UnmarshalText([]byte(subject)); err != nil {
		_, r.SuccessorIdentifier, _ = ParseIdentifier(text)
		return
	}

	r.Event.Successor = &link
}
