package route

import (
	"net/url"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/trust"
)

// checkURLQuery refuses a query that has anything but the route's parameters, each once. A handler
// reads only the names that it knows, so the client of a misspelt parameter would believe that its
// demand was met. The error repeats nothing of the query, which may have a misplaced credential.
func (rt *Route) checkURLQuery(rawQuery string) error {
	if rawQuery == "" || rt.ForeignURLQuery || rt.Match != nil {
		return nil
	}

	query, err := url.ParseQuery(rawQuery)
	if err != nil {
		return trust.Refuse(trust.Malformed, "the query cannot be read")
	}

	known := strings.Fields(rt.URLQuery)
	for name, values := range query {
		if !slices.Contains(known, name) {
			return trust.Refuse(trust.Malformed, "unknown parameter; want one of %v", known)
		} else if len(values) > 1 {
			return trust.Refuse(trust.Malformed, "a parameter appears twice")
		}
	}

	return nil
}

// RestoreOffset returns a time from a URL query with the plus sign of its offset. Clients often
// leave that sign unescaped, so that it is decoded as a space. A value that would be no RFC 3339
// time with the sign is returned unchanged.
func RestoreOffset(value string) string {
	at := strings.LastIndexByte(value, ' ')
	if at < 0 {
		return value
	}

	restored := value[:at] + "+" + value[at+1:]
	if _, err := trust.ParseRFC3339(restored); err != nil {
		return value
	}

	return restored
}
