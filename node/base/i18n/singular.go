package i18n

import (
	"fmt"
	"regexp"
	"strings"
)

// singular maps the nouns that the program counts to their singular. Add a noun when a text starts
// to count it.
var singular = map[string]string{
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

var singularVerb = map[string]string{" are": " is", " have": " has", " were": " was"}

var (
	anyVerb = regexp.MustCompile(`%[^a-zA-Z%]*[a-zA-Z%]`)
	counted = regexp.MustCompile(`^ ([a-z]+)( are\b| have\b| were\b)?`)
)

// singulars returns an English format with the singular of each noun that follows a %d of 1. In "%d
// of %d keys" the noun stays.
func singulars(format string, args []any) string {
	if !strings.Contains(format, "%d ") || strings.Contains(format, "%[") || strings.Contains(format, "*") {
		return format
	}

	var out strings.Builder
	done := 0
	for _, at := range anyVerb.FindAllStringIndex(format, -1) {
		verb := format[at[0]:at[1]]
		if verb == "%%" || len(args) == 0 {
			continue
		}

		one := verb == "%d" && fmt.Sprintf("%d", args[0]) == "1" && !strings.HasSuffix(format[:at[0]], "%d of ")
		args = args[1:]
		if m := counted.FindStringSubmatch(format[at[1]:]); one && m != nil && singular[m[1]] != "" {
			out.WriteString(format[done:at[1]] + " " + singular[m[1]] + singularVerb[m[2]])
			done = at[1] + len(m[0])
		}
	}

	return out.String() + format[done:]
}
