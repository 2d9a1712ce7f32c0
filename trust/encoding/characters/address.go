package characters

import (
	"slices"
	"strconv"
	"strings"
)

const (
	maxHostBytes  = 253 // for a host name (RFC 1035, section 2.3.4)
	maxLabelBytes = 63
	maxPort       = 65535
	hexDigits     = Digits + "abcdefABCDEF"
)

// IsHTTPSURL reports whether s is https://HOST with an optional :PORT, path and query, and without
// user or fragment. HOST is an ASCII name (xn--… for other scripts), a dotted IPv4 address, or an
// IPv6 address in brackets (RFC 4291, section 2.2, forms 1 and 2, no zone).
func IsHTTPSURL(s string) bool {
	rest, ok := strings.CutPrefix(s, "https://")
	if !ok {
		return false
	}

	end := strings.IndexAny(rest, "/?")
	if end < 0 {
		end = len(rest)
	}

	return isHostPort(rest[:end]) && isPathAndQuery(rest[end:])
}

// isHostPort accepts HOST or HOST:PORT.
func isHostPort(s string) bool {
	if inner, ok := strings.CutPrefix(s, "["); ok {
		address, port, closed := strings.Cut(inner, "]")
		return closed && isIPv6(address) && (port == "" || (port[0] == ':' && isNumberUpTo(port[1:], maxPort)))
	}

	host, port, hasPort := strings.Cut(s, ":")
	return (isIPv4(host) || isHostName(host)) && (!hasPort || isNumberUpTo(port, maxPort))
}

// isHostName accepts a host name. It rejects a numeric last label, because 10.0.0.300 and 127.1 are
// meant as addresses.
func isHostName(s string) bool {
	if len(s) > maxHostBytes {
		return false
	}

	lastLabel := ""
	for label := range strings.SplitSeq(s, ".") {
		if !ConsistsOf(label, Alphanumeric+"-", maxLabelBytes) || label[0] == '-' || label[len(label)-1] == '-' {
			return false
		}

		lastLabel = label
	}

	return strings.Trim(lastLabel, Digits) != ""
}

func isIPv4(s string) bool {
	parts := strings.Split(s, ".")
	return len(parts) == 4 && !slices.ContainsFunc(parts, func(part string) bool { return !isNumberUpTo(part, 255) })
}

// isIPv6 accepts eight groups of one to four hexadecimal digits. A single :: may replace one or
// more groups of zeros.
func isIPv6(s string) bool {
	before, after, isAbbreviated := strings.Cut(s, "::")
	n := countHexGroups(before) + countHexGroups(after)
	return (n == 8 && !isAbbreviated) || (n >= 0 && n < 8 && isAbbreviated)
}

// countHexGroups returns the number of groups in s, or a large negative number if s is malformed.
func countHexGroups(s string) int {
	if s == "" {
		return 0
	}

	n := 0
	for group := range strings.SplitSeq(s, ":") {
		if !ConsistsOf(group, hexDigits, 4) {
			return -1000
		}

		n++
	}

	return n
}

// isNumberUpTo accepts a decimal number up to limit, without a sign or leading zeros.
func isNumberUpTo(s string, limit int) bool {
	n, err := strconv.Atoi(s)
	return err == nil && 0 <= n && n <= limit && s == strconv.Itoa(n)
}

// isPathAndQuery accepts the characters that RFC 3986 allows in a path and a query.
func isPathAndQuery(s string) bool {
	for i := range len(s) {
		switch c := s[i]; {
		case strings.IndexByte(Alphanumeric+"/?:@!$&'()*+,;=-._~", c) >= 0:
		case c == '%' && i+2 < len(s) && ConsistsOf(s[i+1:i+3], hexDigits, 2):
		default:
			return false
		}
	}

	return true
}
