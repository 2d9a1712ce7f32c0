// Package phrase defers the translation of a message until the reader's language is known.
//
// The packages below trust describe things to people, such as the changes in a list, but do not
// know whether the reader wants Chinese or English. Such a function returns a Text, an English
// format with its arguments, instead of a string. Package node/base/i18n translates the format and
// then fills in the arguments, so a path or a name is never translated by accident. Anywhere else,
// such as in JSON, a Text is rendered in English.
package phrase

import (
	"fmt"
	"strings"
)

// A Text is an English fmt format string with its arguments. Arguments are not translated, except
// for those that are a Text, a Term, a Message or an error. The zero Text is empty.
type Text struct {
	Format string
	Args   []any
}

// A Message is an error or a warning that was formatted elsewhere, usually by a node. To translate
// it, its format string must be recognised from the formatted text.
type Message string

// New returns a Text. It keeps args, so the caller must not change what they point to.
func New(format string, args ...any) Text {
	if false {
		_ = fmt.Sprintf(format, args...) // makes go vet check the callers
	}

	return Text{format, args}
}

// Word returns a Text without arguments. Use it for one of the program's own words or sentences
// that is held in a variable, such as a status.
func Word[S ~string](s S) Text { return Text{Format: strings.ReplaceAll(string(s), "%", "%%")} }

// A Term is a value of a closed set, such as a role, for use as an argument. English shows the value
// itself. Chinese depends on the set: "operator" is a person as a role, but not as a kind of key.
type Term struct{ Set, Value string }

// TermOf returns the Term for a value of a set.
func TermOf[S ~string](set string, value S) Term { return Term{set, string(value)} }

// String returns the value.
func (t Term) String() string { return t.Value }

// Join returns the parts with commas between them.
func Join(parts ...Text) (result Text) {
	for i, part := range parts {
		if i > 0 {
			part = New("%s, %s", result, part)
		}

		result = part
	}

	return result
}

// WithNote returns t followed by a user-written remark in parentheses. If remark is empty, it
// returns t unchanged.
func (t Text) WithNote(remark string) Text {
	if remark == "" {
		return t
	}

	return New("%s (%s)", t, remark)
}

// DiffSets returns a line "+ name element" for each element that only new has, and then "− name
// element" for each that only old has.
func DiffSets[E string | Text](name string, old, new []E) (lines []Text) {
	appendDifference := func(sign string, elements, otherElements []E) {
		inOther := map[string]bool{}
		for _, e := range otherElements {
			inOther[fmt.Sprint(e)] = true
		}

		for _, e := range elements {
			if !inOther[fmt.Sprint(e)] {
				lines = append(lines, New("%s %s %s", sign, Word(name), e))
			}
		}
	}

	appendDifference("+", new, old)
	appendDifference("−", old, new)
	return lines
}

// String returns the text in English.
func (t Text) String() string { return fmt.Sprintf(t.Format, t.Args...) }

// MarshalText returns the text in English.
func (t Text) MarshalText() ([]byte, error) { return []byte(t.String()), nil }
