package negotiate

import (
	"net/http"
	"testing"
)

func TestAcceptsEncoding(t *testing.T) {
	for _, test := range []struct {
		name, header string
		want         bool
	}{
		{"no header", "", false},
		{"in a list", "deflate, gzip, br", true},
		{"upper case", "GZIP", true},
		{"positive weight", "gzip; q=0.5", true},
		{"zero weight", "gzip;q=0.0", false},
		{"invalid weight", "gzip;q=high", false},
		{"wildcard", "*", false},
		{"different encoding", "not-gzip", false},
	} {
		t.Run(test.name, func(t *testing.T) {
			request := &http.Request{Header: http.Header{"Accept-Encoding": {test.header}}}
			if got := AcceptsEncoding(request, "gzip"); got != test.want {
				t.Errorf("AcceptsEncoding(%q, gzip) = %v, want %v", test.header, got, test.want)
			}
		})
	}
}
