package source

import (
	"regexp"
	"strings"
)

// sqlComment is the pattern of a comment in standard SQL.
const sqlComment = `--.*|/\*[^*]*\*+(?:[^/*][^*]*\*+)*/`

var (
	// semicolonPattern matches a semicolon, or a part of a query in which a semicolon means nothing.
	semicolonPattern = regexp.MustCompile(`[;；]|'[^']*'|"[^"]*"|` + "`[^`]*`|" + sqlComment)
	// terminatorPattern matches the end of a script. MySQL also starts comments with #.
	terminatorPattern = regexp.MustCompile(`^(?:[;；\s]|#.*|` + sqlComment + `)*$`)
)

// trimTerminator removes the semicolon that ends a query, and the comments after it. It leaves a second
// statement, which the server then refuses.
func trimTerminator(query string) string {
	query = strings.TrimRight(query, ";； \t\r\n")
	for _, match := range semicolonPattern.FindAllStringIndex(query, -1) {
		if start := match[0]; strings.Trim(query[start:match[1]], ";；") == "" {
			if terminatorPattern.MatchString(query[start:]) {
				return query[:start]
			}

			break
		}
	}

	return query
}
