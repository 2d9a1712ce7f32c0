package servers

import (
	"context"
	_ "embed" // for the source of DerbyServer
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/hutong-project/hutong/consensus/transport/freeports"
)

//go:embed DerbyServer.java
var derbyServerSource []byte

// findJar returns the path of a jar file from a Debian package.
func findJar(name, debianPackage string) (string, error) {
	path := filepath.Join("/usr/share/java", name)
	if _, err := os.Stat(path); err != nil {
		return "", fmt.Errorf("%s, which is %w: install the package %s", name, ErrNotInstalled, debianPackage)
	}

	return path, nil
}

// StartPostgreSQLWithJDBC is like StartPostgreSQL, but the Address is for PostgreSQL's JDBC driver.
func StartPostgreSQLWithJDBC(ctx context.Context) (*Database, error) {
	driver, err := findJar("postgresql.jar", "libpostgresql-jdbc-java")
	if err != nil {
		return nil, err
	}

	d, err := StartPostgreSQL(ctx)
	if err != nil {
		return nil, err
	}

	d.Address = fmt.Sprintf("jdbc:postgresql://127.0.0.1:%d/postgres?user=hutong&password=%s", d.Port, DatabasePassword)
	d.JDBCDriver = driver
	return d, nil
}

// StartDerby starts Derby's network server. Its Database has no DB, so use Exec. Stop kills the server, which
// then recovers from its log.
func StartDerby(ctx context.Context) (*Database, error) {
	java, javaErr := findProgram("java", "openjdk-17-jdk-headless")
	engine, engineErr := findJar("derby.jar", "libderby-java")
	driver, driverErr := findJar("derbyclient.jar", "libderbyclient-java")
	if err := errors.Join(javaErr, engineErr, driverErr); err != nil {
		return nil, err
	}

	ports, err := freeports.Allocate(2)
	if err != nil {
		return nil, err
	}

	dir, err := os.MkdirTemp("", "hutong-derby-")
	if err != nil {
		return nil, err
	}

	if err := os.WriteFile(filepath.Join(dir, "DerbyServer.java"), derbyServerSource, 0o600); err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}

	cmd := exec.Command(
		java, "-XX:TieredStopAtLevel=1", "-Duser.timezone=GMT+08:00",
		"-cp", engine+":"+filepath.Join(filepath.Dir(engine), "derbynet.jar"),
		"DerbyServer.java", strconv.Itoa(ports[0]), strconv.Itoa(ports[1]), DatabasePassword,
	)
	cmd.Dir = dir
	d := &Database{
		Address:    fmt.Sprintf("jdbc:derby://127.0.0.1:%d/licences;user=hutong;password=%s", ports[0], DatabasePassword),
		JDBCDriver: driver,
		Port:       ports[0],
		exec: func(ctx context.Context, statements string) error {
			return postToDerby(ctx, ports[1], statements)
		},
	}
	checkReady := func(ctx context.Context) error {
		if err := d.Exec(ctx, "VALUES 1"); err != nil {
			return err
		}

		return newListeningCheck(fmt.Sprint("127.0.0.1:", d.Port))(ctx)
	}

	if d.server, err = startProcess(ctx, dir, cmd, os.Kill, checkReady); err != nil {
		return nil, err
	}

	return d, nil
}

// postToDerby has DerbyServer run statements.
func postToDerby(ctx context.Context, port int, statements string) error {
	url := fmt.Sprint("http://127.0.0.1:", port)
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader(statements))
	if err != nil {
		return err
	}

	request.Close = true // an idle connection would not survive Stop
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()

	failure, err := io.ReadAll(response.Body)
	if len(failure) > 0 {
		return errors.New(string(failure))
	}

	return err
}
