package cli

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// AddExamples adds each line of text to the help of the command that it runs. It skips empty lines
// and lines that start with #.
func AddExamples(root *cobra.Command, text string) {
	for line := range strings.SplitSeq(text, "\n") {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}

		_, words, _ := strings.Cut(line, root.Name()+" ")
		c := root
		for word := range strings.FieldsSeq(words) {
			i := slices.IndexFunc(c.Commands(), func(sub *cobra.Command) bool { return sub.Name() == word })
			if i < 0 {
				break
			}

			c = c.Commands()[i]
		}

		c.Example = strings.TrimPrefix(c.Example+"\n  "+line, "\n")
	}
}
