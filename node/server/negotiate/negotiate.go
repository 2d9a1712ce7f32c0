// Package negotiate reads the headers in which an HTTP client lists the media types and encodings
// that it accepts (RFC 9110, section 12.5). It ignores wildcards and does not rank alternatives, so
// a client gets anything other than the default only by naming it.
package negotiate

import (
	"mime"
	"net/http"
	"strconv"
	"strings"
)

// AcceptsEncoding reports whether the request's Accept-Encoding header lists coding with a weight above
// zero. coding must be in lower case.
func AcceptsEncoding(r *http.Request, coding string) bool {
	return isListed(r.Header.Get("Accept-Encoding"), coding)
}

// AcceptsType reports whether the request's Accept header lists mediaType with a weight above zero.
// mediaType must be in lower case.
func AcceptsType(r *http.Request, mediaType string) bool {
	return isListed(r.Header.Get("Accept"), mediaType)
}

func isListed(header, name string) bool {
	for item := range strings.SplitSeq(header, ",") {
		itemName, parameters, err := mime.ParseMediaType(item)
		if err != nil || itemName != name {
			continue
		}

		weightText, hasWeight := parameters["q"]
		if !hasWeight {
			return true
		}

		weight, err := strconv.ParseFloat(weightText, 64)
		return err == nil && weight > 0
	}

	return false
}
