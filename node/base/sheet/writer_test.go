package sheet

import (
	"errors"
	"io"
	"strings"
	"testing"
)

func TestWriterProtectsCells(t *testing.T) {
	for cell, want := range map[string]string{
		"沪食许字第1号":            "沪食许字第1号",
		"310000":             "310000",
		"-":                  "-",
		"113100007000000123": "'113100007000000123",
		"91310000E5":         "'91310000E5",
		"=1+1":               "'=1+1",
		" -1+1":              "' -1+1",
		"＝2+2":               "'＝2+2",
		"'quoted":            "''quoted",
		"a;=3+3;＝4":          "a; =3+3; ＝4",
	} {
		var out strings.Builder
		if err := NewWriter(&out).WriteAll([][]string{{cell}}); err != nil {
			t.Fatal(err)
		}

		if got := out.String(); got != want+"\n" {
			t.Errorf("WriteAll(%q) wrote %q, want %q", cell, got, want+"\n")
		}

		if got := string(Encode([][]string{{cell}})); got != ByteOrderMark+want+"\r\n" {
			t.Errorf("Encode(%q) = %q, want %q with a byte order mark and CRLF", cell, got, want)
		}
	}
}

func TestWriterReportsErrors(t *testing.T) {
	reader, pipe := io.Pipe()
	reader.Close()
	for _, w := range []*Writer{NewWriter(pipe), NewFileWriter(pipe)} {
		if err := w.WriteAll([][]string{{"a"}}); !errors.Is(err, io.ErrClosedPipe) {
			t.Errorf("WriteAll() = %v, want %v", err, io.ErrClosedPipe)
		}
	}
}

func TestIsRoundedNumber(t *testing.T) {
	for cell, want := range map[string]bool{
		"3.10115E+17":        true,
		" 3,10115e+017 ":     true,
		"3E+17":              true,
		"310115202600012000": false,
		"1.2.156.3005.2":     false,
		"3E17":               false,
	} {
		if got := IsRoundedNumber(cell); got != want {
			t.Errorf("IsRoundedNumber(%q) = %t, want %t", cell, got, want)
		}
	}
}
