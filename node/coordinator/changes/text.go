package changes

import (
	"slices"

	"github.com/hutong-project/hutong/node/api"
	"github.com/hutong-project/hutong/node/base/i18n"
	"github.com/hutong-project/hutong/trust/phrase"
)

const (
	maxRunes = 400 // of a sentence in one language
	maxDepth = 24  // of texts within texts
)

// oneLine returns t in both languages, as one line of bounded length.
func oneLine(t phrase.Text) api.Sentence {
	s := i18n.Sentence("%s", t)
	for _, text := range []*string{&s.ZH, &s.EN} {
		if runes := []rune(*text); len(runes) > maxRunes {
			*text = string(runes[:maxRunes]) + "…"
		}

		*text = i18n.Printable(*text)
	}

	return s
}

// pruned drops the texts below a depth. phrase.Join nests its parts, so printing an anchor's 65,536
// subjects would take quadratic time.
func pruned(t phrase.Text, depth int) phrase.Text {
	if depth == 0 {
		return phrase.Text{Format: "…"}
	}

	t.Args = slices.Clone(t.Args)
	for i, arg := range t.Args {
		if inner, ok := arg.(phrase.Text); ok {
			t.Args[i] = pruned(inner, depth-1)
		}
	}

	return t
}
