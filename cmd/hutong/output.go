package main

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hutong-project/hutong/trust/encoding/strictjson"
)

// screen is the maximum width of a table, in columns.
const screen = 80

// emit prints v as one JSON object with -o json. Otherwise it calls table.
func emit(c *cobra.Command, v any, table func(w io.Writer)) error {
	if !wantsJSON(c) {
		table(stdout(c))
		return nil
	}
	text, err := strictjson.Marshal(v)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(c.OutOrStdout(), "%s\n", text)
	return err
}

// A table prints rows in columns; the last column is wrapped so that lines fit the screen.
type table struct {
	rows   [][]string
	asData []int // indexes of the rows that are not translated
}

func (t *table) row(cells ...string) { t.rows = append(t.rows, cells) }

// data adds a row that others wrote, such as a claim. It is printed unchanged.
func (t *table) data(cells ...string) {
	t.asData = append(t.asData, len(t.rows))
	t.row(cells...)
}

func (t *table) print(w io.Writer) {
	var widths []int
	for n, row := range t.rows {
		if !slices.Contains(t.asData, n) {
			for i := range row {
				row[i] = localize(w, row[i])
			}
		}
		for i, cell := range row[:len(row)-1] {
			if i == len(widths) {
				widths = append(widths, 0)
			}
			widths[i] = max(widths[i], columns(cell))
		}
	}
	for _, row := range t.rows {
		var line strings.Builder
		last := len(row) - 1
		for i, cell := range row[:last] {
			line.WriteString(pad(cell, widths[i]) + "  ")
		}
		indent := columns(line.String())
		for i, part := range wrap(row[last], max(screen-indent, 20)) {
			if i > 0 {
				line.WriteString("\n" + strings.Repeat(" ", indent))
			}
			line.WriteString(part)
		}
		fmt.Fprintln(verbatim(w), strings.TrimRight(line.String(), " "))
	}
}

// indented wraps text to the screen and indents every line.
func indented(w io.Writer, spaces int, text string) {
	for _, line := range wrap(localize(w, text), screen-spaces) {
		fmt.Fprintln(verbatim(w), strings.Repeat(" ", spaces)+line)
	}
}

// hanging is like indented, with a hanging indent.
func hanging(w io.Writer, spaces int, text string) {
	for i, line := range wrap(localize(w, text), screen-spaces-4) {
		if i > 0 {
			line = "    " + line
		}
		fmt.Fprintln(verbatim(w), strings.Repeat(" ", spaces)+line)
	}
}

// previewWriter returns the stream for previews: standard output, or standard error with -o json.
func previewWriter(c *cobra.Command) io.Writer {
	if wantsJSON(c) {
		return stderr(c)
	}
	return stdout(c)
}

func wantsJSON(c *cobra.Command) bool { return c.Flag("output").Value.String() == "json" }

// emitf is emit for a result whose text is one format string.
func emitf(c *cobra.Command, v any, format string, args ...any) error {
	return emit(c, v, func(w io.Writer) { fmt.Fprintf(w, format, args...) })
}
