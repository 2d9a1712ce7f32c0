package changes

import (
	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust/phrase"
)

const maxSentenceRunes = 400 // in each language

// toSentence returns t in both languages, as one line of bounded length.
func toSentence(t phrase.Text) api.Sentence {
	s := i18n.Sentence("%s", t)

	return api.Sentence{ZH: sanitiseLine(s.ZH), EN: sanitiseLine(s.EN)}
}

// sanitiseLine makes text supplied by a member safe to print as one line of bounded length.
func sanitiseLine(text string) string {
	if runes := []rune(text); len(runes) > maxSentenceRunes {
		text = string(runes[:maxSentenceRunes]) + "…"
	}

	return i18n.Printable(text)
}
