package characters

import (
	"slices"
	"strconv"
	"strings"
)

const (
	maxHostBytes  = 253 // of a name, RFC 1035, section 2.3.4
	maxLabelBytes = 63
	maxPort       = 65535
	hexDigits     = Digits + "abcdefABCDEF"
)

// ValidHTTPS reports whether s is https://HOST with an optional :PORT, path and query, and without
// user or fragment. HOST is an ASCII name (xn--… for other scripts), a dotted IPv4 address, or an
// IPv6 address in brackets (RFC 4291, section 2.2, forms 1 and 2, no zone).
func ValidHTTPS(s string) bool {
	rest, ok := strings.CutPrefix(s, "https://")
	if !ok {
		return false
	}

	end := strings.IndexAny(rest, "/?")
	if end < 0 {
		end = len(rest)
	}

	return authority(rest[:end]) && pathAndQuery(rest[end:])
}

// authority accepts HOST or HOST:PORT.
func authority(s string) bool {
	if inner, ok := strings.CutPrefix(s, "["); ok {
		address, port, closed := strings.Cut(inner, "]")
		return closed && ipv6(address) && (port == "" || (port[0] == ':' && number(port[1:], maxPort)))
	}

	host, port, has := strings.Cut(s, ":")
	return (ipv4(host) || name(host)) && (!has || number(port, maxPort))
}

// name accepts a host name. It rejects a numeric last label, because 10.0.0.300 and 127.1 are meant
// as addresses.
func name(s string) bool {
	if len(s) > maxHostBytes {
		return false
	}

	last := ""
	for label := range strings.SplitSeq(s, ".") {
		if !Only(label, Alphanumeric+"-", maxLabelBytes) || label[0] == '-' || label[len(label)-1] == '-' {
			return false
		}

		last = label
	}

	return strings.Trim(last, Digits) != ""
}

func ipv4(s string) bool {
	parts := strings.Split(s, ".")
	return len(parts) == 4 && !slices.ContainsFunc(parts, func(part string) bool { return !number(part, 255) })
}

// ipv6 accepts eight groups of one to four hexadecimal digits. A single :: may replace one or more
// groups of zeros.
func ipv6(s string) bool {
	before, after, short := strings.Cut(s, "::")
	n := groups(before) + groups(after)
	return (n == 8 && !short) || (n >= 0 && n < 8 && short)
}

// groups returns the number of groups in s, or a large negative number if s is malformed.
func groups(s string) int {
	if s == "" {
		return 0
	}

	n := 0
	for group := range strings.SplitSeq(s, ":") {
		if !Only(group, hexDigits, 4) {
			return -1000
		}

		n++
	}

	return n
}

// number accepts a decimal number up to limit, without a sign or leading zeros.
func number(s string, limit int) bool {
	n, err := strconv.Atoi(s)
	return err == nil && 0 <= n && n <= limit && s == strconv.Itoa(n)
}

// pathAndQuery accepts the characters that RFC 3986 allows in a path and a query.
func pathAndQuery(s string) bool {
	for i := range len(s) {
		switch c := s[i]; {
		case strings.IndexByte(Alphanumeric+"/?:@!$&'()*+,;=-._~", c) >= 0:
		case c == '%' && i+2 < len(s) && Only(s[i+1:i+3], hexDigits, 2):
		default:
			return false
		}
	}

	return true
}
