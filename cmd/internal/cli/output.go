package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/trust/encoding/strictjson"
	"github.com/hutong-project/hutong/trust/verdict"
)

// Screen is the maximum width of a table, in columns.
const Screen = 80

// Emit prints v as one JSON object with -o json. Otherwise it calls table.
func Emit(c *cobra.Command, v any, table func(w io.Writer)) error {
	if !WantsJSON(c) {
		table(Stdout(c))
		return nil
	}
	text, err := strictjson.Marshal(v)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(c.OutOrStdout(), "%s\n", text)
	return err
}

// A Table prints rows in columns; the last column is wrapped so that lines fit the screen.
type Table struct {
	rows   [][]string
	asData []int // indexes of the rows that are not translated
}

// Row adds a row.
func (t *Table) Row(cells ...string) { t.rows = append(t.rows, cells) }

// Data adds a row that others wrote, such as a claim. It is printed unchanged.
func (t *Table) Data(cells ...string) {
	t.asData = append(t.asData, len(t.rows))
	t.Row(cells...)
}

// Print writes the rows to w.
func (t *Table) Print(w io.Writer) {
	var widths []int
	for n, row := range t.rows {
		if !slices.Contains(t.asData, n) {
			for i := range row {
				row[i] = Localize(w, row[i])
			}
		}
		for i, cell := range row[:len(row)-1] {
			if i == len(widths) {
				widths = append(widths, 0)
			}
			widths[i] = max(widths[i], Columns(cell))
		}
	}
	for _, row := range t.rows {
		var line strings.Builder
		last := len(row) - 1
		for i, cell := range row[:last] {
			line.WriteString(pad(cell, widths[i]) + "  ")
		}
		indent := Columns(line.String())
		for i, part := range wrap(row[last], max(Screen-indent, 20)) {
			if i > 0 {
				line.WriteString("\n" + strings.Repeat(" ", indent))
			}
			line.WriteString(part)
		}
		fmt.Fprintln(Verbatim(w), strings.TrimRight(line.String(), " "))
	}
}

// Indented wraps text to the screen and indents every line.
func Indented(w io.Writer, spaces int, text string) {
	for _, line := range wrap(Localize(w, text), Screen-spaces) {
		fmt.Fprintln(Verbatim(w), strings.Repeat(" ", spaces)+line)
	}
}

// Hanging is like Indented, with a hanging indent.
func Hanging(w io.Writer, spaces int, text string) {
	for i, line := range wrap(Localize(w, text), Screen-spaces-4) {
		if i > 0 {
			line = "    " + line
		}
		fmt.Fprintln(Verbatim(w), strings.Repeat(" ", spaces)+line)
	}
}

// PreviewWriter returns the stream for previews: standard output, or standard error with -o json.
func PreviewWriter(c *cobra.Command) io.Writer {
	if WantsJSON(c) {
		return Stderr(c)
	}
	return Stdout(c)
}

// WantsJSON reports whether the user gave -o json.
func WantsJSON(c *cobra.Command) bool { return c.Flag("output").Value.String() == "json" }

// Emitf is Emit for a result whose text is one format string.
func Emitf(c *cobra.Command, v any, format string, args ...any) error {
	return Emit(c, v, func(w io.Writer) { fmt.Fprintf(w, format, args...) })
}

// ResultWords are the headlines of verdicts.
var ResultWords = map[verdict.Result]string{
	verdict.Valid: "VALID 有效", verdict.Invalid: "INVALID 无效", verdict.Indeterminate: "INDETERMINATE 无法判定",
	verdict.NotRead: "NOT READ 没有读到证照",
}
