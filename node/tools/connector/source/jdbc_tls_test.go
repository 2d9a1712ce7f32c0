package source

import (
	"errors"
	"strings"
	"testing"
)

var jdbcAddressesWithoutTLS = []string{
	"jdbc:postgresql://db/licences?user=reader",
	"jdbc:postgresql://db/licences?sslmode=prefer&ssl=true",
	"jdbc:postgresql://db/licences?sslMode=require",
	"jdbc:postgresql://db/licences?sslmode=require&sslmode=allow",
	"jdbc:postgresql://db/licences?password=a;sslmode=require",
	"jdbc:postgresql://localhost,db/licences",
	"jdbc:postgresql://localhost/licences?PGHOST=db",
	"jdbc:postgresql://localhost.example/licences",
	"jdbc:mysql://db/licences?useSSL=true",
	"jdbc:mysql://db/licences?sslMode=PREFERRED",
	"jdbc:sqlserver://db;encrypt=false",
	"jdbc:sqlserver://localhost;serverName=db",
	"jdbc:dm://db:5236?sslmode=require",
	"jdbc:h2:tcp://db/licences",
	"jdbc:derby://db:1527/licences",
	"jdbc:oracle:thin:reader/SECRET@db:1521:licences",
	"jdbc:oracle:thin:reader/a@localhost:1/@db:1521:licences",
	"jdbc:oracle:thin:reader/SECRET@alias",
	"jdbc:oracle:thin:@(DESCRIPTION=(ADDRESS=(PROTOCOL=tcps)(HOST=a))(ADDRESS=(PROTOCOL=tcp)(HOST=b)))",
	"jdbc:",
}

func TestJDBCAddressWithoutTLSIsRefused(t *testing.T) {
	for _, address := range jdbcAddressesWithoutTLS {
		_, err := NewDatabase(DatabaseConfig{Address: address, ClassPath: "."})
		if !errors.Is(err, errJDBCWithoutTLS) {
			t.Errorf("NewDatabase(%s) = %v, want %v", address, err, errJDBCWithoutTLS)
		}

		if got, err := checkJDBCTransport(address + trustedNetworkSuffix); got != address {
			t.Errorf("checkJDBCTransport(%s with the suffix) = %q, %v, want no suffix", address, got, err)
		}
	}
}

func TestLocalOrEncryptedJDBCAddressIsAccepted(t *testing.T) {
	for _, address := range []string{
		"jdbc:postgresql://127.0.0.1:5432/licences?user=reader",
		"jdbc:postgresql://[::1]/licences",
		"jdbc:postgresql://db/licences?user=reader&sslmode=verify-full",
		"jdbc:postgresql://db/licences?ssl=true",
		"jdbc:postgresql://db/licences?sslmode=disable",
		"jdbc:sqlserver://db;encrypt=true;user=reader",
		"jdbc:sqlserver://localhost;user=reader",
		"jdbc:db2://db:50001/licences:sslConnection=true;",
		"jdbc:dm://localhost:5236?user=reader",
		"jdbc:h2:mem:;MODE=Oracle",
		"jdbc:h2:ssl://db/licences",
		"jdbc:oracle:thin:reader/SECRET@//localhost:1521/licences",
		"jdbc:oracle:thin:reader/SECRET@127.0.0.1:1521:licences",
		"jdbc:oracle:thin:reader/SECRET@tcps://db:2484/licences",
		"jdbc:oracle:thin:@(DESCRIPTION=(ADDRESS=(PROTOCOL=TCPS)(HOST=db)(PORT=2484)))",
	} {
		if got, err := checkJDBCTransport(address); got != address {
			t.Errorf("checkJDBCTransport(%s) = %q, %v, want it unchanged", address, got, err)
		}
	}
}

func FuzzJDBCTransport(f *testing.F) {
	for _, address := range jdbcAddressesWithoutTLS {
		f.Add(address)
	}

	f.Fuzz(func(t *testing.T, address string) {
		if got, _ := checkJDBCTransport(address); !strings.HasPrefix(address, got) && !requiresTLS(got) {
			t.Errorf("checkJDBCTransport(%q) = %q, want its prefix, or an address that requires TLS", address, got)
		}
	})
}

func TestOldMySQLDriverRequiresTLSToo(t *testing.T) {
	const address = "jdbc:mysql://db/licences?sslMode=VERIFY_IDENTITY"
	if got, err := checkJDBCTransport(address); got != address+"&useSSL=true&requireSSL=true" {
		t.Errorf("checkJDBCTransport() = %q, %v, want the older options added", got, err)
	}
}
