package config

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"reflect"
	"regexp"
	"strings"

	"github.com/goccy/go-yaml"

	"github.com/hutong-project/hutong/trust/encoding/charset"
)

// MaxBytes bounds a configuration file.
const MaxBytes = 1 << 20

// Text returns a file that an editor has saved as UTF-8 with line feeds. It accepts a byte order
// mark, CRLF, UTF-16 and GB 18030.
func Text(data []byte) ([]byte, error) {
	if len(data) > MaxBytes {
		return nil, fmt.Errorf("the file is over %d bytes", MaxBytes)
	}

	var text string
	var ok bool
	switch {
	case bytes.HasPrefix(data, []byte{0xff, 0xfe}):
		text, ok = charset.DecodeUTF16(data, binary.LittleEndian)
	case bytes.HasPrefix(data, []byte{0xfe, 0xff}):
		text, ok = charset.DecodeUTF16(data, binary.BigEndian)
	default:
		text, ok = charset.Decode(data)
	}

	if !ok || strings.ContainsRune(text, 0) {
		return nil, errors.New("the file is not text in UTF-8, UTF-16 or GBK; save it as UTF-8")
	}

	return []byte(strings.ReplaceAll(strings.TrimPrefix(text, "\ufeff"), "\r\n", "\n")), nil
}

// Decode reads a YAML file that a person edits into v, and refuses unknown and repeated keys. A
// file without content leaves v unchanged. An error names the line and what to do, and quotes no
// value, since that may be a password.
func Decode(data []byte, v any) error {
	text, err := Text(data)
	if err != nil {
		return err
	}

	if at := quotedWindowsPath.FindIndex(text); at != nil { // the library would take its backslashes for escapes
		return invalidLine(bytes.Count(text[:at[0]], []byte("\n")) + 1)
	}

	dec := yaml.NewDecoder(bytes.NewReader(text), yaml.Strict())
	if err := dec.Decode(v); errors.Is(err, io.EOF) {
		return nil
	} else if err != nil {
		return explain(err, text)
	}

	// A second document after "---" would be silently ignored.
	if err := dec.Decode(new(any)); !errors.Is(err, io.EOF) {
		return errors.New("the file holds more than one YAML document; remove the line ---")
	}

	return nil
}

// explain replaces the words of the YAML library.
func explain(err error, text []byte) error {
	at, ok := errors.AsType[yaml.Error](err)
	if !ok || at.GetToken() == nil {
		return err // of an UnmarshalYAML method
	}

	n := at.GetToken().Position.Line
	var line string
	if lines := strings.Split(string(text), "\n"); n >= 1 && n <= len(lines) {
		line = lines[n-1]
	}

	indent := line[:len(line)-len(strings.TrimLeft(line, " \t\u3000\u00a0"))]
	key, _, _ := strings.Cut(line, ":")
	_, unknown := errors.AsType[*yaml.UnknownFieldError](err)
	wrongType, _ := errors.AsType[*yaml.TypeError](err)
	_, wrongNode := errors.AsType[*yaml.UnexpectedNodeTypeError](err)
	_, overflow := errors.AsType[*yaml.OverflowError](err)
	switch {
	case strings.Trim(indent, " ") != "":
		return fmt.Errorf("line %d is indented with a tab or a wide space; indent with plain spaces", n)
	case strings.Contains(key, "："):
		return fmt.Errorf("line %d has a full-width colon; write an ASCII colon and a space after the name", n)
	case unknown:
		return fmt.Errorf("line %d: there is no setting %.40q here; check its spelling and indentation, or remove it",
			n, at.GetToken().Value)
	case strings.Contains(at.GetMessage(), "already defined"), strings.Contains(at.GetMessage(), "duplicate key"):
		return fmt.Errorf("line %d: %.40q appears twice; keep one", n, at.GetToken().Value)
	case wrongType != nil && wrongType.DstType.Kind() == reflect.Bool:
		return fmt.Errorf("line %d: write true or false", n)
	case overflow, wrongType != nil && reflect.Zero(wrongType.DstType).CanConvert(reflect.TypeFor[float64]()):
		return fmt.Errorf("line %d: write a number of the usual size, without a unit", n)
	case wrongType != nil, wrongNode:
		return fmt.Errorf(
			"line %d: the value has the wrong form; write a list as [a, b], a section as {name: value}, and a space after each colon",
			n,
		)
	}

	return invalidLine(n)
}

var quotedWindowsPath = regexp.MustCompile(`(?m)^[^#\n]*"[A-Za-z]:\\[^\\]`)

func invalidLine(n int) error {
	return fmt.Errorf(
		"line %d is not valid YAML; check its indentation, quotes and brackets, and write a Windows path in single quotes",
		n,
	)
}
