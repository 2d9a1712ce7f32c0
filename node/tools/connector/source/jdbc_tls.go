package source

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/hutong-project/hutong/node/security/dbtls"
)

// trustedNetworkSuffix ends a jdbc: address whose connection needs no TLS, or gets it in a way that the
// address does not show. The driver does not see the suffix.
const trustedNetworkSuffix = "#trusted-network"

var errJDBCWithoutTLS = errors.New("the jdbc: address does not require TLS, so the password and the rows could cross the network unencrypted; add the driver's option for TLS (docs/reference/databases.md), or end the address with #trusted-network on a network that you trust")

// A tlsOption is an option with which a JDBC driver refuses a server without TLS.
type tlsOption struct {
	separators string // the characters that can precede an option
	name       string // most drivers ignore a name in a different case
	values     []string
}

// With sslmode=disable the user has chosen plain text, as in a postgres:// address.
var (
	postgresTLSOption = tlsOption{"?&", "sslmode", []string{"require", "verify-ca", "verify-full", "disable"}}
	postgresSSLSwitch = tlsOption{"?&", "ssl", []string{"true"}}
)

// tlsOptionsByDriver lists the options of each driver. The first that an address has decides.
var tlsOptionsByDriver = map[string][]tlsOption{
	"postgresql": {postgresTLSOption, postgresSSLSwitch},
	"kingbase8":  {postgresTLSOption},
	"opengauss":  {postgresTLSOption},
	"mysql":      {{"?&", "sslMode", []string{"required", "verify_ca", "verify_identity"}}},
	"mariadb":    {{"?&", "sslMode", []string{"trust", "verify-ca", "verify-full"}}},
	"sqlserver":  {{";", "encrypt", []string{"true", "strict"}}},
	"db2":        {{":;", "sslConnection", []string{"true"}}},
	"derby":      {{";", "ssl", []string{"basic", "peerauthentication"}}},
}

var (
	// jdbcHostsPattern matches the hosts in jdbc:DRIVER://HOSTS, and in Oracle's USER/PASSWORD@//HOST:PORT
	// and USER/PASSWORD@HOST:PORT:SID.
	jdbcHostsPattern = regexp.MustCompile(
		`(?i)^jdbc:(?:oracle:[^@]*@(?://)?([^:/?]+):\d+[:/][^@]*$|[\w:]+//([^/?;\\]+))`)
	// hostOptionPattern matches the options with which drivers replace or add to those hosts.
	hostOptionPattern = regexp.MustCompile(`(?i)[?&;:(]\s*(\w*host\w*|\w*server(name)?|failoverPartner)\s*=`)
	// embeddedPattern matches the drivers that open a file or memory, unless the address names a server.
	embeddedPattern       = regexp.MustCompile(`(?i)^jdbc:(h2|derby|sqlite):`)
	embeddedServerPattern = regexp.MustCompile(`(?i)^jdbc:\w+:(tcp:|ssl:|net:|//)`)
	tlsSchemePattern      = regexp.MustCompile(`(?i)^jdbc:(h2:ssl:|oracle:.*@tcps:[^@]*$)`)
	oracleProtocolPattern = regexp.MustCompile(`(?i)\(\s*PROTOCOL\s*=\s*(\w+)\s*\)`)
)

// checkJDBCTransport returns the address for the driver, or errJDBCWithoutTLS if that driver might
// connect to a different machine in plain text. An address that it cannot understand is refused too.
func checkJDBCTransport(address string) (string, error) {
	address, isTrusted := strings.CutSuffix(address, trustedNetworkSuffix)
	if !isTrusted && !isLocalJDBCAddress(address) && !requiresTLS(address) {
		return "", errJDBCWithoutTLS
	}

	// Connector/J 5 ignores sslMode. Later versions let it prevail over the options that it has replaced.
	if strings.HasPrefix(strings.ToLower(address), "jdbc:mysql:") && requiresTLS(address) {
		address += "&useSSL=true&requireSSL=true"
	}

	// So does version 2 of MariaDB's driver. Later versions translate its options to the same sslMode.
	if match := mariaDBModePattern.FindStringSubmatch(address); match != nil && requiresTLS(address) {
		address += mariaDBOptionsByMode[strings.ToLower(match[1])]
	}

	return address, nil
}

// mariaDBModePattern matches the last sslMode, which prevails.
var mariaDBModePattern = regexp.MustCompile(`^(?i:jdbc:mariadb:).*[?&]sslMode=([^&]*)`)

var mariaDBOptionsByMode = map[string]string{
	"trust":       "&useSsl=true&trustServerCertificate=true",
	"verify-ca":   "&useSsl=true&trustServerCertificate=false&disableSslHostnameVerification=true",
	"verify-full": "&useSsl=true&trustServerCertificate=false&disableSslHostnameVerification=false",
}

func isLocalJDBCAddress(address string) bool {
	if embeddedPattern.MatchString(address) && !embeddedServerPattern.MatchString(address) {
		return true
	}

	match := jdbcHostsPattern.FindStringSubmatch(address)
	return match != nil && dbtls.AreLocal(match[1]+match[2]) && !hostOptionPattern.MatchString(address)
}

func requiresTLS(address string) bool {
	if tlsSchemePattern.MatchString(address) {
		return true
	}

	_, rest, _ := strings.Cut(address, ":")
	driver, _, _ := strings.Cut(strings.ToLower(rest), ":")
	if protocols := oracleProtocolPattern.FindAllStringSubmatch(address, -1); driver == "oracle" && protocols != nil {
		return !slices.ContainsFunc(protocols, func(m []string) bool { return !strings.EqualFold(m[1], "tcps") })
	}

	for _, option := range tlsOptionsByDriver[driver] {
		if isPresent, isSecure := option.findIn(address); isPresent {
			return isSecure
		}
	}

	return false
}

// findIn looks for the option in an address. A repeated option is secure only if all its values are.
func (o *tlsOption) findIn(address string) (isPresent, isSecure bool) {
	isSecure = true
	isSeparator := func(r rune) bool { return strings.ContainsRune(o.separators, r) }
	for _, part := range strings.FieldsFunc(address, isSeparator) {
		name, value, _ := strings.Cut(part, "=")
		if strings.EqualFold(name, o.name) {
			isPresent = true
			isSecure = isSecure && name == o.name && slices.Contains(o.values, strings.ToLower(value))
		}
	}

	return isPresent, isSecure
}
