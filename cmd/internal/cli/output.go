package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/verdict"
)

// ScreenWidth is the maximum width of a table, in columns.
const ScreenWidth = 80

// Emit prints v as one JSON object with -o json. Otherwise it calls printText.
func Emit(c *cobra.Command, v any, printText func(w i18n.Printer)) error {
	if !WantsJSON(c) {
		printText(Stdout(c))
		return nil
	}

	text, err := strictjson.Marshal(v)
	if err != nil {
		return err
	}

	_, err = fmt.Fprintf(c.OutOrStdout(), "%s\n", text)
	return err
}

// A Table prints rows in columns; the last column is wrapped so that lines fit the screen. A cell
// is printed like an argument of i18n.Printer.Printf, so a plain string is treated as data and is
// not translated.
type Table struct {
	NoWrap bool // the last column stays on one line, so that it can be copied
	rows   [][]any
}

// AddRow adds a row.
func (t *Table) AddRow(cells ...any) { t.rows = append(t.rows, cells) }

// AddHeader adds a row of labels, which are translated.
func (t *Table) AddHeader(labels ...string) {
	cells := make([]any, len(labels))
	for i, label := range labels {
		cells[i] = phrase.Word(label)
	}

	t.AddRow(cells...)
}

// AddField adds a row with a label, which is translated, and its value.
func (t *Table) AddField(label string, value any) { t.AddRow(phrase.Word(label), value) }

// minLastColumnWidth is wide enough for a reason code, which must not be split.
const minLastColumnWidth = 26

// Print writes the rows to w.
func (t *Table) Print(w i18n.Printer) {
	var columnWidths []int
	rows := make([][]string, len(t.rows))
	for n, cells := range t.rows {
		for _, cell := range cells {
			rows[n] = append(rows[n], w.Sprintf("%v", cell))
		}

		for i, cell := range rows[n][:len(cells)-1] {
			if i == len(columnWidths) {
				columnWidths = append(columnWidths, 0)
			}

			columnWidths[i] = max(columnWidths[i], DisplayWidth(cell))
		}
	}

	for _, row := range rows {
		var line strings.Builder
		lastColumn := len(row) - 1
		for i, cell := range row[:lastColumn] {
			line.WriteString(padRight(cell, columnWidths[i]) + "  ")
		}

		indent := DisplayWidth(line.String())
		lastCellLines := row[lastColumn:]
		if !t.NoWrap {
			lastCellLines = wrapText(row[lastColumn], max(ScreenWidth-indent, minLastColumnWidth))
		}

		for i, part := range lastCellLines {
			if i > 0 {
				line.WriteString("\n" + strings.Repeat(" ", indent))
			}

			line.WriteString(part)
		}

		w.Printf("%s\n", strings.TrimRight(line.String(), " "))
	}
}

// PrintParagraphs prints each text as a wrapped paragraph.
func PrintParagraphs(w i18n.Printer, texts []phrase.Text) {
	for _, text := range texts {
		PrintIndented(w, 0, "%s", text)
	}
}

// PrintIndented is like Printf. It wraps the text to the screen and indents every line.
func PrintIndented(w i18n.Printer, indent int, format string, args ...any) {
	for _, line := range wrapText(w.Sprintf(format, args...), ScreenWidth-indent) {
		w.Printf("%s\n", strings.Repeat(" ", indent)+line)
	}
}

// PrintHangingIndent is like PrintIndented, with a hanging indent.
func PrintHangingIndent(w i18n.Printer, indent int, format string, args ...any) {
	for i, line := range wrapText(w.Sprintf(format, args...), ScreenWidth-indent-4) {
		if i > 0 {
			line = "    " + line
		}

		w.Printf("%s\n", strings.Repeat(" ", indent)+line)
	}
}

// PreviewPrinter returns the stream for previews: standard output, or standard error with -o json.
func PreviewPrinter(c *cobra.Command) i18n.Printer {
	if WantsJSON(c) {
		return Stderr(c)
	}

	return Stdout(c)
}

// WantsJSON reports whether the user passed -o json.
func WantsJSON(c *cobra.Command) bool { return c.Flag("output").Value.String() == "json" }

// Emitf is Emit for a result whose text is one format string.
func Emitf(c *cobra.Command, v any, format string, args ...any) error {
	return Emit(c, v, func(w i18n.Printer) { w.Printf(format, args...) })
}

// VerdictLabel returns the headline of a verdict. An unknown result is indeterminate.
func VerdictLabel(r verdict.Result) phrase.Text {
	switch r {
	case verdict.Valid:
		return phrase.New("VALID")
	case verdict.Invalid:
		return phrase.New("INVALID")
	case verdict.NotRead:
		return phrase.New("NOT READ")
	}

	return phrase.New("INDETERMINATE")
}
