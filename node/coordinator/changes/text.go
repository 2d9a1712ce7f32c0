package changes

import (
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust/phrase"
)

const maxRunes = 400 // of a sentence in one language

// oneLine returns t in both languages, as one line of bounded length.
func oneLine(t phrase.Text) api.Sentence {
	s := i18n.Sentence("%s", t)

	return api.Sentence{ZH: bounded(s.ZH), EN: bounded(s.EN)}
}

// bounded makes a text that a member chose safe to print as one line.
func bounded(text string) string {
	if runes := []rune(text); len(runes) > maxRunes {
		text = string(runes[:maxRunes]) + "…"
	}

	return i18n.Printable(text)
}
