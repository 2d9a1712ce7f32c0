package strictjson

import (
	"fmt"
	"strings"

	"github.com/hutong-project/hutong/trust/encoding/characters"
)

// maxPath limits the length of a path in an error, because names are untrusted.
const maxPath = 200

// pathOf formats a path like provinces[3].code. Unusual names are quoted in brackets.
func pathOf(path []step) string {
	var b strings.Builder
	for _, s := range path {
		switch {
		case s.index >= 0:
			fmt.Fprintf(&b, "[%d]", s.index)
		case characters.ConsistsOf(string(s.name), characters.Alphanumeric+"_", 60):
			if b.Len() > 0 {
				b.WriteByte('.')
			}

			b.Write(s.name)
		default:
			fmt.Fprintf(&b, "[%.60q]", s.name)
		}

		if b.Len() > maxPath {
			return b.String()[:maxPath] + "…"
		}
	}

	if b.Len() == 0 {
		return "value"
	}

	return b.String()
}
