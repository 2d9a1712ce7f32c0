package source

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgconn"
)

// mysqlLoginErrors are MySQL's numbers for a wrong account, password, client host or database.
var mysqlLoginErrors = []uint16{1044, 1045, 1049, 1130, 1698}

// foreignProtocolPattern matches the drivers' errors for bytes that are not in their protocol. They have no type.
var foreignProtocolPattern = regexp.MustCompile(
	`unsupported protocol version|unknown (message|authentication) type|invalid (body|message) length`)

// explainConnectError replaces a driver's connection error with its cause and remedy. It does not
// wrap network errors, because a command would mistake them for errors in reaching a node.
func explainConnectError(location string, err error) error {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		isLoginError := strings.HasPrefix(e.Code, "28") || e.Code == "3D000" || e.Code == "42501"
		return explainRefusal(location, e.Message, isLoginError)
	}

	if e, ok := errors.AsType[*mysql.MySQLError](err); ok {
		return explainRefusal(location, e.Message, slices.Contains(mysqlLoginErrors, e.Number))
	}

	if tlsErr := explainTLSError(location, err); tlsErr != nil {
		return tlsErr
	}

	netErr, _ := errors.AsType[*net.OpError](err)
	switch {
	case isAnyOf(err, errUnsupportedAuth, mysql.ErrUnknownPlugin, mysql.ErrCleartextPassword, mysql.ErrOldPassword):
		return errUnsupportedAuth
	case errors.As(err, new(*net.DNSError)), netErr != nil && netErr.Op == "dial":
		return fmt.Errorf("cannot reach a database at %s; check the host and the port in the address, and that the server is running",
			location)
	case isAnyOf(err, mysql.ErrMalformPkt, mysql.ErrPktSync), foreignProtocolPattern.MatchString(err.Error()):
		return fmt.Errorf("the server at %s does not respond like a database; check the port, and whether the address must start with postgres:// or mysql://",
			location)
	case isAnyOf(err, mysql.ErrInvalidConn, io.EOF, io.ErrUnexpectedEOF, syscall.ECONNRESET, syscall.EPIPE):
		return fmt.Errorf("the server at %s has closed the connection without giving a reason; see its log, and check that it is a database of the kind that the address names",
			location)
	}

	return fmt.Errorf("cannot connect to the database %s: %.300s", location, err.Error())
}

func isAnyOf(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}

func explainRefusal(location, serverMessage string, isLoginError bool) error {
	if isLoginError {
		return fmt.Errorf("the database %s refused the account: %s; check the user, the password and the database name in the address",
			location, serverMessage)
	}

	return fmt.Errorf("the database %s refused the connection: %s", location, serverMessage)
}

// noCommonCipherPattern matches the errors of package tls, which have no type, for a server that is too old.
var noCommonCipherPattern = regexp.MustCompile(
	`tls: (handshake failure|protocol version not supported|insufficient security|server selected unsupported)`)

// explainTLSError returns nil if err is not a known failure of TLS.
func explainTLSError(location string, err error) error {
	switch {
	case errors.As(err, new(x509.HostnameError)):
		return fmt.Errorf("the certificate of the database %s does not name that host; use the name in the certificate. If its CA certifies only this server, as MySQL's own ca.pem does, end the address with ?sslmode=verify-ca&sslrootcert=FILE",
			location)
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return fmt.Errorf("the certificate of the database %s is not from a trusted CA; name a file with its CA in the address, as in ?sslrootcert=FILE",
			location)
	case errors.As(err, new(*tls.CertificateVerificationError)), errors.As(err, new(x509.CertificateInvalidError)):
		return fmt.Errorf("the certificate of the database %s has expired, is not valid yet, or is not for a TLS server; check it, and this machine's clock",
			location)
	case errors.Is(err, mysql.ErrNoTLS), strings.Contains(err.Error(), "server refused TLS"):
		// PostgreSQL's driver has no type for this error.
		return fmt.Errorf("the server at %s does not support TLS; check the port, or add ?sslmode=disable to the address on a network that you trust",
			location)
	case noCommonCipherPattern.MatchString(err.Error()):
		return fmt.Errorf("the TLS handshake with the database %s has failed; the server must offer TLS 1.3, or TLS 1.2 with ECDHE. For an older server, such as MySQL 5.7, use its JDBC driver",
			location)
	}

	return nil
}
