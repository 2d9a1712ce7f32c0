package strictjson

import (
	"fmt"
	"strings"

	"github.com/hutong-project/hutong/trust/encoding/characters"
)

// maxPathLen limits the length of a path in an error, because names are untrusted.
const maxPathLen = 200

// formatPath formats a path like provinces[3].code. Unusual names are quoted in brackets.
func formatPath(path []pathStep) string {
	var b strings.Builder
	for _, step := range path {
		switch {
		case step.index >= 0:
			fmt.Fprintf(&b, "[%d]", step.index)
		case characters.ConsistsOf(string(step.name), characters.Alphanumeric+"_", 60):
			if b.Len() > 0 {
				b.WriteByte('.')
			}

			b.Write(step.name)
		default:
			fmt.Fprintf(&b, "[%.60q]", step.name)
		}

		if b.Len() > maxPathLen {
			return b.String()[:maxPathLen] + "…"
		}
	}

	if b.Len() == 0 {
		return "value"
	}

	return b.String()
}
