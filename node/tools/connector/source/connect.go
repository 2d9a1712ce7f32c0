package source

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgconn"
)

// explainConnectError replaces a driver's connection error with its cause and remedy. It does not
// wrap network errors, because a command would mistake them for errors in reaching a node.
func explainConnectError(location string, err error) error {
	const refusalFormat = "the database %s refused the account: %s; check the user, the password and the database name in the address"
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return fmt.Errorf(refusalFormat, location, e.Message)
	}

	if e, ok := errors.AsType[*mysql.MySQLError](err); ok {
		return fmt.Errorf(refusalFormat, location, e.Message)
	}

	netErr, _ := errors.AsType[*net.OpError](err)
	switch {
	case errors.Is(err, errUnsupportedAuth):
		return err
	case errors.Is(err, mysql.ErrUnknownPlugin), errors.Is(err, mysql.ErrCleartextPassword),
		errors.Is(err, mysql.ErrOldPassword):
		return errUnsupportedAuth
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return fmt.Errorf("the certificate of the database %s is not trusted, has expired or does not match the host name; add ?sslrootcert=FILE with its CA to the address",
			location)
	case errors.Is(err, mysql.ErrNoTLS), strings.Contains(err.Error(), "server refused TLS"):
		// PostgreSQL's driver has no type for this error.
		return fmt.Errorf("the server at %s does not support TLS; check the port, or add ?sslmode=disable to the address on a network that you trust",
			location)
	case errors.As(err, new(*net.DNSError)), netErr != nil && netErr.Op == "dial":
		return fmt.Errorf("cannot reach a database at %s; check the host and the port in the address, and that the server is running",
			location)
	}

	return fmt.Errorf("the server at %s does not respond like a database; check the port, and whether the address must start with postgres:// or mysql://",
		location)
}
