package servers

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	_ "github.com/go-sql-driver/mysql" // the driver "mysql"

	"github.com/hutong-project/hutong/consensus/transport/freeports"
)

const mariaDBInitSQL = "CREATE DATABASE hutong;\nCREATE USER hutong@'127.0.0.1' IDENTIFIED BY '" + DatabasePassword +
	"';\nGRANT ALL ON *.* TO hutong@'127.0.0.1';\n"

// StartMariaDB starts MariaDB. It does not sync its files at a commit.
func StartMariaDB(ctx context.Context) (*Database, error) { return StartMariaDBWithOptions(ctx) }

// StartMariaDBWithOptions is like StartMariaDB. The options override the server's usual ones.
func StartMariaDBWithOptions(ctx context.Context, options ...string) (*Database, error) {
	installProgram, installErr := findProgram("mariadb-install-db", "mariadb-server")
	program, err := findProgram("mariadbd", "mariadb-server")
	if err = errors.Join(installErr, err); err != nil {
		return nil, err
	}

	ports, err := freeports.Allocate(1)
	if err != nil {
		return nil, err
	}

	dir, err := os.MkdirTemp("", "hutong-mariadb-")
	if err != nil {
		return nil, err
	}

	initFile := filepath.Join(dir, "first.sql")
	commonArgs := []string{
		"--no-defaults", "--datadir=" + filepath.Join(dir, "data"),
		"--tmpdir=" + dir, "--innodb-log-file-size=8M",
		"--innodb-flush-log-at-trx-commit=0", "--skip-name-resolve",
	}
	initCmd := exec.CommandContext(
		ctx,
		installProgram,
		append(commonArgs, "--skip-test-db", "--auth-root-authentication-method=normal")...,
	)
	serverCmd := exec.Command(
		program,
		append(commonArgs, "--bind-address=127.0.0.1", fmt.Sprint("--port=", ports[0]),
			"--socket="+filepath.Join(dir, "socket"), "--character-set-server=utf8mb4", "--default-time-zone=+08:00",
			"--init-file="+initFile)...,
	)
	serverCmd.Args = append(serverCmd.Args, options...)
	err = errors.Join(
		os.WriteFile(initFile, []byte(mariaDBInitSQL), 0o644),
		dropRootPrivileges(dir, initCmd, serverCmd),
	)
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}

	if err := runInitCommand(initCmd); err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}

	d := &Database{
		Port:    ports[0],
		Address: fmt.Sprintf("mysql://hutong:%s@127.0.0.1:%d/hutong", DatabasePassword, ports[0]),
	}
	d.DB, err = sql.Open("mysql",
		fmt.Sprintf("hutong:%s@tcp(127.0.0.1:%d)/hutong?multiStatements=true", DatabasePassword, ports[0]))
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}

	if d.server, err = startProcess(ctx, dir, serverCmd, os.Kill, d.DB.PingContext); err != nil {
		return nil, errors.Join(err, d.DB.Close())
	}

	return d, nil
}
