package sheet

import (
	"fmt"
	"io"
	"strings"
	"testing"
)

// describeRows returns the number and the cells of each row, or the error of the whole file.
func describeRows(text string) (rows []string) {
	r, err := NewBytesReader([]byte(text), nil)
	if err != nil {
		return []string{err.Error()}
	}

	for {
		switch record, err := r.Next(); {
		case err == io.EOF:
			return rows
		case err != nil:
			return []string{err.Error()}
		case record.Err != nil:
			rows = append(rows, fmt.Sprintf("%d:malformed", record.Number))
		default:
			rows = append(rows, fmt.Sprintf("%d:%s", record.Number, strings.Join(record.Cells, "|")))
		}
	}
}

// Each row after the header is described as "number:cell|cell", or as "number:malformed".
func TestReader(t *testing.T) {
	cases := map[string]struct{ text, want string }{
		"tabs":                 {"a\tb\n1,5\t 2 \n\t\n", "2:1,5|2"},
		"semicolons":           {"a;b\r\n\r\n1;2", "3:1|2"},
		"UTF-16":               {"\xff\xfea\x00\n\x00\x0a\x54", "2:吊"},
		"half a surrogate":     {"\xfe\xff\x00a\x00\n\xd8\x00\x00\n\x001", "2:malformed 3:1"},
		"truncated character":  {"状态\n吊销\n吊\xe9", "2:吊销 3:malformed"},
		"unnamed column":       {"a,\n1,\n1,2", "2:1| 3:malformed"},
		"short row":            {"a,b\n1\n1,2", "2:malformed 3:1|2"},
		"line break in a cell": {"a,b\n1,\"x\r\n\r\ny\"\n2,z", "2:1|x\n\ny 3:2|z"},
		"one stray quote":      {"a,b\n1,\"x\n2,y", "2:malformed 3:2|y"},
		"two stray quotes":     {"a,b\n1,\"x\n2,y\n3,z\"", "2:malformed 3:2|y 4:malformed"},
		"adjacent quotes":      {"a,b\n1,\"x\n2\",y", "2:malformed 3:malformed"},
		"workbook":             {"PK\x03\x04", ErrWorkbook.Error()},
	}

	for name, table := range cases {
		t.Run(name, func(t *testing.T) {
			if got := strings.Join(describeRows(table.text), " "); got != table.want {
				t.Errorf("rows of %q = %q, want %q", table.text, got, table.want)
			}
		})
	}
}

// FuzzReader checks that no cell, however malformed, hides a neighbouring row.
func FuzzReader(f *testing.F) {
	f.Add(`"x`, `y"`)
	f.Add("\"x\ny\"", "\xff")
	f.Fuzz(func(t *testing.T, before, after string) {
		text := fmt.Sprintf("a,b\n1,%.100s\n2,revoked\n3,%.100s", before, after)
		if got := strings.Join(describeRows(text), " "); !strings.Contains(got, ":2|revoked") {
			t.Errorf("rows of %q = %q, want the revoked row among them", text, got)
		}
	})
}
