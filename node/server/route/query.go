package route

import (
	"net/url"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
)

// checkURLQuery refuses a URL query that has an unknown or repeated parameter. A handler reads only
// the names that it knows, so a client that misspelt a parameter would otherwise believe that its
// requirement was met. The error does not repeat any of the query, which may contain a misplaced
// credential.
func (rt *Route) checkURLQuery(rawQuery string) error {
	if rawQuery == "" || rt.AllowAnyURLQuery || rt.Match != nil {
		return nil
	}

	query, err := url.ParseQuery(rawQuery)
	if err != nil {
		return trust.Refuse(trust.Malformed, "cannot parse the URL query")
	}

	knownParams := strings.Fields(rt.AllowedQueryParams)
	for name, values := range query {
		if !slices.Contains(knownParams, name) {
			return trust.Refuse(trust.Malformed, "unknown parameter; expected one of %v", knownParams)
		} else if len(values) > 1 {
			return trust.Refuse(trust.Malformed, "a parameter appears more than once")
		}
	}

	return nil
}

// RestoreOffsetSign restores the plus sign in the UTC offset of a time from a URL query. Clients
// often leave that sign unescaped, so that it is decoded as a space. The value is returned
// unchanged if the result would not be an RFC 3339 time.
func RestoreOffsetSign(value string) string {
	i := strings.LastIndexByte(value, ' ')
	if i < 0 {
		return value
	}

	withSign := value[:i] + "+" + value[i+1:]
	if _, err := trust.ParseRFC3339(withSign); err != nil {
		return value
	}

	return withSign
}

// maxSearchWords limits the work of one search, which compares each word with every entry.
const maxSearchWords = 8

// SearchWords returns the words of the query parameter search, in lower case.
func (c *Call) SearchWords() ([]string, error) {
	words := strings.Fields(strings.ToLower(c.R.URL.Query().Get("search")))
	if len(words) > maxSearchWords {
		return nil, trust.Refuse(trust.Malformed, "search must have at most %d words", maxSearchWords)
	}

	return words, nil
}
