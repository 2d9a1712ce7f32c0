package servers

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"

	_ "github.com/jackc/pgx/v5/stdlib" // the driver "pgx"

	"github.com/hutong-project/hutong/consensus/transport/freeports"
)

// StartPostgreSQL starts PostgreSQL. It does not sync its files.
func StartPostgreSQL(ctx context.Context) (*Database, error) {
	initdb, err := find("initdb", "postgresql", "/usr/lib/postgresql/*/bin")
	if err != nil {
		return nil, err
	}

	ports, err := freeports.Allocate(1)
	if err != nil {
		return nil, err
	}

	dir, err := os.MkdirTemp("", "hutong-postgres-")
	if err != nil {
		return nil, err
	}

	data := filepath.Join(dir, "data")
	password := filepath.Join(dir, "password")
	create := exec.CommandContext(
		ctx, initdb, "-D", data, "-U", "hutong", "-E", "UTF8", "--no-locale", "--no-sync", "-A", "scram-sha-256",
		"--pwfile", password,
	)
	server := exec.Command(
		filepath.Join(filepath.Dir(initdb), "postgres"), "-D", data, "-h", "127.0.0.1",
		"-p", strconv.Itoa(ports[0]), "-k", "", "-F", "-c", "TimeZone=Asia/Shanghai", "-c", "wal_level=minimal",
		"-c", "max_wal_senders=0",
	)
	err = errors.Join(os.WriteFile(password, []byte(DatabasePassword), 0o644), withoutRoot(dir, create, server))
	if err == nil {
		err = prepare(create)
	}

	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}

	d := &Database{
		Port:    ports[0],
		Address: fmt.Sprintf("postgres://hutong:%s@127.0.0.1:%d/postgres", DatabasePassword, ports[0]),
	}
	if d.DB, err = sql.Open("pgx", d.Address+"?sslmode=disable"); err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}

	if d.server, err = run(ctx, dir, server, syscall.SIGQUIT, d.DB.PingContext); err != nil {
		return nil, errors.Join(err, d.DB.Close())
	}

	return d, nil
}

// prepare runs the command that creates a server's files.
func prepare(cmd *exec.Cmd) error {
	if output, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("running %s: %w\n%s", filepath.Base(cmd.Path), err, output)
	}

	return nil
}
