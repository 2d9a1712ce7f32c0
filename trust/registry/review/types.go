package review

import (
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust/phrase"
	"github.com/hutong-project/hutong/trust/registry/list"
	"github.com/hutong-project/hutong/trust/registry/national"
)

// compareOpenedTypes notes the sensitive types that the province opens or closes.
func (d *Difference) compareOpenedTypes(old, new *list.List) {
	for _, t := range subtract(new.OpenedTypes, old.OpenedTypes) {
		d.recordChange(riskOpenedTypes, "", phrase.New("the type %s is opened, even if it is sensitive", t))
	}

	for _, t := range subtract(old.OpenedTypes, new.OpenedTypes) {
		d.recordChange(riskNone, "", phrase.New("the type %s is closed while it is sensitive", t))
	}
}

// typeCodeLength is the length of a type code in GB/T 36902. A shorter type, such as "seal", is
// already a name, and may equal an anchor's ID.
const typeCodeLength = 21

// LabelTypes returns a copy of lines in which each type code in the catalogue is preceded by the
// name of the type.
func LabelTypes(catalogue national.Catalogue, lines []phrase.Text) []phrase.Text {
	lines = slices.Clone(lines)
	for i := range lines {
		lines[i] = ReplaceTypes(lines[i], catalogue.Label)
	}

	return lines
}

// ReplaceTypes returns a copy of line in which each word of the arguments that may be a type code
// is replaced by label(word). label must return unknown words unchanged.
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
