package i18n

import (
	"fmt"
	"regexp"
	"strings"
)

// singularNouns maps the nouns that the program counts to their singular. Add a noun when a text
// starts to count it.
var singularNouns = map[string]string{
	"anchors":      "anchor",
	"authorities":  "authority",
	"batches":      "batch",
	"bytes":        "byte",
	"certificates": "certificate",
	"changes":      "change",
	"credentials":  "credential",
	"days":         "day",
	"entries":      "entry",
	"events":       "event",
	"files":        "file",
	"heads":        "head",
	"keys":         "key",
	"leaves":       "leaf",
	"lines":        "line",
	"nodes":        "node",
	"objections":   "objection",
	"peers":        "peer",
	"proofs":       "proof",
	"results":      "result",
	"rows":         "row",
	"segments":     "segment",
	"signatures":   "signature",
	"statuses":     "status",
}

var singularVerbs = map[string]string{" are": " is", " have": " has", " were": " was"}

var (
	formatVerbPattern  = regexp.MustCompile(`%[^a-zA-Z%]*[a-zA-Z%]`)
	countedNounPattern = regexp.MustCompile(`^ ([a-z]+)( are\b| have\b| were\b)?`)
)

// singularize returns an English format in which each noun that follows a %d whose value is 1 is
// singular. In "%d of %d keys" the noun stays plural.
func singularize(format string, args []any) string {
	if !strings.Contains(format, "%d ") || strings.Contains(format, "%[") || strings.Contains(format, "*") {
		return format
	}

	var out strings.Builder
	copiedUpTo := 0
	for _, span := range formatVerbPattern.FindAllStringIndex(format, -1) {
		verb := format[span[0]:span[1]]
		if verb == "%%" || len(args) == 0 {
			continue
		}

		isOne := verb == "%d" && fmt.Sprintf("%d", args[0]) == "1" && !strings.HasSuffix(format[:span[0]], "%d of ")
		args = args[1:]
		m := countedNounPattern.FindStringSubmatch(format[span[1]:])
		if isOne && m != nil && singularNouns[m[1]] != "" {
			out.WriteString(format[copiedUpTo:span[1]] + " " + singularNouns[m[1]] + singularVerbs[m[2]])
			copiedUpTo = span[1] + len(m[0])
		}
	}

	return out.String() + format[copiedUpTo:]
}
