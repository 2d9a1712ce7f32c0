package province

import (
	"fmt"
	"slices"
	"strings"

	"github.com/goccy/go-yaml"
)

// A settingLine is one setting, or one whole item of a list, with the names that enclose it.
type settingLine struct {
	text string
	// authority is one of the item's authorities. A right may list thousands, among which a single
	// new one would be overlooked, so they are compared individually.
	authority string
}

// diffSettings returns the settings that only one of two YAML texts has, marked - and +. An item of a
// list, such as a right, is compared and printed whole, so that the reader sees whose right changes.
func diffSettings(oldYAML, newYAML string) []string {
	oldLines := flattenSettings(oldYAML)
	newLines := flattenSettings(newYAML)
	return append(formatDifference("- ", oldLines, newLines), formatDifference("+ ", newLines, oldLines)...)
}

// formatDifference returns the lines that are not among otherLines.
func formatDifference(mark string, lines, otherLines []settingLine) (texts []string) {
	isKnown := map[settingLine]bool{}
	for _, line := range otherLines {
		isKnown[line] = true
	}

	authoritiesByText := map[string][]string{}
	for _, line := range lines {
		if isKnown[line] {
			continue
		}

		if authoritiesByText[line.text] == nil {
			texts = append(texts, line.text)
		}

		isKnown[line] = true
		authoritiesByText[line.text] = append(authoritiesByText[line.text], line.authority)
	}

	for i, text := range texts {
		texts[i] = mark + text + strings.Join(authoritiesByText[text], ", ")
	}

	return texts
}

func flattenSettings(text string) (lines []settingLine) {
	var document yaml.MapSlice
	if err := yaml.UnmarshalWithOptions([]byte(text), &document, yaml.UseOrderedMap()); err != nil {
		return []settingLine{{text: text}} // show everything rather than hide a change
	}

	return flattenMapping("", document)
}

func flattenMapping(prefix string, mapping yaml.MapSlice) (lines []settingLine) {
	for _, member := range mapping {
		path := fmt.Sprintf("%s%v: ", prefix, member.Key)
		children, _ := member.Value.(yaml.MapSlice)
		items, _ := member.Value.([]any)
		if len(children) == 0 && len(items) == 0 {
			lines = append(lines, settingLine{text: path + formatOnOneLine(member.Value)})
		}

		lines = append(lines, flattenMapping(path, children)...)
		for _, item := range items {
			lines = append(lines, flattenItem(path+"- ", item)...)
		}
	}

	return lines
}

func flattenItem(prefix string, item any) (lines []settingLine) {
	members, _ := item.(yaml.MapSlice)
	for i, member := range members {
		authorities, _ := member.Value.([]any)
		if member.Key != "authorities" || len(authorities) == 0 {
			continue
		}

		text := fmt.Sprintf("%s%s %s: ", prefix, formatOnOneLine(slices.Concat(members[:i], members[i+1:])), member.Key)
		for _, authority := range authorities {
			lines = append(lines, settingLine{text, fmt.Sprint(authority)})
		}

		return lines
	}

	return []settingLine{{text: prefix + formatOnOneLine(item)}}
}

func formatOnOneLine(value any) string {
	text, err := yaml.MarshalWithOptions(value, yaml.Flow(true))
	if err != nil {
		return fmt.Sprint(value)
	}

	return strings.TrimSpace(string(text))
}
