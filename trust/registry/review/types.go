package review

import (
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// compareOpened notes the sensitive types that the province opens or closes.
func (d *Difference) compareOpened(old, new *list.List) {
	for _, t := range without(new.OpenedTypes, old.OpenedTypes) {
		d.note(riskOpened, "", phrase.New("the type %s is opened, even if it is sensitive", t))
	}

	for _, t := range without(old.OpenedTypes, new.OpenedTypes) {
		d.note(routine, "", phrase.New("the type %s is closed while it is sensitive", t))
	}
}

// typeCodeLength is that of GB/T 36902. A shorter type, such as "seal", is a name already, and may
// equal an anchor's id.
const typeCodeLength = 21

// NameTypes returns lines in which each type code that the catalogue has follows its name.
func NameTypes(types national.Catalogue, lines []phrase.Text) []phrase.Text {
	lines = slices.Clone(lines)
	for i := range lines {
		lines[i] = ReplaceTypes(lines[i], types.Label)
	}

	return lines
}

// ReplaceTypes returns line with label(word) for each word of its data that may be a type code.
// label must return a word that it does not know unchanged.
func ReplaceTypes(line phrase.Text, label func(code string) string) phrase.Text {
	line.Args = slices.Clone(line.Args)
	for i, arg := range line.Args {
		switch arg := arg.(type) {
		case phrase.Text:
			line.Args[i] = ReplaceTypes(arg, label)
		case string:
			words := strings.Split(arg, " ")
			for j, word := range words {
				if len(word) == typeCodeLength {
					words[j] = label(word)
				}
			}

			line.Args[i] = strings.Join(words, " ")
		}
	}

	return line
}
