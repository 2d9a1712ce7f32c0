package source_test

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/hutong-project/hutong/node/tools/connector/source"
	"github.com/hutong-project/hutong/trust/trusttest"
)

// startGreeter returns the address of a server that sends each client the greeting, and nothing else.
func startGreeter(t *testing.T, greeting string) string {
	listener := trusttest.Must(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { listener.Close() })
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			_, _ = io.WriteString(conn, greeting)
			_ = conn.(*net.TCPConn).CloseWrite()
			_, _ = io.Copy(io.Discard, conn) // unread bytes would reset the connection
			conn.Close()
		}
	}()

	return listener.Addr().String()
}

func postgresMessage(kind, body string) string {
	return kind + string(binary.BigEndian.AppendUint32(nil, uint32(4+len(body)))) + body
}

func TestConnectErrorNamesTheCause(t *testing.T) {
	const method = "\x00\x00\x00\x02" // the password is stored as SHA-256
	salt := strings.Repeat("5a", 32)
	for name, c := range map[string]struct{ scheme, greeting, want string }{
		"PostgreSQL's port is closed": {"postgres", "", "cannot reach a database at"},
		"MySQL's port is closed":      {"mysql", "", "cannot reach a database at"},
		"PostgreSQL hangs up":         {"postgres", "R", "has closed the connection"},
		"MySQL hangs up":              {"mysql", "R", "has closed the connection"},
		"a web server":                {"postgres", "HTTP/1.1 400\r\n\r\n", "does not respond like a database"},
		"another protocol":            {"mysql", "\x01\x00\x00\x00\x03", "does not respond like a database"},
		"openGauss with sha256":       {"postgres", postgresMessage("R", "\x00\x00\x00\x0a"+method+salt), "JDBC"},
		"openGauss with md5":          {"postgres", postgresMessage("R", "\x00\x00\x00\x0b"+salt+"salt"), "JDBC"},
		"MariaDB for PostgreSQL":      {"postgres", "R\x00\x00\x00\x0a5.5.5-10.11", "does not respond like a database"},
		"too many connections": {
			"postgres", postgresMessage("E", "SFATAL\x00C53300\x00Mtoo many clients\x00\x00"),
			"refused the connection: too many clients",
		},
		"an unknown failure": {"postgres", postgresMessage("R", "\x00"), "cannot connect to the database"},
	} {
		t.Run(name, func(t *testing.T) {
			host := "127.0.0.1:1"
			if c.greeting != "" {
				host = startGreeter(t, c.greeting)
			}

			db := trusttest.Must(source.NewDatabase(source.DatabaseConfig{
				Address: c.scheme + "://reader:SECRET@" + host + "/licences",
				Query:   "SELECT 1",
			}))
			_, err := db.Read(t.Context(), time.Time{}, nil)
			if text := fmt.Sprint(err); !strings.Contains(text, c.want) || strings.Contains(text, "SECRET") {
				t.Errorf("Read() = %v, want %q and no password", err, c.want)
			}

			if errors.As(err, new(*net.OpError)) {
				t.Errorf("Read() = %v, which wraps a network error", err)
			}
		})
	}
}

// PostgreSQL and web servers wait for the client, and MySQL's driver waits for the server.
func TestSilentServerIsNotBlamedOnTheQuery(t *testing.T) {
	listener := trusttest.Must(net.Listen("tcp", "127.0.0.1:0"))
	defer listener.Close()

	db := trusttest.Must(source.NewDatabase(source.DatabaseConfig{
		Address: "mysql://reader@" + listener.Addr().String() + "/licences",
		Timeout: time.Millisecond,
	}))
	if _, err := db.Read(t.Context(), time.Time{}, nil); !strings.Contains(fmt.Sprint(err), "not completed the login") {
		t.Errorf("Read() = %v, want an error about the login", err)
	}
}
