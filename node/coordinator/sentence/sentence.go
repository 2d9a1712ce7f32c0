// Package sentence words the texts of the coordinator's views in both languages, so that the command and the page show the same.
package sentence

import (
	"fmt"
	"strings"
	"unicode"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/words"
	"github.com/hutong-project/hutong/trust/phrase"
)

// New formats a text. An argument that is an api.Sentence is filled in in each language.
func New(zh, en string, args ...any) api.Sentence {
	inZH, inEN := make([]any, len(args)), make([]any, len(args))
	for i, arg := range args {
		inZH[i], inEN[i] = arg, arg
		if s, ok := arg.(api.Sentence); ok {
			inZH[i], inEN[i] = s.ZH, s.EN
		}
	}
	return api.Sentence{ZH: fmt.Sprintf(zh, inZH...), EN: words.EN.Sprintf(en, inEN...)}
}

// Of translates t.
func Of(t phrase.Text) api.Sentence {
	return api.Sentence{ZH: words.ZH.Sprintf("%s", t), EN: words.EN.Sprintf("%s", t)}
}

// Printable replaces the characters that could steer a terminal or reorder a line.
func Printable(s string) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsGraphic(r) {
			return unicode.ReplacementChar
		}
		return r
	}, s)
}
