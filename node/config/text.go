package config

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"reflect"
	"regexp"
	"strings"

	"github.com/goccy/go-yaml"

	"github.com/hutong-project/hutong/trust/encoding/charset"
)

// MaxFileBytes is the maximum size of a configuration file.
const MaxFileBytes = 1 << 20

// DecodeText converts a file saved by a text editor to UTF-8 with LF line endings. It accepts a
// byte order mark, CRLF, UTF-16 and GB 18030.
func DecodeText(data []byte) ([]byte, error) {
	if len(data) > MaxFileBytes {
		return nil, fmt.Errorf("the file exceeds %d bytes", MaxFileBytes)
	}

	text, ok := charset.DecodeFile(data)
	if !ok {
		return nil, errors.New("the file is not UTF-8, UTF-16 or GBK text; save it as UTF-8")
	}

	return []byte(strings.ReplaceAll(text, "\r\n", "\n")), nil
}

// Decode decodes a hand-edited YAML file into v, and refuses unknown and repeated keys. An empty
// file leaves v unchanged. An error gives the line number and says what to do, but never quotes a
// value, which may be a password.
func Decode(data []byte, v any) error {
	text, err := DecodeText(data)
	if err != nil {
		return err
	}

	// The YAML library would treat the path's backslashes as escapes.
	if match := quotedWindowsPath.FindIndex(text); match != nil {
		return invalidLineError(bytes.Count(text[:match[0]], []byte("\n")) + 1)
	}

	dec := yaml.NewDecoder(bytes.NewReader(text), yaml.Strict())
	if err := dec.Decode(v); errors.Is(err, io.EOF) {
		return nil
	} else if err != nil {
		return explainYAMLError(err, text)
	}

	// A second document after "---" would be silently ignored.
	if err := dec.Decode(new(any)); !errors.Is(err, io.EOF) {
		return errors.New("the file contains more than one YAML document; remove the --- line")
	}

	return nil
}

// explainYAMLError replaces an error from the YAML library with one that says what to do.
func explainYAMLError(err error, text []byte) error {
	yamlErr, ok := errors.AsType[yaml.Error](err)
	if !ok || yamlErr.GetToken() == nil {
		return err // from an UnmarshalYAML method
	}

	lineNumber := yamlErr.GetToken().Position.Line
	var line string
	if lines := strings.Split(string(text), "\n"); lineNumber >= 1 && lineNumber <= len(lines) {
		line = lines[lineNumber-1]
	}

	indent := line[:len(line)-len(strings.TrimLeft(line, " \t\u3000\u00a0"))]
	key, _, _ := strings.Cut(line, ":")
	_, isUnknownField := errors.AsType[*yaml.UnknownFieldError](err)
	typeErr, _ := errors.AsType[*yaml.TypeError](err)
	_, isWrongNodeType := errors.AsType[*yaml.UnexpectedNodeTypeError](err)
	_, isOverflow := errors.AsType[*yaml.OverflowError](err)
	switch {
	case strings.Trim(indent, " ") != "":
		return fmt.Errorf("line %d is indented with a tab or a wide space; indent with plain spaces", lineNumber)
	case strings.Contains(key, "："):
		return fmt.Errorf("line %d has a full-width colon; write an ASCII colon and a space after the name", lineNumber)
	case isUnknownField:
		return fmt.Errorf("line %d: unknown setting %.40q; check its spelling and indentation, or remove it",
			lineNumber, yamlErr.GetToken().Value)
	case strings.Contains(yamlErr.GetMessage(), "already defined"),
		strings.Contains(yamlErr.GetMessage(), "duplicate key"):
		return fmt.Errorf("line %d: %.40q appears twice; remove one of them", lineNumber, yamlErr.GetToken().Value)
	case typeErr != nil && typeErr.DstType.Kind() == reflect.Bool:
		return fmt.Errorf("line %d: the value must be true or false", lineNumber)
	case isOverflow, typeErr != nil && reflect.Zero(typeErr.DstType).CanConvert(reflect.TypeFor[float64]()):
		return fmt.Errorf("line %d: the value must be a number of reasonable size, without a unit", lineNumber)
	case typeErr != nil, isWrongNodeType:
		return fmt.Errorf("line %d: the value has the wrong form; write a list as [a, b], a section as {name: value}, and a space after each colon",
			lineNumber)
	}

	return invalidLineError(lineNumber)
}

var quotedWindowsPath = regexp.MustCompile(`(?m)^[^#\n]*"[A-Za-z]:\\[^\\]`)

func invalidLineError(n int) error {
	return fmt.Errorf("line %d is not valid YAML; check its indentation, quotes and brackets, and write a Windows path in single quotes",
		n)
}
