// Package phrase defers the translation of a message until the reader's language is known.
//
// The packages below trust describe things to people, such as the changes in a list, but do not
// know whether the reader wants Chinese or English. Such a function returns a Text, an English
// format with its arguments, instead of a string. Package node/base/i18n translates the format and
// then fills in the arguments, so a path or a name is never translated by accident. Anywhere else,
// such as in JSON, a Text is its English.
package phrase

import (
	"fmt"
	"strings"
)

// A Text is an English format of package fmt with its arguments. An argument is data, unless it is
// a Text, a Message or an error. The zero Text is empty.
type Text struct {
	Format string
	Args   []any
}

// A Message is an error or a warning that was formatted elsewhere, usually by a node. Its format
// has to be recognized again.
type Message string

// New returns a Text. It keeps args, so the caller must not change what they point to.
func New(format string, args ...any) Text {
	if false {
		_ = fmt.Sprintf(format, args...) // makes go vet check the callers
	}

	return Text{format, args}
}

// Word returns a Text without arguments, for a word or sentence of the program that is in a
// variable, such as a status.
func Word[S ~string](s S) Text { return Text{Format: strings.ReplaceAll(string(s), "%", "%%")} }

// Join returns the parts with commas between them.
func Join(parts ...Text) (all Text) {
	for i, part := range parts {
		if i > 0 {
			part = New("%s, %s", all, part)
		}

		all = part
	}

	return all
}

// Note returns t with a remark that somebody wrote, in parentheses. An empty remark adds nothing.
func (t Text) Note(remark string) Text {
	if remark == "" {
		return t
	}

	return New("%s (%s)", t, remark)
}

// SetChanges returns a line "+ name element" for each element that only new has, and then "− name
// element" for each that only old has.
func SetChanges[E string | Text](name string, old, new []E) (lines []Text) {
	only := func(sign string, these, others []E) {
		has := map[string]bool{}
		for _, e := range others {
			has[fmt.Sprint(e)] = true
		}

		for _, e := range these {
			if !has[fmt.Sprint(e)] {
				lines = append(lines, New("%s %s %s", sign, Word(name), e))
			}
		}
	}

	only("+", new, old)
	only("−", old, new)
	return lines
}

// String returns the English.
func (t Text) String() string { return fmt.Sprintf(t.Format, t.Args...) }

// MarshalText returns the English.
func (t Text) MarshalText() ([]byte, error) { return []byte(t.String()), nil }
